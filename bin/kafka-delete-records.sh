#!/bin/sh
# Deletes the records of partitions that come before an offset, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-delete-records "$@"
