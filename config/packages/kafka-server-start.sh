#!/bin/sh
# Starts a node: kafka-server-start.sh [-daemon] CONFIG [--override key=value]...
# With -daemon it runs on in the background and writes to $LOG_DIR/server.out (default: logs in the working directory).
[ "$1" = -daemon ] || exec /usr/bin/odradek server start "$@"
shift
logs="${LOG_DIR:-logs}"
mkdir -p "$logs" || exit 1
# Scripts look for the line "Kafka Server started" in Apache Kafka's files.
for name in server.log kafkaServer.out; do
  [ -e "$logs/$name" ] || ln -s server.out "$logs/$name" 2>/dev/null
done
nohup /usr/bin/odradek server start "$@" >>"$logs/server.out" 2>&1 </dev/null &
