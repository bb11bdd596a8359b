#!/bin/sh
# Creates, renews, expires and prints delegation tokens, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-delegation-tokens "$@"
