#!/bin/sh
# Prints the records of a topic as a member of a share group, as Apache Kafka's tool does.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-console-share-consumer "$@"
