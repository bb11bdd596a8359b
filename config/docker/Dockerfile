# An image with this version. From the folder of the project:
#
#   docker build -f config/docker/Dockerfile --build-arg ODRADEK_COMMIT="$(git rev-parse HEAD)" -t odradek:0.4.0 .
#
# It takes the variables, files and paths of Apache Kafka's image: see docs/operators/CONTAINERS.md. Without any, it is
# a single node, and the first start formats an empty volume.
#
#   docker run -d --name odradek -p 9092:9092 -v odradek:/var/lib/odradek --stop-timeout 120 \
#     --memory 2g --ulimit nofile=100000:100000 --log-opt max-size=50m --log-opt max-file=5 odradek:0.4.0
#
# An empty volume may also be a disk that is not mounted. To refuse it at later starts, add -e ODRADEK_FORMAT=never.
#
# The commands are in it too: docker exec odradek odradek topic list

FROM node:26-slim AS codecs
WORKDIR /build
COPY bin/build/install-codecs.mjs bin/build/
COPY src/native src/native
# A checkout that has the addon for this platform needs no compiler.
RUN node bin/build/install-codecs.mjs 2>/dev/null \
 || (apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev && node bin/build/install-codecs.mjs)

FROM node:26-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json ./
COPY bin bin
COPY src src
COPY --from=codecs /build/src/native/build src/native/build
# The version names this commit. The build has no repository from which to read it.
ARG ODRADEK_COMMIT
# Packages that only the build needs are left out of the image.
RUN node bin/build/ensure-built.mjs --no-install \
 && npm prune --omit=dev --ignore-scripts --no-audit --no-fund \
 && rm -r src package-lock.json tsconfig.json

FROM node:26-slim
# Many health checks of compose files call `nc -z`. Kerberos needs libgssapi-krb5-2.
RUN apt-get update && apt-get install -y --no-install-recommends libgssapi-krb5-2 netcat-openbsd \
 && rm -r /var/lib/apt/lists/*
COPY --from=build /build /opt/odradek
COPY --from=codecs /build/src/native /opt/odradek/src/native
# The entry compares the two files, to see whether another one is mounted over the first.
COPY config/docker/server.properties /etc/odradek/server.properties
COPY config/docker/server.properties /opt/odradek/config/docker/server.properties
COPY config/packages/notices.txt /opt/odradek/config/packages/notices.txt
COPY config/docker/scripts /opt/odradek/config/docker/scripts
RUN bash /opt/odradek/config/docker/scripts/install

# ADVERTISED_HOST is the host that clients are told to connect to.
ENV ADVERTISED_HOST=localhost
# The user `node`, by its number: Kubernetes can verify that a user is not root only from a numeric id.
USER 1000:1000
WORKDIR /
# The paths that the other Kafka images keep in volumes. They declare /var/lib/kafka/data and /mnt/shared/config, but a
# volume there would hide the files of one that is mounted at the parent. The same holds for /etc/kafka/secrets.
VOLUME /var/lib/odradek /var/lib/kafka /kafka /mnt/shared
# 9092 is for clients, 9404 for metrics and health checks.
EXPOSE 9092 9404

HEALTHCHECK --interval=10s --timeout=5s --start-period=1h \
  CMD ["odradek-health"]

ENTRYPOINT ["odradek-entry"]
CMD ["container", "start"]
