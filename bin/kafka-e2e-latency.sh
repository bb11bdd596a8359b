#!/bin/sh
# Measures how long a record takes from a producer to a consumer, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-e2e-latency "$@"
