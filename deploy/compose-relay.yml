# Adds a relay to compose.yml. HOST is the name by which people reach this machine.
#
#   TELEGRAPH_RELAYS=HOST docker compose --file deploy/compose.yml --file deploy/compose-relay.yml up --detach
#
# For another port than 7443, give HOST:PORT and TELEGRAPH_RELAY_PORT.

x-names-relay: &names-relay
  environment:
    TELEGRAPH_RELAYS: ${TELEGRAPH_RELAYS:?give the name by which people reach this host}
    TELEGRAPH_RELAY_KEY: /relay/relay.key
  volumes: ["relay-key:/relay:ro"]

services:
  # The key has a volume of its own, so that the relay does not see that of the managers.
  certificates:
    command: [certs, init, --if-missing, --dir, /certs, --ca-key, /data/ca.key, --relay-key, /relay/relay.key]
    volumes: ["relay-key:/relay"]

  manager-1: *names-relay
  manager-2: *names-relay
  manager-3: *names-relay
  manager-4: *names-relay
  manager-5: *names-relay

  relay:
    image: telegraph-relay:${TELEGRAPH_TAG:-latest}
    pull_policy: never
    command: [serve, --key, /relay/relay.key]
    volumes: ["relay-key:/relay:ro"]
    # For Prometheus. This port is not published.
    environment: {TELEGRAPH_RELAY_OPERATIONS_LISTEN: "0.0.0.0:7444"}
    networks:
      default:
        aliases: [telegraph-relay]
    ports: ["${TELEGRAPH_RELAY_PORT:-7443}:7443"]
    depends_on:
      certificates: {condition: service_completed_successfully}
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

volumes:
  relay-key:
