#!/bin/sh
# Writes numbers, and prints the results as JSON, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-verifiable-producer "$@"
