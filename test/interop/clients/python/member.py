"""A member of a group of the consumer protocol. Prints what it gets as the Java program `members` does.

Arguments: bootstrap group name topic. Leaves when standard input ends.
"""

import sys
import threading
import time

from confluent_kafka import Consumer

bootstrap, group, name, topic = sys.argv[1:]
is_leaving = threading.Event()


def say(*words):
    print(int(time.time() * 1000), *words, sep="\t", flush=True)


def each(event):
    def callback(_consumer, partitions):
        for partition in partitions:
            say(event, name, partition.topic, partition.partition)

    return callback


def wait_for_end():
    sys.stdin.read()
    is_leaving.set()


threading.Thread(target=wait_for_end, daemon=True).start()
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "client.id": name,
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
)
consumer.subscribe([topic], on_assign=each("assigned"), on_revoke=each("revoked"), on_lost=each("lost"))
while not is_leaving.is_set():
    message = consumer.poll(0.05)
    if message is None:
        continue
    if message.error():
        say("failed", name, message.error())
        continue
    say("record", name, message.topic(), message.partition(), message.offset(), message.value().decode())
    consumer.commit(message, asynchronous=False)
consumer.close()
say("closed", name)
