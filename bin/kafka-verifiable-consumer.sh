#!/bin/sh
# Reads a topic, and prints its events as JSON, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-verifiable-consumer "$@"
