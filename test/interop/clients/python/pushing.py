"""Produces until its input ends, so that it has time to push its metrics."""

import sys
import threading

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1], "client.id": "librdkafka-producer"})
ended = threading.Event()
threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()
while not ended.wait(0.05):
    producer.produce("events", b"value")
    producer.poll(0)
producer.flush(10)
