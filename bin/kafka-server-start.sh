#!/bin/sh
# Starts a node: kafka-server-start.sh [-daemon] CONFIG [--override key=value]...
# With -daemon it runs on in the background and writes to $LOG_DIR/server.out (default: data/logs of the project).
bin="$(dirname "$(readlink -f "$0")")"
daemon=
if [ "$1" = -daemon ]; then
  daemon=yes
  shift
fi
# Operations on files, each directory its share, and DNS: four threads would be few where several disks are slow.
export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"
# Records are garbage as soon as they have passed: a heap that starts larger is collected less often.
# A small young generation saves up to 100 MB of memory.
set -- node --initial-old-space-size=128 --max-semi-space-size=4 "$bin/odradek.mjs" server start "$@"
[ -n "$daemon" ] || exec "$@"
node "$bin/ensure-built.mjs" || exit 1
logs="${LOG_DIR:-$bin/../data/logs}"
mkdir -p "$logs" || exit 1
nohup "$@" >>"$logs/server.out" 2>&1 </dev/null &
