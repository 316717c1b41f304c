# Five managers in three zones, 2 + 2 + 1, for Docker Swarm. They go on when any one zone is lost.
#
#   docker node update --label-add telegraph.zone=a NODE      (and b and c for the others)
#   deploy/up.sh --stack deploy/stack-three-zones.yml
#
# up.sh adds its settings to this file, and pins each service of voters to the host of its volumes. Deploying
# the bare file over its stack would undo both. If you edit a `placement`, make sure that only one host fits it.
# To deploy from a file of your own, see "Without the scripts" in docs/server/swarm.md.

version: "3.8"

x-manager: &manager
  # up.sh gives a name that no registry can serve (images.sh). For the default, Swarm asks Docker Hub first.
  image: ${TELEGRAPH_MANAGER_IMAGE:-telegraph-manager:latest}
  environment: &environment
    TELEGRAPH_BOOTSTRAP_EXPECT: "${TELEGRAPH_VOTERS:-5}"
    # Messages then name the scripts of this folder.
    TELEGRAPH_DEPLOYMENT: swarm
    TELEGRAPH_DISCOVERY_DNS: identity-manager
    TELEGRAPH_DISCOVERY_SCAN: ${TELEGRAPH_SUBNET:-10.99.0.0/24}
    # Every container counts as a caller of its own.
    TELEGRAPH_OWN_NETWORKS: ${TELEGRAPH_SUBNET:-10.99.0.0/24}
    # For Prometheus, within the stack's network.
    TELEGRAPH_OPERATIONS_LISTEN: 0.0.0.0:9000
    TELEGRAPH_STOP_WAIT: 15s
    TELEGRAPH_MAX_ROUND_TRIP: ${TELEGRAPH_MAX_ROUND_TRIP:-150ms}
    TELEGRAPH_DEAD_AFTER: ${TELEGRAPH_DEAD_AFTER:-5m}
    TELEGRAPH_BACKUP_DIR: /backups/{{.Service.Name}}-{{.Task.Slot}}
    TELEGRAPH_BACKUP_EVERY: ${TELEGRAPH_BACKUP_EVERY:-1d}
    TELEGRAPH_CA: /run/secrets/ca.pem
    TELEGRAPH_CERT: /run/secrets/manager.pem
    TELEGRAPH_KEY: /run/secrets/manager.key
  # TELEGRAPH_STOP_WAIT, 25 s after which a manager that hangs ends itself, and a margin.
  stop_grace_period: 45s
  read_only: true
  cap_drop: [ALL]
  networks:
    telegraph:
      aliases: [identity-manager]
  # `docker service update` sorts them like this, and another order would restart the tasks.
  volumes: ["${TELEGRAPH_BACKUPS:-backups}:/backups", "data:/data"]
  secrets:
    - {source: ca, target: ca.pem, uid: "65532", mode: 0400}
    - {source: certificate, target: manager.pem, uid: "65532", mode: 0400}
    - {source: key, target: manager.key, uid: "65532", mode: 0400}
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-deploy: &deploy
  # Names lead to the managers themselves. There is nothing to balance, and no kernel module needed.
  endpoint_mode: dnsrr
  restart_policy: {condition: any, delay: 1s}
  # Two managers never have one volume at the same time.
  update_config: {parallelism: 1, order: stop-first, delay: 5s, monitor: 10s, failure_action: pause}
  rollback_config: {parallelism: 1, order: stop-first}
  resources:
    # A million accounts need 0.7 GB, and the leader 0.3 GB more if all are online.
    limits: {memory: "${TELEGRAPH_MEMORY:-1536M}"}

services:
  manager-a:
    <<: *manager
    hostname: manager-a-{{.Task.Slot}}
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_manager_a:-2}
      placement: {constraints: [node.labels.telegraph.zone == a]}
  manager-b:
    <<: *manager
    hostname: manager-b-{{.Task.Slot}}
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_manager_b:-2}
      placement: {constraints: [node.labels.telegraph.zone == b]}
  manager-c:
    <<: *manager
    hostname: manager-c-{{.Task.Slot}}
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_manager_c:-1}
      placement: {constraints: [node.labels.telegraph.zone == c]}
  # Standbys for people outside, one on each host: `up.sh --publish`. A port of the host keeps the
  # callers' addresses, which rate limits need, but the voters on one host cannot share it.
  public:
    <<: *manager
    hostname: public-{{.Task.Slot}}
    environment:
      <<: *environment
      TELEGRAPH_NEVER_VOTES: "true"
    networks:
      telegraph:
        aliases: [public-manager]
    ports: [{mode: host, target: 8000, published: "${TELEGRAPH_PUBLIC_PORT:-8000}"}]
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_public:-0}

networks:
  telegraph:
    name: ${TELEGRAPH_STACK:-telegraph}
    driver: overlay
    # Clients are containers of their own.
    attachable: true
    ipam:
      config: [{subnet: "${TELEGRAPH_SUBNET:-10.99.0.0/24}"}]

volumes:
  backups:
  data:
    name: "{{.Service.Name}}-{{.Task.Slot}}"

# They cannot be changed: files that are replaced need new names, which `deploy` chooses.
secrets:
  ca:
    name: ${TELEGRAPH_STACK:-telegraph}-ca-${TELEGRAPH_TLS_VERSION:-1}
    file: ${TELEGRAPH_CERTS:-./created/certs}/ca.pem
  certificate:
    name: ${TELEGRAPH_STACK:-telegraph}-certificate-${TELEGRAPH_TLS_VERSION:-1}
    file: ${TELEGRAPH_CERTS:-./created/certs}/manager.pem
  key:
    name: ${TELEGRAPH_STACK:-telegraph}-key-${TELEGRAPH_TLS_VERSION:-1}
    file: ${TELEGRAPH_CERTS:-./created/certs}/manager.key
