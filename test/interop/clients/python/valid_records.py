"""Sends each value as a batch of its own with an idempotent producer, and prints its offset or its error.

Arguments: bootstrap topic value... The values are in hex. All are queued before the first is answered.
"""

import sys

from confluent_kafka import Producer

bootstrap, topic, *values = sys.argv[1:]
results = ["no report"] * len(values)


def report(index):
    def on_delivery(error, message):
        results[index] = f"offset {message.offset()}" if error is None else error.name()

    return on_delivery


producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "batch.num.messages": 1})
for index, value in enumerate(values):
    producer.produce(topic, bytes.fromhex(value), partition=0, on_delivery=report(index))
producer.flush(100)
print("\n".join(results))
