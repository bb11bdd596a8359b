#!/bin/bash
# Fills the current folder with a stand-in for node:26-slim, for machines that cannot pull images:
#   root/   Debian's essential packages, Node 26 from npm, and this machine's npm
#   debs/   the packages that the arguments name, which apt in root/ installs without a network
set -euo pipefail
status=$PWD/root/var/lib/dpkg/status
mkdir -p {essential,debs}/partial root/var/lib/dpkg/info root/usr/local/lib/node_modules
touch "$status"
echo 1 >root/var/lib/dpkg/info/format
download() {
  apt-get install -qq --download-only --no-install-recommends -o Debug::NoLocking=true -o Dir::State::status="$status" \
    -o Dir::Cache="$PWD" -o Dir::Cache::archives="$PWD/$1" "${@:2}"
}

# Unpacking takes a fraction of the time of an installation.
download essential "?essential?architecture($(dpkg --print-architecture))" apt libatomic1 mawk passwd usr-is-merged
for file in essential/*.deb; do
  dpkg-deb --extract "$file" root
  printf '%s\nStatus: install ok installed\n\n' "$(dpkg-deb --field "$file")" >>"$status"
done
for name in passwd group; do cp root/usr/share/base-passwd/$name.master root/etc/$name; done
cp root/usr/share/libc-bin/nsswitch.conf root/etc/
ln -s mawk root/usr/bin/awk
chroot root useradd --uid 1000 --create-home node

download debs "$@"
for file in debs/*.deb; do
  name=$(sha256sum "$file" | cut -c-64)
  printf '%s\nFilename: %s.deb\nSHA256: %s\nSize: %s\n\n' "$(dpkg-deb --field "$file")" "$name" "$name" "$(stat -c %s "$file")"
  mv "$file" "debs/$name.deb"
done >debs/Packages
echo 'deb [trusted=yes] file:/offline/debs ./' >root/etc/apt/sources.list

archive=$(npm pack --silent --prefer-offline "node-linux-$(node -p process.arch)@26")
tar -xf "$archive" -C root/usr/local --strip-components 1 package/bin
cp -a "$(realpath "$(command -v npm)" | sed 's|/bin/[^/]*$||')" root/usr/local/lib/node_modules/npm
ln -s ../lib/node_modules/npm/bin/npm-cli.js root/usr/local/bin/npm
printf '%s\n' offline=true cache=/offline/npm "registry=$(npm config get registry)" >root/root/.npmrc
rm -rf essential "$archive" ./*.bin root/usr/share/{doc,info,locale,man}/*
