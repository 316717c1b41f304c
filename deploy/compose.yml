# Five managers on one host, for Docker Compose: without Swarm.
#
#   docker compose --file deploy/compose.yml up --detach

x-manager: &manager
  image: telegraph-manager:${TELEGRAPH_TAG:-latest}
  pull_policy: never
  command: [serve]
  environment:
    TELEGRAPH_BOOTSTRAP_EXPECT: "5"
    TELEGRAPH_DISCOVERY_DNS: identity-manager
    TELEGRAPH_DISCOVERY_SCAN: ${TELEGRAPH_SUBNET:-10.97.0.0/24}
    # Every container counts as a caller of its own.
    TELEGRAPH_OWN_NETWORKS: ${TELEGRAPH_SUBNET:-10.97.0.0/24}
    # Only containers on the network reach the managers. Choose `invite` if you publish a port.
    TELEGRAPH_REGISTRATION: ${TELEGRAPH_REGISTRATION:-open}
    # For Prometheus, within that network.
    TELEGRAPH_OPERATIONS_LISTEN: 0.0.0.0:9000
    TELEGRAPH_BACKUP_DIR: /backups
    TELEGRAPH_BACKUP_EVERY: ${TELEGRAPH_BACKUP_EVERY:-1d}
    TELEGRAPH_WAIT_FOR_RESTORE: ${TELEGRAPH_WAIT_FOR_RESTORE:-true}
    TELEGRAPH_SOCKET_DIR: /socket
    TELEGRAPH_CA: /certs/ca.pem
    TELEGRAPH_CERT: /certs/manager.pem
    TELEGRAPH_KEY: /certs/manager.key
  depends_on:
    certificates: {condition: service_completed_successfully}
  stop_grace_period: 35s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  networks:
    telegraph:
      aliases: [identity-manager]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

services:
  # Runs once, and prints the fingerprint by which clients know the managers. Only this container and
  # `roster` see the authority's key.
  certificates:
    image: telegraph-manager:${TELEGRAPH_TAG:-latest}
    pull_policy: never
    command: [certs, init, --if-missing, --dir, /certs, --ca-key, /data/ca.key]
    network_mode: none
    healthcheck: {disable: true}
    volumes: ["certificates:/certs", "authority:/data"]

  manager-1: {<<: *manager, hostname: manager-1, volumes: ["data-1:/data", "backups-1:/backups", "socket-1:/socket", "certificates:/certs:ro"]}
  manager-2: {<<: *manager, hostname: manager-2, volumes: ["data-2:/data", "backups-2:/backups", "socket-2:/socket", "certificates:/certs:ro"]}
  manager-3: {<<: *manager, hostname: manager-3, volumes: ["data-3:/data", "backups-3:/backups", "socket-3:/socket", "certificates:/certs:ro"]}
  manager-4: {<<: *manager, hostname: manager-4, volumes: ["data-4:/data", "backups-4:/backups", "socket-4:/socket", "certificates:/certs:ro"]}
  manager-5: {<<: *manager, hostname: manager-5, volumes: ["data-5:/data", "backups-5:/backups", "socket-5:/socket", "certificates:/certs:ro"]}

  # Signs the managers' keys whenever they have changed (docs/server/roster.md). It asks each
  # manager at its socket, so that none speaks for another.
  roster:
    image: telegraph-manager:${TELEGRAPH_TAG:-latest}
    pull_policy: never
    entrypoint: [/telegraph-manager, roster, renew, --data-dir, /managers/1,
      --compare, /managers/2, /managers/3, /managers/4, /managers/5,
      --dir, /certs, --ca-key, /data/ca.key, --clients-ca, /certs/clients-ca.pem]
    command: [--unattended, --every, 30s]
    restart: unless-stopped
    depends_on: [manager-1, manager-2, manager-3, manager-4, manager-5]
    network_mode: none
    healthcheck: {disable: true}
    # It can be killed at any point, and ignores SIGTERM as the first process.
    stop_grace_period: 1s
    read_only: true
    cap_drop: [ALL]
    volumes:
      - certificates:/certs
      - authority:/data
      - socket-1:/managers/1:ro
      - socket-2:/managers/2:ro
      - socket-3:/managers/3:ro
      - socket-4:/managers/4:ro
      - socket-5:/managers/5:ro

networks:
  telegraph:
    name: ${TELEGRAPH_STACK:-telegraph}-compose
    ipam:
      config: [{subnet: "${TELEGRAPH_SUBNET:-10.97.0.0/24}"}]

volumes:
  authority:
  certificates:
  data-1:
  data-2:
  data-3:
  data-4:
  data-5:
  backups-1:
  backups-2:
  backups-3:
  backups-4:
  backups-5:
  socket-1:
  socket-2:
  socket-3:
  socket-4:
  socket-5:
