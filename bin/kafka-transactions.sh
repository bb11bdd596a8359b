#!/bin/sh
# Shows transactions, and ends those that hang, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-transactions "$@"
