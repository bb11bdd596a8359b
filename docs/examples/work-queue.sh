#!/bin/sh
# A work queue on a share group: several workers read one partition, and each job is accepted by one of them.
# Usage: sh work-queue.sh HOST:PORT    (with Odradek's bin/ in PATH)
set -eu
server=${1:?usage: sh work-queue.sh HOST:PORT}

kafka-topics.sh --bootstrap-server "$server" --create --if-not-exists --topic jobs --partitions 1

# By default a new share group skips the records that were written before it started.
kafka-configs.sh --bootstrap-server "$server" --alter --entity-type groups --entity-name workers \
  --add-config share.auto.offset.reset=earliest

printf 'job-%s\n' 1 2 3 4 5 6 | kafka-console-producer.sh --bootstrap-server "$server" --topic jobs

# Usage: worker NAME OPTION...
worker() {
  name=$1
  shift
  kafka-console-share-consumer.sh --bootstrap-server "$server" --topic jobs --group workers "$@" |
    while read -r job; do echo "$name: $job"; done
}

# This worker fails at its job and releases it. The group delivers the job again.
worker failed --max-messages 1 --release

# These two run at the same time, and accept three jobs each.
worker alice --max-messages 3 &
worker bob --max-messages 3 &
wait
