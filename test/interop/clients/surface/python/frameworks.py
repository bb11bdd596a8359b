"""The first thing that users of Celery (its Kafka transport) and of Quix Streams do.

Arguments: bootstrap address, number of brokers.
"""

import inspect
import tempfile
import time

from celery import Celery
from celery.contrib.testing.worker import start_worker
from quixstreams import Application
from walk import BOOTSTRAP, Walk, equal, expect

walk = Walk(lambda failure: None)


def celery():
    """A worker runs a task that was sent over topics which nobody made, and stops."""
    host = BOOTSTRAP.split(",")[0]
    done = []
    app = Celery("walk", broker=f"confluentkafka://{host}", backend="cache+memory://")
    app.conf.worker_hijack_root_logger = False

    @app.task(name="add")
    def add(x, y):
        done.append(x + y)

    with start_worker(app, pool="solo", perform_ping_check=False, shutdown_timeout=30):
        add.delay(1, 2)
        deadline = time.monotonic() + 60
        while not done and time.monotonic() < deadline:
            time.sleep(0.1)
    equal(done, [3])


def quix():
    """An application reads a topic that it makes, changes the values and writes them to another."""
    app = Application(broker_address=BOOTSTRAP, consumer_group="quix", auto_offset_reset="earliest",
                      state_dir=tempfile.mkdtemp())
    source, target = app.topic("quix-in"), app.topic("quix-out")
    with app.get_producer() as producer:
        message = source.serialize(key="k", value={"n": 1})
        producer.produce(topic=source.name, key=message.key, value=message.value)
    seen = []

    def double(value):
        seen.append(value["n"])
        app.stop()
        return {"n": 2 * value["n"]}

    stream = app.dataframe(source).apply(double).to_topic(target)
    # Version 3 knows its streams.
    app.run(stream) if "dataframe" in inspect.signature(app.run).parameters else app.run()
    equal(seen, [1])
    with app.get_consumer() as consumer:
        consumer.subscribe([target.name])
        deadline = time.monotonic() + 30
        message = None
        while message is None and time.monotonic() < deadline:
            message = consumer.poll(1)
        expect(message is not None and message.value() == b'{"n":2}', f"{message and message.value()}")


walk.call("Celery.task", celery)
walk.call("Application.run", quix)
