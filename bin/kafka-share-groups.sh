#!/bin/sh
# Lists, describes and deletes share groups and resets their offsets, as Apache Kafka's tool does.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-share-groups "$@"
