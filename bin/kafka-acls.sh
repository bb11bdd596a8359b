#!/bin/sh
# Adds, removes and lists ACLs, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-acls "$@"
