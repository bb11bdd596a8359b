#!/bin/sh
# Many introductions to Kafka begin with this script. It succeeds, so that a script which follows them goes on.
echo 'Odradek needs no ZooKeeper, so none is started. To start a broker, run:'
echo '  bin/kafka-server-start.sh config/server.properties'
