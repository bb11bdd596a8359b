#!/bin/sh
# /usr/bin/odradek of the .deb and the .rpm. The process stays with the version that is current at its start.
if ! copy=$(readlink -e /usr/lib/odradek/current); then
  echo 'odradek: the installation of the package has not finished. Install the package again.' >&2
  exit 1
fi
exec "$copy/node" --disable-sigusr1 "$copy/bin/odradek.mjs" "$@"
