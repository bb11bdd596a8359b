#!/bin/sh
# Starts a node: kafka-server-start.sh [-daemon] CONFIG [--override key=value]...
# With -daemon it runs on in the background and writes to $LOG_DIR/server.out (default: data/logs of the project).
bin="$(dirname "$(readlink -f "$0")")"
daemon=
if [ "$1" = -daemon ]; then
  daemon=yes
  shift
fi
# Whether this is the first start of the shipped sample: the file itself, with the shipped settings and no options, in
# the project's folder. An empty data/ may be a disk that is not mounted, also if -daemon has left its logs there.
is_new_sample() {
  [ $# = 1 ] && [ "$1" -ef "$bin/../config/server.properties" ] && [ . -ef "$bin/.." ] || return 1
  [ "$(grep '^[^#]' "$1" | cksum)" = '256023751 401' ] || return 1
  # The sample of `npm run cluster` shows that the disk is there.
  [ -d data/cluster ] && first=data/node-1 || first=data
  [ ! -e "$first" ] && [ ! -L "$first" ]
}
if is_new_sample "$@"; then set -- "$1" --format-if-new; fi
# An old Node refuses the flag. Without it, the program names the supported versions.
node --disable-sigusr1 --version >/dev/null 2>&1 || exec node "$bin/odradek.mjs"
set -- node --disable-sigusr1 "$bin/odradek.mjs" server start "$@"
[ -n "$daemon" ] || exec "$@"
node "$bin/build/ensure-built.mjs" || exit 1
logs="${LOG_DIR:-$bin/../data/logs}"
mkdir -p "$logs" || exit 1
# The log names topics, groups and users.
(umask o= && : >>"$logs/server.out") || exit 1
# Scripts look for the line "Kafka Server started" in Apache Kafka's files.
for name in server.log kafkaServer.out; do
  [ -e "$logs/$name" ] || ln -s server.out "$logs/$name" 2>/dev/null
done
nohup "$@" >>"$logs/server.out" 2>&1 </dev/null &
