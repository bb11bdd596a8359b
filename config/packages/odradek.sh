#!/bin/sh
# /usr/bin/odradek of the .deb and the .rpm. The process stays with the version that is current at its start.
if ! copy=$(readlink -e /usr/lib/odradek/current); then
  echo 'odradek: the installation of the package has not finished. Install the package again.' >&2
  exit 1
fi
# The thread pool and the heap are those of kafka-server-start.sh. The brokers of a host share the initial heap.
[ "$1 $2" != 'server start' ] || export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"
case $ODRADEK_NODES_ON_HOST in '' | 0* | *[!0-9]*) nodes=1 ;; *) nodes=$ODRADEK_NODES_ON_HOST ;; esac
exec "$copy/node" --disable-sigusr1 --initial-old-space-size=$(((127 + nodes) / nodes)) --max-semi-space-size=8 "$copy/bin/odradek.mjs" "$@"
