# A cluster of two shards on one machine: three data nodes for each shard, three etcd members and a query node.
# README.md has the commands and the variables. Only the query node's ports are published.
name: faunadb-cluster

x-container: &container
  pull_policy: never
  restart: unless-stopped
  read_only: true
  tmpfs: ["/tmp:mode=1777"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges"]

x-etcd: &etcd
  <<: *container
  image: localhost/faunadb-node
  mem_limit: 256m
  stop_grace_period: 30s
  entrypoint:
    - tini
    - --
    - etcd
    - --data-dir=/var/lib/faunadb/etcd
    - --listen-client-urls=http://0.0.0.0:2379
    - --listen-peer-urls=http://0.0.0.0:2380
    - --initial-cluster=etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
    - --auto-compaction-retention=1
    - --pre-vote

x-data-node: &data-node
  <<: *container
  image: localhost/faunadb-node
  mem_limit: ${MEMORY:-1g}
  stop_grace_period: 2m
  environment:
    TZ: ${TZ:-UTC}
  entrypoint:
    - tini
    - --
    - faunadb
    - node
    - --cluster=etcd://etcd1,etcd2,etcd3/faunadb
    - --shards=2
    - --data=/var/lib/faunadb
    - --host=0.0.0.0
    - --http-port=8443
  healthcheck:
    test: [CMD, faunadb-ready]
    interval: 10s
    timeout: 5s
    start_period: 2m
  depends_on:
    certificates: {condition: service_completed_successfully}
    etcd1: {condition: service_started}
    etcd2: {condition: service_started}
    etcd3: {condition: service_started}

services:
  # This step creates the certificates that are missing and exits. No other container gets the authority's key.
  certificates:
    <<: *container
    image: localhost/faunadb-node
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      target: node
      args:
        BASE: ${BASE:-python:3.14-slim-bookworm}
    restart: "no"
    network_mode: none
    mem_limit: 256m
    tmpfs: ["/tmp:mode=1777", /var/lib/faunadb]
    command: [cluster, certificates, --data=/etc/faunadb/tls, query, shard0a, shard0b, shard0c, shard1a, shard1b, shard1c]
    volumes: ["certificates:/etc/faunadb/tls", "authority:/etc/faunadb/tls/authority"]

  etcd1:
    <<: *etcd
    command: [--name=etcd1, "--advertise-client-urls=http://etcd1:2379", "--initial-advertise-peer-urls=http://etcd1:2380"]
    volumes: ["etcd1:/var/lib/faunadb"]
  etcd2:
    <<: *etcd
    command: [--name=etcd2, "--advertise-client-urls=http://etcd2:2379", "--initial-advertise-peer-urls=http://etcd2:2380"]
    volumes: ["etcd2:/var/lib/faunadb"]
  etcd3:
    <<: *etcd
    command: [--name=etcd3, "--advertise-client-urls=http://etcd3:2379", "--initial-advertise-peer-urls=http://etcd3:2380"]
    volumes: ["etcd3:/var/lib/faunadb"]

  shard0a:
    <<: *data-node
    command: [--shard=0, --name=shard0a, --advertise-address=shard0a, --certificates=/etc/faunadb/tls/shard0a]
    volumes: ["shard0a:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro", "backups:/backups"]
  shard0b:
    <<: *data-node
    command: [--shard=0, --name=shard0b, --advertise-address=shard0b, --certificates=/etc/faunadb/tls/shard0b]
    volumes: ["shard0b:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro"]
  shard0c:
    <<: *data-node
    command: [--shard=0, --name=shard0c, --advertise-address=shard0c, --certificates=/etc/faunadb/tls/shard0c]
    volumes: ["shard0c:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro"]
  shard1a:
    <<: *data-node
    command: [--shard=1, --name=shard1a, --advertise-address=shard1a, --certificates=/etc/faunadb/tls/shard1a]
    volumes: ["shard1a:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro"]
  shard1b:
    <<: *data-node
    command: [--shard=1, --name=shard1b, --advertise-address=shard1b, --certificates=/etc/faunadb/tls/shard1b]
    volumes: ["shard1b:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro"]
  shard1c:
    <<: *data-node
    command: [--shard=1, --name=shard1c, --advertise-address=shard1c, --certificates=/etc/faunadb/tls/shard1c]
    volumes: ["shard1c:/var/lib/faunadb", "certificates:/etc/faunadb/tls:ro"]

  query:
    <<: *container
    image: localhost/faunadb-server
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      target: server
      args:
        BASE: ${BASE:-python:3.14-slim-bookworm}
    mem_limit: ${MEMORY:-1g}
    stop_grace_period: 1m
    command: [serve, "--cluster=etcd://etcd1,etcd2,etcd3/faunadb", --data=/var/lib/faunadb, --certificates=/etc/faunadb/tls/query]
    environment:
      TZ: ${TZ:-UTC}
      FAUNADB_INIT_SQL: ${FAUNADB_INIT_SQL-/docker-entrypoint-initdb.d}
      FAUNADB_ROOT_PASSWORD_FILE: /run/secrets/root_password
      FAUNADB_ADVERTISE_ADDRESS: query
      FAUNADB_TLS_NAMES: ${TLS_NAMES:-}
    secrets: [root_password]
    volumes:
      - query:/var/lib/faunadb
      - certificates:/etc/faunadb/tls:ro
      - type: bind
        source: ${INIT_SQL:-./init}
        target: /docker-entrypoint-initdb.d
        read_only: true
        bind: {create_host_path: false}
    ports:
      - ${LISTEN:-127.0.0.1}:${MYSQL_PORT:-3306}:3306
      - ${LISTEN:-127.0.0.1}:${HTTPS_PORT:-8443}:8443
    depends_on: [shard0a, shard0b, shard0c, shard1a, shard1b, shard1c]

volumes:
  authority:
  backups:
  certificates:
  etcd1:
  etcd2:
  etcd3:
  shard0a:
  shard0b:
  shard0c:
  shard1a:
  shard1b:
  shard1c:
  query:

secrets:
  root_password:
    file: ${ROOT_PASSWORD_FILE:-./secrets/root_password}
