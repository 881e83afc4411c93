# Build from the root of the repository:
#
#   docker build -f deploy/Dockerfile --target server -t localhost/faunadb-server .    a server, follower or query node
#   docker build -f deploy/Dockerfile --target node -t localhost/faunadb-node .        a data node, with MariaDB and etcd
#
# Both run as user 10001 and write only to /var/lib/faunadb and /tmp, so the root file system can be read-only.
ARG BASE=python:3.14-slim-bookworm

FROM ${BASE} AS base
# policy-rc.d keeps packages from starting their services during the build.
RUN printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates tini tzdata \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
    && groupadd --gid 10001 faunadb \
    && useradd --uid 10001 --gid 10001 --home-dir /var/lib/faunadb --shell /usr/sbin/nologin faunadb \
    && install -d -o faunadb -g faunadb -m 700 /var/lib/faunadb /backups /etc/faunadb/tls /etc/faunadb/tls/authority \
    && install -d /docker-entrypoint-initdb.d
ENV PATH=/opt/faunadb/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    LANG=C.UTF-8 \
    PYTHONUNBUFFERED=1

FROM base AS build
# On Python 3.15, pip also builds pcre2, which needs g++ and make.
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends gcc g++ make libc6-dev \
    && python3 -m venv /opt/faunadb
COPY LICENSE MANIFEST.in README.md pyproject.toml setup.py /source/
COPY tools/compile.py /source/tools/
COPY src /source/src
RUN pip install --no-cache-dir '/source[s3]'
COPY deploy/ready.py /opt/faunadb/bin/faunadb-ready
RUN chmod 755 /opt/faunadb/bin/faunadb-ready && chmod -R a+rX /opt/faunadb

FROM base AS node
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        mariadb-server mariadb-backup etcd-server etcd-client \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/lib/mysql
COPY --from=build /opt/faunadb /opt/faunadb
# SQLite's sorts spill to this directory.
ENV SQLITE_TMPDIR=/var/lib/faunadb
USER 10001:10001
WORKDIR /var/lib/faunadb
VOLUME /var/lib/faunadb
EXPOSE 4306 4307 8443
# tini passes SIGTERM to the agent alone. A MariaDB server that received it could commit what no replica has.
ENTRYPOINT ["tini", "--", "faunadb"]
CMD ["node", "--help"]

FROM base AS server
COPY --from=build /opt/faunadb /opt/faunadb
# SQLite's sorts and uploads spill to TMPDIR. A container's /tmp is often a tmpfs, which counts towards its memory limit.
ENV TMPDIR=/var/lib/faunadb \
    FAUNADB_DATA=/var/lib/faunadb \
    FAUNADB_HOST=0.0.0.0 \
    FAUNADB_INIT_SQL=/docker-entrypoint-initdb.d
USER 10001:10001
WORKDIR /var/lib/faunadb
VOLUME /var/lib/faunadb
EXPOSE 3306 8443
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["faunadb-ready"]
ENTRYPOINT ["tini", "--", "faunadb"]
CMD ["serve"]
