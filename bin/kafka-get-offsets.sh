#!/bin/sh
# Prints offsets of partitions, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-get-offsets "$@"
