#!/bin/sh
# Browses the metadata in a snapshot, with the flags and commands of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-metadata-shell "$@"
