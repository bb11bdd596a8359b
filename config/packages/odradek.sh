#!/bin/sh
# /usr/bin/odradek of the .deb and the .rpm. The process stays with the version that is current at its start.
if ! copy=$(readlink -e /usr/lib/odradek/current); then
  echo 'odradek: the installation of the package has not finished. Install the package again.' >&2
  exit 1
fi
# A host names the flags of its nodes, which cannot start anew with them: they would lose their channel to the host.
# shellcheck disable=SC2086
exec "$copy/node" --disable-sigusr1 $ODRADEK_HEAP_FLAGS "$copy/bin/odradek.mjs" "$@"
