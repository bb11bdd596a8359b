#!/bin/sh
# Lists groups of all types, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-groups "$@"
