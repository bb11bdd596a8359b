#!/bin/sh
# Stops nodes of this user: kafka-server-stop.sh [CONFIG | DIRECTORY | --node-id=ID | --process-role=ROLES]
# Without an argument it stops all of them, with the signal $SIGNAL (default: TERM), as that of Apache Kafka does.
[ $# -gt 0 ] || set -- --all
exec "$(dirname "$(readlink -f "$0")")/odradek.mjs" server stop --signal "${SIGNAL:-TERM}" "$@"
