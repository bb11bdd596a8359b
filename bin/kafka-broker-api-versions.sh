#!/bin/sh
# Prints the APIs of each broker, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-broker-api-versions "$@"
