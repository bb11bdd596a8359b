#!/bin/sh
# Changes and prints client metrics subscriptions, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-client-metrics "$@"
