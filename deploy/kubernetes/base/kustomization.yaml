# The example `seats` on three pods. docs/operating/kubernetes.md shows the overlay that completes these settings.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [statefulset.yaml, services.yaml, disruption-budget.yaml]
# The generated name depends on the content, so a changed setting restarts the pods one by one.
configMapGenerator:
  - name: seats
    literals:
      - SEATS_BOOTSTRAP_EXPECT=3
      - SEATS_DISCOVERY_DNS=seats-peers
      # The top of a volume belongs to root, and may hold lost+found.
      - SEATS_DATA_DIR=/data/node
      # A backup is copied here to be verified. The only other writable place, /dev/shm, has 64 MiB.
      - TMPDIR=/data
      - SEATS_CA=/secrets/tls/ca.crt
      - SEATS_CERT=/secrets/tls/tls.crt
      - SEATS_KEY=/secrets/tls/tls.key
      - SEATS_TOKENS=/secrets/tokens/tokens
      - SEATS_TOKEN_RATE=200
      - SEATS_TOKEN_REQUESTS=64
      - SEATS_TOKEN_WAITS=128
      - SEATS_TOKEN_FEEDS=8
      - SEATS_TOKEN_KEYS=10000
      # The network of the pods.
      - SEATS_OWN_NETWORK=10.0.0.0/8
      # Shared machines and network volumes stall at times, which should not cause an election.
      - SEATS_MAX_ROUND_TRIP=1s
      - SEATS_STOP_WAIT=30s
      - AWS_ACCESS_KEY_ID_FILE=/secrets/s3/access-key-id
      - AWS_SECRET_ACCESS_KEY_FILE=/secrets/s3/secret-access-key
      - AWS_EC2_METADATA_DISABLED=true
