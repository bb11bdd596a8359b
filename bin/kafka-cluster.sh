#!/bin/sh
# Shows the cluster, and unregisters nodes, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-cluster "$@"
