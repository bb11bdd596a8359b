#!/bin/sh
# Runs a command with TMPDIR on a new ext4 file system, whose free space no other program changes. The image is sparse,
# and the kernel frees it when the command's last process has ended.
set -eu
if [ "$1" != --inside ]; then exec unshare --mount "$0" --inside "$@"; fi
shift
folder=${TMPDIR:-/tmp}/odradek-own-disk
mkdir -p "$folder"
image=$(mktemp)
truncate --size=256G "$image"
mkfs.ext4 -q -T largefile -E lazy_itable_init=1,lazy_journal_init=1 "$image"
mount -o loop,noinit_itable "$image" "$folder"
rm "$image"
TMPDIR=$folder exec "$@"
