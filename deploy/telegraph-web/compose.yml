# One person's client, always online, with its web UI behind Caddy. See docs/messenger/remote-web-ui.md.
#
#   cd deploy/telegraph-web
#   echo TELEGRAPH_WEB_HOST=chat.example.org >.env
#   docker compose run --rm client register NAME --invitation LINK
#   docker compose up --detach
#   docker compose exec client /telegraph browsers pair phone
#
# add-person.sh adds the clients of further people, in compose.override.yml.
# The folder gives the project its name, so that it shares no volume or network with the managers.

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
    command: [web, --no-open]
    environment:
      TELEGRAPH_REMOTE_URL: https://${TELEGRAPH_WEB_HOST:?give the DNS name of this host}:${TELEGRAPH_WEB_PORT:-443}
      # This port has no TLS, and must not be published.
      TELEGRAPH_REMOTE_LISTEN: 0.0.0.0:8200
      TELEGRAPH_BEHIND_PROXY: "on"
      TELEGRAPH_LISTEN: 0.0.0.0:${TELEGRAPH_PEER_PORT:-7100}
      # Push services are verified by the image's roots, and by those that the host has added.
      SSL_CERT_DIR: /etc/ssl/certs:/host-certs
      # These are passed on if they are set.
      TELEGRAPH_ADVERTISE:
      TELEGRAPH_LANGUAGE:
      TELEGRAPH_PASSWORD_FILE:
      TELEGRAPH_PUSH_SERVICES:
    ports: ["${TELEGRAPH_PEER_PORT:-7100}:${TELEGRAPH_PEER_PORT:-7100}"]
    volumes:
      - profile:/profile
      # This must not cover the image's roots: on some hosts, it holds only links to other folders.
      - "/etc/ssl/certs:/host-certs:ro"
      - ${TELEGRAPH_PASSWORD_FILE:-/dev/null}:${TELEGRAPH_PASSWORD_FILE:-/run/no-password}:ro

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

volumes:
  profile:
  certificates:
