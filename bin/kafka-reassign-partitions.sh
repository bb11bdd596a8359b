#!/bin/sh
# Moves partitions between brokers and directories, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-reassign-partitions "$@"
