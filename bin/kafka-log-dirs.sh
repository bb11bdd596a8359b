#!/bin/sh
# Prints the log directories of brokers, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-log-dirs "$@"
