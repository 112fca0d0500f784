# `docker compose up site` runs a whole charging site: see docs/operating/service.md.
#
# `docker compose up` runs a network: two nodes with one PostgreSQL server, and a broker.
# For that, next to this file there must be:
#   street/       created by `tangleway ledger new street`; both nodes read its `node` folder as
#                 user 1000: `chown -R 1000 street/node`
#   .env          NODE_KEY=… (node_key of street/agents.toml), POSTGRES_PASSWORD=…
#   passwords     the passwords of the broker's users: `touch passwords`, then for each of them
#                 `docker compose run --rm --no-deps broker mosquitto_passwd /mosquitto/config/passwords NAME`
# Agents on other machines need an encrypted connection to the broker, which only this machine can
# reach.
# For a second database server see docs/operating/postgresql.md: name both in TANGLEWAY_STORE.

x-node: &node
  build:
    context: ..
    dockerfile: deployment/Dockerfile
  command: node --config /etc/tangleway/node.toml
  init: true  # so that a waiting node stops when asked to
  restart: always
  stop_grace_period: 90s
  environment:
    TANGLEWAY_STORE: postgresql://tangleway@database:5432/tangleway
    TANGLEWAY_STANDBY: "true"
    TANGLEWAY_BIND: tcp://0.0.0.0:5600
    TANGLEWAY_PUBLISH: tcp://0.0.0.0:5601
    TANGLEWAY_DATA: /data
    PGPASSWORD: ${POSTGRES_PASSWORD:-}
  depends_on:
    database:
      condition: service_healthy
  # A node is healthy if one of the two answers requests, and the money adds up.
  healthcheck:
    test: [CMD, tangleway, status, --ledger, "tcp://node:5600,tcp://second-node:5600", --node-key, "${NODE_KEY:-}"]
    interval: 30s
    timeout: 20s
    start_period: 60s
  logging:
    driver: local
    options: {max-size: 50m, max-file: "10"}

services:
  site:
    profiles: [site]
    build:
      context: ..
      dockerfile: deployment/Dockerfile
    command: site run /sites/${SITE:-mill}
    init: true
    restart: always
    stop_grace_period: 90s
    volumes: ["./sites:/sites"]
    ports: ["8080:8080", "9016:9016", "9201:9201"]  # the kiosk's page, OCPP 1.6, OCPP 2
    healthcheck:
      test: [CMD, tangleway, status, "/sites/${SITE:-mill}"]
      interval: 30s
      timeout: 20s
      start_period: 60s
    logging:
      driver: local

  node:
    <<: *node
    volumes: ["./street/node:/etc/tangleway:ro", "node:/data"]
    ports: ["5600:5600", "5601:5601"]

  second-node:
    <<: *node
    volumes: ["./street/node:/etc/tangleway:ro", "second-node:/data"]
    ports: ["5610:5600", "5611:5601"]

  database:
    image: postgres:15
    restart: always
    stop_grace_period: 90s
    # The nodes wait for this service. Compose's own check would also stop a site, which has no .env.
    entrypoint:
      - sh
      - -c
      - ': "$${POSTGRES_PASSWORD:?put it into .env}" "$${NODE_KEY:?put it into .env}"; exec "$$0" "$$@"'
      - docker-entrypoint.sh
    command: postgres
    environment:
      NODE_KEY: ${NODE_KEY:-}
      POSTGRES_USER: tangleway
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
    volumes: ["database:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, --username=tangleway]
      interval: 10s
      timeout: 5s
    logging:
      driver: local

  broker:
    image: eclipse-mosquitto:2
    volumes:
      - ./mosquitto.conf:/mosquitto/config/mosquitto.conf:ro
      - ./passwords:/mosquitto/config/passwords
    restart: always
    ports: ["127.0.0.1:1883:1883"]
    healthcheck:
      test: [CMD, nc, -z, localhost, "1883"]
      interval: 30s
      timeout: 10s
    logging:
      driver: local

volumes:
  node:
  second-node:
  database:
