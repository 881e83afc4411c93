# One server. README.md has the commands and the variables.
name: faunadb

services:
  server:
    image: localhost/faunadb-server
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      target: server
      args:
        BASE: ${BASE:-python:3.14-slim-bookworm}
    pull_policy: never
    restart: unless-stopped
    read_only: true
    tmpfs: ["/tmp:mode=1777"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges"]
    mem_limit: ${MEMORY:-1g}
    stop_grace_period: 1m
    environment:
      TZ: ${TZ:-UTC}
      FAUNADB_INIT_SQL: ${FAUNADB_INIT_SQL-/docker-entrypoint-initdb.d}
      FAUNADB_ROOT_PASSWORD_FILE: /run/secrets/root_password
      FAUNADB_TLS_NAMES: server,${TLS_NAMES:-}
    secrets: [root_password]
    volumes:
      - data:/var/lib/faunadb
      - backups:/backups
      - type: bind
        source: ${INIT_SQL:-./init}
        target: /docker-entrypoint-initdb.d
        read_only: true
        bind: {create_host_path: false}
    ports:
      - ${LISTEN:-127.0.0.1}:${MYSQL_PORT:-3306}:3306
      - ${LISTEN:-127.0.0.1}:${HTTPS_PORT:-8443}:8443

volumes:
  backups:
  data:

secrets:
  root_password:
    file: ${ROOT_PASSWORD_FILE:-./secrets/root_password}
