# Five managers in two zones, 3 + 2, for Docker Swarm. docs/deploy.md says what this survives.
#
#   docker node update --label-add telegraph.zone=a NODE      (and b for the other)
#   docker stack deploy --resolve-image never --compose-file deploy/stack.yml telegraph

version: "3.8"

x-manager: &manager
  # Without a registry, the image's id: Docker then does not look for it elsewhere first.
  image: ${TELEGRAPH_MANAGER_IMAGE:-telegraph-manager:latest}
  environment:
    TELEGRAPH_BOOTSTRAP_EXPECT: "5"
    TELEGRAPH_DISCOVERY_DNS: identity-manager
    TELEGRAPH_DISCOVERY_SCAN: ${TELEGRAPH_SUBNET:-10.99.0.0/24}
    # Every container counts as a caller of its own.
    TELEGRAPH_OWN_NETWORKS: ${TELEGRAPH_SUBNET:-10.99.0.0/24}
    TELEGRAPH_STOP_WAIT: 15s
    TELEGRAPH_CA: /run/secrets/ca.pem
    TELEGRAPH_CERT: /run/secrets/manager.pem
    TELEGRAPH_KEY: /run/secrets/manager.key
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  networks:
    telegraph:
      aliases: [identity-manager]
  volumes: ["data:/data"]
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
    limits: {memory: 512M}

services:
  manager-a:
    <<: *manager
    hostname: manager-a-{{.Task.Slot}}
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_manager_a:-3}
      placement: {constraints: [node.labels.telegraph.zone == a]}
  manager-b:
    <<: *manager
    hostname: manager-b-{{.Task.Slot}}
    deploy:
      <<: *deploy
      replicas: ${TELEGRAPH_REPLICAS_manager_b:-2}
      placement: {constraints: [node.labels.telegraph.zone == b]}

networks:
  telegraph:
    name: ${TELEGRAPH_STACK:-telegraph}
    driver: overlay
    # Clients are containers of their own.
    attachable: true
    ipam:
      config: [{subnet: "${TELEGRAPH_SUBNET:-10.99.0.0/24}"}]

volumes:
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
