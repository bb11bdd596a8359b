#!/bin/sh
# Changes and prints which metrics clients push, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-client-metrics "$@"
