#!/bin/sh
# The scripts that dpkg and rpm run. Each is this file, followed by a call of one of the last three functions.
#
# A node loads code and addons long after its start, so no process runs from the files that the package manager replaces.
# Each installation makes a copy of them in versions/, and /usr/bin/odradek runs the copy that `current` links to. The copy
# consists of hard links. They keep their contents, because dpkg and rpm replace a file by a rename.
set -e
lib=/usr/lib/odradek

has_systemd() {
  [ -d /run/systemd/system ]
}

# The same ids on all machines let the nodes share a backup directory.
create_user() {
  id=9092
  if ! getent group odradek >/dev/null; then
    if getent group $id >/dev/null; then set --; else set -- --gid $id; fi
    groupadd --system "$@" odradek
  fi
  if ! getent passwd odradek >/dev/null; then
    if getent passwd $id >/dev/null; then set --; else set -- --uid $id --key SYS_UID_MAX=$id; fi
    useradd --system "$@" --gid odradek --no-create-home --home-dir /var/lib/odradek --shell /usr/sbin/nologin odradek
  fi
}

# The command line of a process names its copy. Unlike /proc/PID/exe, root can also read it in a container.
remove_unused_copies() {
  for copy in "$lib"/versions/*; do
    [ "${copy#"$lib"/}" != "$(readlink $lib/current)" ] || continue
    grep -qsF "$copy/node" /proc/[0-9]*/cmdline || rm -rf "$copy"
  done
}

after_install() {
  create_user
  # The copy that has been current until now stays, because a command may be about to start from it.
  remove_unused_copies
  install -d -m 755 $lib/versions
  copy=$(mktemp -d "$lib/versions/@VERSION@-XXXXXX")
  for part in node package.json bin config dist docs node_modules src; do cp -al "$lib/$part" "$copy/"; done
  chmod 755 "$copy"
  ln -sfn "${copy#"$lib"/}" $lib/current.new
  mv -T $lib/current.new $lib/current
  if has_systemd; then systemctl daemon-reload || true; fi
}

# For a removal, the argument is "remove" from dpkg and 0 from rpm. An upgrade has other arguments.
before_removal() {
  case $1 in remove | 0) ;; *) return 0 ;; esac
  if has_systemd; then systemctl stop odradek.service || true; fi
  rm -f $lib/current
  remove_unused_copies
  rmdir $lib/versions 2>/dev/null || true
}

# As with other services, `dpkg --remove` keeps the unit enabled for a later installation.
after_removal() {
  case $1 in
    remove) ;;
    purge | 0) rm -rf /etc/systemd/system/multi-user.target.wants/odradek.service /var/cache/odradek ;;
    *) return 0 ;;
  esac
  remove_unused_copies
  rmdir $lib/versions $lib 2>/dev/null || true
  if [ -d $lib/versions ]; then echo "odradek: a process still runs from $lib/versions. Delete $lib when it has ended."; fi
  if has_systemd; then systemctl daemon-reload || true; fi
}
