#!/bin/sh
# Writes the lines of the standard input to a topic, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-console-producer "$@"
