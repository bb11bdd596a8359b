"""Walks through aiokafka: every public method of AIOKafkaAdminClient, AIOKafkaProducer and AIOKafkaConsumer.

Arguments: bootstrap address, number of brokers.
"""

import asyncio
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import for_code
from walk import BOOTSTRAP, NODES, Walk, equal, expect

TOPIC = "aiokafka"
GROUP = "aiokafka"
FIRST_MS = int(time.time() * 1000) - 60_000
PARTITIONS = [TopicPartition(TOPIC, partition) for partition in range(3)]
FIRST = PARTITIONS[0]

walk = Walk(lambda failure: None)
call = walk.acall


async def good(response):
    """Raises the error in an answer: its items end with an error code, or with a code and a message."""
    answer = await response
    for item in getattr(answer, "topic_errors", None) or getattr(answer, "topic_error_codes", None) or []:
        code = next(value for value in item[1:] if isinstance(value, int))
        if code != 0:
            raise for_code(code)
    return answer


async def until(condition, message, seconds=80):
    deadline = time.monotonic() + seconds
    while not await condition():
        expect(time.monotonic() < deadline, f"{message} within {seconds} s")
        await asyncio.sleep(0.05)


async def topics(admin):
    await call("AIOKafkaAdminClient.start", admin.start)
    create = lambda: good(admin.create_topics([NewTopic(TOPIC, 2, 1)]))
    await call("AIOKafkaAdminClient.create_topics", create)
    await call("AIOKafkaAdminClient.create_topics", create, "again")
    await call("AIOKafkaAdminClient.create_partitions", lambda: admin.create_partitions({TOPIC: NewPartitions(3)}))

    async def listed():
        expect(TOPIC in await admin.list_topics(), "the topic")

    async def described():
        [topic] = await admin.describe_topics([TOPIC])
        return len(topic["partitions"]) == 3

    async def cluster():
        equal(len((await admin.describe_cluster())["brokers"]), NODES)

    resource = lambda configs=None: ConfigResource(ConfigResourceType.TOPIC, TOPIC, configs)

    async def configured():
        return "604800001" in str(await admin.describe_configs([resource()]))

    await call("AIOKafkaAdminClient.list_topics", listed)
    await call("AIOKafkaAdminClient.describe_topics", lambda: until(described, "not 3 partitions"))
    await call("AIOKafkaAdminClient.describe_cluster", cluster)
    await call("AIOKafkaAdminClient.alter_configs", lambda: admin.alter_configs([resource({"retention.ms": "604800001"})]))
    await call("AIOKafkaAdminClient.describe_configs", lambda: until(configured, "not what was set"))


async def produce():
    producer = AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, enable_idempotence=True)
    await call("AIOKafkaProducer.start", producer.start)

    async def send():
        sent = [await producer.send(TOPIC, b"v", partition=n % 3, timestamp_ms=FIRST_MS + n) for n in range(27)]
        equal((await sent[-1]).offset, 8)

    async def batch():
        builder = producer.create_batch()
        builder.append(key=None, value=b"v", timestamp=FIRST_MS + 27)
        equal((await (await producer.send_batch(builder, TOPIC, partition=0))).offset, 9)

    async def partitions():
        equal(await producer.partitions_for(TOPIC), {0, 1, 2})

    await call("AIOKafkaProducer.send", send)
    await call("AIOKafkaProducer.create_batch", batch)
    await call("AIOKafkaProducer.send_batch", lambda: producer.send_and_wait(TOPIC, b"v", partition=1))
    await call("AIOKafkaProducer.send_and_wait", lambda: producer.send_and_wait(TOPIC, b"v", partition=2))
    await call("AIOKafkaProducer.send_and_wait", lambda: producer.send_and_wait("aiokafka-new", b"v"), "new topic")
    await call("AIOKafkaProducer.flush", producer.flush)
    await call("AIOKafkaProducer.partitions_for", partitions)
    await call("AIOKafkaProducer.stop", producer.stop)


async def read(consumer, count):
    found = 0
    deadline = time.monotonic() + 40
    while found < count:
        expect(time.monotonic() < deadline, f"{found} of {count} records")
        found += sum(map(len, (await consumer.getmany(timeout_ms=500)).values()))
    equal(found, count)


async def equals(awaitable, wanted):
    equal(await awaitable, wanted)


async def at_once(action):
    """For the methods that are no coroutines."""
    return action()


