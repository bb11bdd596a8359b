# An image with this version. From the folder of the project:
#
#   docker build -f config/docker/Dockerfile -t odradek:0.1.0 .
#
# It takes the variables, files and paths of Apache Kafka's image: see docs/operators/CONTAINERS.md. Without any, it is
# a single node, and the first start formats an empty volume.
#
#   docker run -d --name odradek -p 9092:9092 -v odradek:/var/lib/odradek --stop-timeout 120 \
#     --memory 2g --ulimit nofile=100000:100000 --log-opt max-size=50m --log-opt max-file=5 odradek:0.1.0
#
# An empty volume may also be a disk that is not mounted. To refuse it at later starts, add -e ODRADEK_FORMAT=never.
#
# The commands are in it too: docker exec odradek odradek topic list

FROM node:24-slim AS build
WORKDIR /build
COPY package.json package-lock.json tsconfig.json ./
COPY bin bin
COPY src src
COPY config/codecs/package.json config/codecs/package-lock.json config/codecs/
# `npm ci` builds dist/ as well. Packages that only the build needs are left out of the image. The faster codecs
# are optional: without a compiler, only zstd-napi is installed.
RUN npm ci --no-audit --no-fund \
 && npm prune --omit=dev --no-audit --no-fund \
 && rm -r src package-lock.json tsconfig.json

FROM node:24-slim
# Many health checks of compose files call `nc -z`. Kerberos needs libgssapi-krb5-2.
RUN apt-get update && apt-get install -y --no-install-recommends libgssapi-krb5-2 netcat-openbsd \
 && rm -r /var/lib/apt/lists/*
COPY --from=build /build /opt/odradek
# The entry compares the two files, to see whether another one is mounted over the first.
COPY config/docker/server.properties /etc/odradek/server.properties
COPY config/docker/server.properties /opt/odradek/config/docker/server.properties
COPY config/docker/scripts /opt/odradek/config/docker/scripts
RUN bash /opt/odradek/config/docker/scripts/install

# ADVERTISED_HOST is the host that clients are told to connect to. The thread pool for file operations needs three
# threads for each log directory and four more.
ENV ADVERTISED_HOST=localhost \
    UV_THREADPOOL_SIZE=16
# The user `node`, by its number: Kubernetes can verify that a user is not root only from a numeric id.
USER 1000:1000
WORKDIR /var/lib/odradek
VOLUME /var/lib/odradek
# 9092 is for clients, 9404 for metrics and health checks.
EXPOSE 9092 9404

HEALTHCHECK --interval=10s --timeout=5s --start-period=1h \
  CMD ["odradek-ready"]

ENTRYPOINT ["odradek-entry"]
CMD ["container", "start"]
