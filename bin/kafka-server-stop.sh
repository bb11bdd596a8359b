#!/bin/sh
# Stops nodes of this user: kafka-server-stop.sh [CONFIG | DIRECTORY | --node-id=ID | --process-role=ROLES] Without an
# argument it stops all of them, with the signal $SIGNAL (default: TERM), as Apache Kafka's script does.
[ $# -gt 0 ] || set -- --all
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" server stop --like-kafka --signal "${SIGNAL:-TERM}" "$@"
