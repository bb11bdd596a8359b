"""A member of the group "billing" that reads committed orders, and prints the partition, offset and value of each.

Argument: the settings of librdkafka as JSON. Leaves the group when standard input ends.
"""

import json
import sys
import threading

from confluent_kafka import Consumer

leaving = threading.Thread(target=sys.stdin.read, daemon=True)
leaving.start()
consumer = Consumer(
    {
        "group.id": "billing",
        "auto.offset.reset": "earliest",
        "isolation.level": "read_committed",
        "auto.commit.interval.ms": 500,
        # Otherwise close() can commit the offset of a transaction's marker, behind records that it has not delivered.
        "enable.auto.offset.store": False,
        "check.crcs": True,
        **json.loads(sys.argv[1]),
    }
)
consumer.subscribe(["orders"])
while leaving.is_alive():
    message = consumer.poll(0.2)
    if message is None:
        continue
    if message.error():
        print(message.error(), file=sys.stderr)
    else:
        print(message.partition(), message.offset(), message.value().decode(), flush=True)
        consumer.store_offsets(message)
consumer.close()
