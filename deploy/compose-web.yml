# One person's client, always online, with its web UI behind Caddy. See docs/remote.md.
#
#   export COMPOSE_FILE=deploy/compose-web.yml TELEGRAPH_WEB_HOST=chat.example.org
#   docker compose run --rm client register NAME --invitation LINK
#   docker compose up --detach
#   docker compose exec client /telegraph browsers pair phone

name: telegraph-web

x-service: &service
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

services:
  client:
    <<: *service
    image: telegraph:${TELEGRAPH_TAG:-latest}
    # The list of sessions shows this name.
    hostname: telegraph-web
    command: web --no-open ${TELEGRAPH_WEB_PASSWORD_FILE:+--password-file=/run/secrets/password}
    environment:
      TELEGRAPH_REMOTE_URL: https://${TELEGRAPH_WEB_HOST:?give the DNS name of this host}:${TELEGRAPH_WEB_PORT:-443}
      # This port has no TLS, and must not be published.
      TELEGRAPH_REMOTE_LISTEN: 0.0.0.0:8200
      TELEGRAPH_BEHIND_PROXY: "on"
      TELEGRAPH_LISTEN: 0.0.0.0:${TELEGRAPH_PEER_PORT:-7100}
      # These two are passed on if they are set.
      TELEGRAPH_ADVERTISE:
      TELEGRAPH_LANGUAGE:
    ports: ["${TELEGRAPH_PEER_PORT:-7100}:${TELEGRAPH_PEER_PORT:-7100}"]
    volumes: ["profile:/profile"]
    secrets: [password]

  caddy:
    <<: *service
    image: ${TELEGRAPH_CADDY_IMAGE:-caddy:2}
    command: caddy reverse-proxy --from https://${TELEGRAPH_WEB_HOST}:${TELEGRAPH_WEB_PORT:-443} --to client:8200
    cap_add: [NET_BIND_SERVICE]
    ports:
      - "${TELEGRAPH_WEB_PORT:-443}:${TELEGRAPH_WEB_PORT:-443}"
      - "${TELEGRAPH_HTTP_PORT:-80}:80"
    volumes: ["certificates:/data"]
    tmpfs: [/config]

secrets:
  password:
    file: ${TELEGRAPH_WEB_PASSWORD_FILE:-/dev/null}

volumes:
  profile:
  certificates:
