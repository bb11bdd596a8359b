#!/bin/sh
# Measures how fast records are read, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-consumer-perf-test "$@"
