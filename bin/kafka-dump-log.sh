#!/bin/sh
# Prints the contents of the files of a log directory, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-dump-log "$@"
