"""Writes numbered records with acks=all until its input ends, and prints the outcome of each.

Arguments: the topic, its partition count, the first number, and librdkafka's settings as KEY=VALUE.
"""

import itertools
import select
import sys

from confluent_kafka import Producer

topic, partitions, first, *settings = sys.argv[1:]
producer = Producer(
    {
        "acks": "all",
        "enable.idempotence": True,
        "message.timeout.ms": 0,
        "reconnect.backoff.max.ms": 1000,
        "topic.metadata.refresh.interval.ms": 10000,
        **dict(setting.split("=", 1) for setting in settings),
    }
)


def report(error, message):
    if error is None:
        print(message.partition(), message.offset(), message.value().decode(), flush=True)
    else:
        print("failed", error, flush=True)


for number in itertools.count(int(first)):
    if select.select([sys.stdin], [], [], 0.05)[0]:
        break
    producer.produce(topic, str(number), partition=number % int(partitions), on_delivery=report)
    producer.poll(0)
sys.exit(1 if producer.flush(120) else 0)
