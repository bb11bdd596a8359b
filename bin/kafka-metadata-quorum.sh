#!/bin/sh
# Shows and changes the metadata quorum, with the flags and the output of Apache Kafka's tool.
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" kafka-metadata-quorum "$@"
