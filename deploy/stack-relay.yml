# A relay for Docker Swarm: `up.sh --relay HOST`. As a stack of its own, it is outside of the managers'
# network, and has none of their secrets but relay.key.

version: "3.8"

services:
  relay:
    image: ${TELEGRAPH_RELAY_IMAGE:-telegraph-relay:latest}
    # Swarm's ingress would hide the callers' addresses, which the limits need.
    ports: [{mode: host, target: 7443, published: "${TELEGRAPH_RELAY_PORT:-7443}"}]
    # For Prometheus, on the relay's own network. This port is not published.
    environment: {TELEGRAPH_RELAY_OPERATIONS_LISTEN: "0.0.0.0:7444"}
    networks:
      monitoring:
        aliases: [telegraph-relay]
    read_only: true
    cap_drop: [ALL]
    secrets: [{source: relay, target: relay.key, uid: "65532", mode: 0400}]
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}
    deploy:
      endpoint_mode: dnsrr
      restart_policy: {condition: any, delay: 1s}
      replicas: ${TELEGRAPH_RELAY_REPLICAS:-1}
      # People know a relay by the name of its host. Several have "!= none", and their port keeps them apart.
      placement: {constraints: ["node.id ${TELEGRAPH_RELAY_CHOICE:-==} ${TELEGRAPH_RELAY_NODE:?the id of its host}"]}
      resources:
        limits: {memory: 1G}

networks:
  monitoring:
    name: ${TELEGRAPH_STACK:-telegraph}-relay
    driver: overlay
    attachable: true

secrets:
  relay:
    name: ${TELEGRAPH_STACK:-telegraph}-relay-key-${TELEGRAPH_RELAY_VERSION:-1}
    file: ${TELEGRAPH_CERTS:-./created/certs}/relay.key
