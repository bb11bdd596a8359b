"""Lists all topics and subscribes to a pattern of them; prints "ok NAME" for each step and exits 1 on a failure.

Argument: bootstrap address.
"""

import sys
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

BOOTSTRAP = sys.argv[1]
TOPICS = {"apples", "apricots", "bananas"}


def expect(condition, message):
    if not condition:
        raise AssertionError(message)


def step(name):
    print("ok", name, flush=True)


def list_topics(admin):
    for future in admin.create_topics([NewTopic(topic, 1, 1) for topic in sorted(TOPICS)]).values():
        future.result(30)
    listed = set(admin.list_topics(timeout=20).topics)
    expect(TOPICS <= listed, f"listed {listed}")
    step("list_topics")


def subscribe_to_pattern():
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for topic in TOPICS:
        producer.produce(topic, f"of {topic}")
    expect(producer.flush(30) == 0, "unsent records")
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "pattern", "auto.offset.reset": "earliest"})
    consumer.subscribe(["^a.*"])
    read = set()
    deadline = time.time() + 30
    while len(read) < 2 and time.time() < deadline:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            read.add(message.value().decode())
    consumer.close()
    expect(read == {"of apples", "of apricots"}, f"read {read}")
    step("subscribe to a pattern")


list_topics(AdminClient({"bootstrap.servers": BOOTSTRAP}))
subscribe_to_pattern()
