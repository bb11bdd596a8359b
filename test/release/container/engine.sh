#!/bin/bash
# Process 1 of the namespaces that engine.ts creates. Runs Podman with Docker's API until the standard input ends.
set -e
mkdir -p /var/lib/containers
for folder in /run /dev/shm /var/lib/containers; do mount -t tmpfs none $folder; done
# No name is looked up outside.
echo "127.0.0.1 localhost $HOSTNAME" >/run/hosts
echo 'nameserver 127.0.0.1' >/run/resolv.conf
for name in hosts resolv.conf; do mount --bind /run/$name /etc/$name; done
ip link set lo up
# With no IPv4 address but 127.0.0.1, kcat could not resolve localhost until a container runs (AI_ADDRCONFIG).
ip address add 127.0.0.2/8 dev lo
# Netavark 1.4 lets the MAC address of a bridge change when a container joins or leaves. Unless the bridge announces
# that, the other containers lose their gateway, and with it DNS, until their ARP entries expire.
echo 1 >/proc/sys/net/ipv4/conf/all/arp_notify

# The limits must not exceed those of this process. Debian 12's crun does not work with hybrid cgroups.
files=$(ulimit -Hn) tasks=$(ulimit -Hu | sed s/unlimited/-1/)
cat >"$CONTAINERS_CONF" <<END
containers = { default_ulimits = ["nofile=$files:$files", "nproc=$tasks:$tasks"], log_driver = "k8s-file", pids_limit = 0 }
network = { network_backend = "netavark", network_config_dir = "/run/networks" }
engine = { runtime = "runc", cgroup_manager = "cgroupfs", events_logger = "file", pull_policy = "never" }
END
echo "storage = { driver = 'overlay', graphroot = '$1', runroot = '/run/storage' }" >"$CONTAINERS_STORAGE_CONF"

mkdir "$DOCKER_CONFIG"
echo {} >"$DOCKER_CONFIG/config.json"

# A run that was killed has left its containers.
podman rm --all --force --time 0
podman volume prune --force
podman system service --time 0 "$DOCKER_HOST" &
until [ -S "${DOCKER_HOST#unix://}" ]; do
  kill -0 $!
  sleep 0.1
done
echo serving
cat
podman rm --all --force --time 0