async def consume(admin):
    consumer = AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, group_id=GROUP, auto_offset_reset="earliest",
                                enable_auto_commit=False)
    plain = lambda name, action: call(f"AIOKafkaConsumer.{name}", lambda: at_once(action))
    same = lambda name, awaitable, wanted: call(f"AIOKafkaConsumer.{name}", lambda: equals(awaitable(), wanted))
    await call("AIOKafkaConsumer.start", consumer.start)
    await plain("subscribe", lambda: consumer.subscribe(pattern="^aiokafka$"))
    await call("AIOKafkaConsumer.getmany", lambda: read(consumer, 30))
    await plain("subscription", lambda: equal(consumer.subscription(), {TOPIC}))
    await plain("assignment", lambda: equal(consumer.assignment(), set(PARTITIONS)))
    await plain("highwater", lambda: equal(consumer.highwater(FIRST), 10))
    await plain("last_stable_offset", lambda: equal(consumer.last_stable_offset(FIRST), 10))
    await plain("last_poll_timestamp", lambda: expect(consumer.last_poll_timestamp(FIRST), "no timestamp"))
    await plain("partitions_for_topic", lambda: equal(consumer.partitions_for_topic(TOPIC), {0, 1, 2}))
    await same("position", lambda: consumer.position(FIRST), 10)
    await same("beginning_offsets", lambda: consumer.beginning_offsets([FIRST]), {FIRST: 0})
    await same("end_offsets", lambda: consumer.end_offsets([FIRST]), {FIRST: 10})
    await call("AIOKafkaConsumer.commit", consumer.commit)
    await same("committed", lambda: consumer.committed(FIRST), 10)

    async def at_time():
        equal((await consumer.offsets_for_times({FIRST: FIRST_MS + 6}))[FIRST].offset, 2)

    async def all_topics():
        expect(TOPIC in await consumer.topics(), "the topic")

    async def one():
        consumer.seek(FIRST, 9)
        equal((await consumer.getone()).offset, 9)

    await call("AIOKafkaConsumer.offsets_for_times", at_time)
    await call("AIOKafkaConsumer.topics", all_topics)
    await plain("pause", lambda: consumer.pause(FIRST))
    await plain("paused", lambda: equal(consumer.paused(), {FIRST}))
    await plain("resume", lambda: consumer.resume(FIRST))
    await plain("seek", lambda: consumer.seek(FIRST, 9))
    await call("AIOKafkaConsumer.getone", one)
    await call("AIOKafkaConsumer.seek_to_beginning", lambda: consumer.seek_to_beginning(FIRST))
    await call("AIOKafkaConsumer.seek_to_end", lambda: consumer.seek_to_end(FIRST))
    await call("AIOKafkaConsumer.seek_to_committed", lambda: consumer.seek_to_committed(FIRST))
    await groups(admin)
    await plain("unsubscribe", consumer.unsubscribe)
    await call("AIOKafkaConsumer.stop", consumer.stop)
    consumer = AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    await consumer.start()
    await plain("assign", lambda: consumer.assign([FIRST]))
    await read(consumer, 10)
    await consumer.stop()


async def groups(admin):
    async def listed():
        expect(GROUP in str(await admin.list_consumer_groups()), "the group")

    async def described():
        expect("Stable" in str(await admin.describe_consumer_groups([GROUP])), "the state")

    async def offsets():
        equal((await admin.list_consumer_group_offsets(GROUP))[FIRST].offset, 10)

    await call("AIOKafkaAdminClient.find_coordinator", lambda: admin.find_coordinator(GROUP))
    await call("AIOKafkaAdminClient.list_consumer_groups", listed)
    await call("AIOKafkaAdminClient.describe_consumer_groups", described)
    await call("AIOKafkaAdminClient.list_consumer_group_offsets", offsets)


async def transactions():
    producer = AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id="aiokafka")
    await call("AIOKafkaProducer.start", producer.start, "transactional")
    await call("AIOKafkaProducer.begin_transaction", producer.begin_transaction)
    await producer.send_and_wait("aiokafka-transactions", b"aborted")
    await call("AIOKafkaProducer.abort_transaction", producer.abort_transaction)
    await producer.begin_transaction()
    await producer.send_and_wait("aiokafka-transactions", b"committed")
    await call("AIOKafkaProducer.send_offsets_to_transaction",
               lambda: producer.send_offsets_to_transaction({FIRST: 5}, "aiokafka-transactions"))
    await call("AIOKafkaProducer.commit_transaction", producer.commit_transaction)

    async def in_context():
        async with producer.transaction():
            await producer.send_and_wait("aiokafka-transactions", b"second")

    await call("AIOKafkaProducer.transaction", in_context)
    await producer.stop()
    consumer = AIOKafkaConsumer("aiokafka-transactions", bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest",
                                isolation_level="read_committed")
    await consumer.start()

    async def committed():
        equal([(await consumer.getone()).value, (await consumer.getone()).value], [b"committed", b"second"])

    await call("AIOKafkaConsumer.getone", lambda: asyncio.wait_for(committed(), 30), "committed records only")
    await consumer.stop()


async def main():
    admin = AIOKafkaAdminClient(bootstrap_servers=BOOTSTRAP)
    await topics(admin)
    await produce()
    await consume(admin)
    await transactions()
    if hasattr(admin, "delete_records"):
        from aiokafka.admin import RecordsToDelete
        await call("AIOKafkaAdminClient.delete_records",
                   lambda: equals(admin.delete_records({FIRST: RecordsToDelete(before_offset=4)}), {FIRST: 4}))
    await call("AIOKafkaAdminClient.delete_topics", lambda: good(admin.delete_topics([TOPIC])))
    await call("AIOKafkaAdminClient.delete_topics", lambda: good(admin.delete_topics(["none-such"])), "unknown topic")
    await call("AIOKafkaAdminClient.close", admin.close)


asyncio.run(main())
walk.finish(AIOKafkaAdminClient, AIOKafkaProducer, AIOKafkaConsumer)
