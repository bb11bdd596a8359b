#!/bin/sh
# Shows transactions, and aborts hanging ones, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-transactions "$@"
