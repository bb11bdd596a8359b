#!/bin/sh
# Prints and changes the configuration of topics, brokers, clients and others, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-configs "$@"
