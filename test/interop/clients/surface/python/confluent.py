"""Walks through confluent-kafka: every public method of AdminClient, Producer and Consumer, and the share consumer.

Arguments: bootstrap address, number of brokers.
"""

import time

import confluent_kafka
from confluent_kafka import (
    Consumer, ConsumerGroupTopicPartitions, IsolationLevel, KafkaException, OFFSET_BEGINNING, Producer, TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import (
    AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, AlterConfigOpType, ConfigEntry,
    ConfigResource, NewPartitions, NewTopic, OffsetSpec, ResourcePatternType, ResourceType, ScramCredentialInfo,
    ScramMechanism, TopicMetadata,
    UserScramCredentialUpsertion,
)
from walk import BOOTSTRAP, NODES, Walk, equal, expect, until

WAIT = 30
# The timestamp of the first record.
FIRST_MS = int(time.time() * 1000) - 60_000


def outcome_of(failure):
    return failure.args[0].name() if isinstance(failure, KafkaException) else None


walk = Walk(outcome_of)


def only(futures):
    """The result of the one future in a dict."""
    [future] = futures.values()
    return future.result(WAIT)


def has(owner, method):
    """Whether this version of the client has the method."""
    return hasattr(owner, method)


def topics_and_configs(admin):
    topic = "walk"
    call = walk.call
    create = lambda name, **options: only(admin.create_topics([NewTopic(name, 2, **options)]))
    call("AdminClient.create_topics", lambda: create(topic, replication_factor=1, config={"retention.ms": "604800001"}))
    call("AdminClient.create_topics", lambda: create(topic), "again")
    call("AdminClient.create_topics", lambda: create("a/b"), "invalid name")
    call("AdminClient.create_partitions", lambda: only(admin.create_partitions([NewPartitions(topic, 3)])))
    call("AdminClient.create_partitions", lambda: only(admin.create_partitions([NewPartitions(topic, 1)])), "fewer")

    def list_all():
        partitions = lambda: admin.list_topics(timeout=WAIT).topics.get(topic, TopicMetadata()).partitions
        until(lambda: len(partitions()) == 3, "no listing of all topics has the topic with 3 partitions")
        equal(len(admin.list_topics(timeout=WAIT).brokers), NODES)

    call("AdminClient.list_topics", list_all, "all")
    call("AdminClient.list_topics", lambda: equal(list(admin.list_topics(topic, timeout=WAIT).topics), [topic]), "one")

    def describe_topic(name):
        description = only(admin.describe_topics(TopicCollection([name]), include_authorized_operations=True))
        equal((description.name, len(description.partitions), description.is_internal), (topic, 3, False))

    call("AdminClient.describe_topics", lambda: describe_topic(topic))
    call("AdminClient.describe_topics", lambda: describe_topic("none-such"), "unknown topic")

    resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
    value = lambda: only(admin.describe_configs([resource]))["retention.ms"].value
    broker = lambda: only(admin.describe_configs([ConfigResource(ConfigResource.Type.BROKER, "1")]))
    call("AdminClient.describe_configs", lambda: equal(value(), "604800001"), "topic")
    call("AdminClient.describe_configs", lambda: equal(broker()["node.id"].value, "1"), "broker")

    def change(name, wanted, operation):
        entry = ConfigEntry(name, wanted, incremental_operation=operation)
        only(admin.incremental_alter_configs([ConfigResource(resource.restype, topic, incremental_configs=[entry])]))

    def incremental():
        change("retention.ms", "604800002", AlterConfigOpType.SET)
        change("cleanup.policy", "compact", AlterConfigOpType.APPEND)
        until(lambda: value() == "604800002", "retention.ms is not what was set")
        change("retention.ms", None, AlterConfigOpType.DELETE)
        until(lambda: value() == "604800000", "retention.ms does not go back to its default")
        change("cleanup.policy", "compact", AlterConfigOpType.SUBTRACT)

    call("AdminClient.incremental_alter_configs", incremental)
    call("AdminClient.incremental_alter_configs", lambda: change("retention.ms", "x", AlterConfigOpType.SET), "invalid")

    def replace():
        only(admin.alter_configs([ConfigResource(resource.restype, topic, set_config={"retention.ms": "604800003"})]))
        until(lambda: value() == "604800003", "retention.ms is not what was set")

    call("AdminClient.alter_configs", replace)

    def cluster():
        description = admin.describe_cluster(include_authorized_operations=True).result(WAIT)
        equal((len(description.nodes), len(description.cluster_id), description.controller is not None),
              (NODES, 22, True))

    call("AdminClient.describe_cluster", cluster)
    if has(AdminClient, "cluster_id"):
        call("AdminClient.cluster_id", lambda: equal(len(admin.cluster_id()), 22))
    if has(AdminClient, "elect_leaders"):
        from confluent_kafka import ElectionType
        elect = lambda name: admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition(name, 0)]).result(WAIT)
        call("AdminClient.elect_leaders", lambda: raise_first(elect(topic)))
        call("AdminClient.elect_leaders", lambda: raise_first(elect("none-such")), "unknown topic")
    call("AdminClient.poll", lambda: admin.poll(0))


def raise_first(errors):
    """Raises the first error in a dict of errors and None."""
    for error in errors.values():
        if error is not None:
            raise error if isinstance(error, Exception) else KafkaException(error)


def security(admin):
    call = walk.call
    what = (ResourceType.TOPIC, "walk", ResourcePatternType.LITERAL, "User:a", "*", AclOperation.READ,
            AclPermissionType.ALLOW)
    call("AdminClient.create_acls", lambda: only(admin.create_acls([AclBinding(*what)])))
    call("AdminClient.describe_acls", lambda: admin.describe_acls(AclBindingFilter(*what)).result(WAIT))
    call("AdminClient.delete_acls", lambda: only(admin.delete_acls([AclBindingFilter(*what)])))
    upsertion = UserScramCredentialUpsertion("a", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"secret")
    call("AdminClient.alter_user_scram_credentials", lambda: only(admin.alter_user_scram_credentials([upsertion])))
    call("AdminClient.describe_user_scram_credentials",
         lambda: admin.describe_user_scram_credentials().result(WAIT), "all")
    call("AdminClient.describe_user_scram_credentials",
         lambda: only(admin.describe_user_scram_credentials(["nobody"])), "unknown user")
    call("AdminClient.set_sasl_credentials", lambda: admin.set_sasl_credentials("a", "b"))


def produce():
    call = walk.call
    acked = []

    def delivered(error, message):
        if error is not None:
            raise KafkaException(error)
        acked.append((message.partition(), message.offset()))

    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})

    def send():
        for i in range(30):
            producer.produce("walk", f"v{i}", f"k{i}", partition=i % 3, headers=[("n", b"1")], timestamp=FIRST_MS + i,
                             on_delivery=delivered)

    call("Producer.produce", send)
    call("Producer.poll", lambda: producer.poll(0))
    call("Producer.flush", lambda: (equal(producer.flush(WAIT), 0), equal(len(acked), 30)))
    call("Producer.list_topics", lambda: expect("walk" in producer.list_topics(timeout=WAIT).topics, "the topic"))
    if has(Producer, "produce_batch"):
        def batch():
            equal(producer.produce_batch("batches", [{"value": b"a"}, {"value": b"b"}], on_delivery=delivered), 2)
            equal((producer.flush(WAIT), len(acked)), (0, 32))

        call("Producer.produce_batch", batch)
    if has(Producer, "cluster_id"):
        call("Producer.cluster_id", lambda: equal(len(producer.cluster_id(WAIT)), 22))
    call("Producer.purge", lambda: producer.purge())
    call("Producer.set_sasl_credentials", lambda: producer.set_sasl_credentials("a", "b"))
    if has(Producer, "close"):
        call("Producer.close", lambda: producer.close())

    # Topics on demand: the first record to a topic makes it.
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    call("Producer.produce", lambda: (producer.produce("on-demand", "v", on_delivery=delivered),
                                      equal(producer.flush(WAIT), 0)), "new topic")


def subscribed(config, topics, wanted):
    """A consumer that has read `wanted` records of its subscription, and the last of them."""
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "enable.auto.offset.store": False, **config})
    consumer.subscribe(topics)
    messages = []

    def read():
        message = consumer.poll(0.5)
        if message is not None:
            if message.error() is not None:
                raise KafkaException(message.error())
            messages.append(message)
        return len(messages) >= wanted

    until(read, f"fewer than {wanted} records", 40)
    return consumer, messages


def consume():
    call = walk.call
    by_pattern, _ = call("Consumer.subscribe", lambda: subscribed({"group.id": "pattern"}, ["^wal.*"], 30), "pattern") \
        or (None, None)
    if by_pattern is not None:
        by_pattern.close()
    consumer, messages = call("Consumer.subscribe", lambda: subscribed({"group.id": "walk"}, ["walk"], 30))
    call("Consumer.poll", lambda: expect(consumer.poll(0) is None, "a 31st record"))
    call("Consumer.assignment", lambda: equal(sorted(part.partition for part in consumer.assignment()), [0, 1, 2]))
    call("Consumer.memberid", lambda: expect(consumer.memberid(), "no member id"))
    call("Consumer.position", lambda: equal(
        [part.offset for part in consumer.position([TopicPartition("walk", 0)])], [10]))
    last = max((message for message in messages if message.partition() == 0), key=lambda message: message.offset())
    call("Consumer.commit", lambda: consumer.commit(message=last, asynchronous=False), "a message")
    call("Consumer.store_offsets", lambda: consumer.store_offsets(offsets=[TopicPartition("walk", 1, 7)]))
    call("Consumer.commit", lambda: expect(consumer.commit(asynchronous=False), "nothing committed"), "what was stored")
    call("Consumer.committed", lambda: equal(
        [part.offset for part in consumer.committed([TopicPartition("walk", 0), TopicPartition("walk", 1)], WAIT)],
        [10, 7]))
    call("Consumer.get_watermark_offsets",
         lambda: equal(consumer.get_watermark_offsets(TopicPartition("walk", 2), WAIT), (0, 10)))
    call("Consumer.offsets_for_times", lambda: equal(
        [part.offset for part in consumer.offsets_for_times([TopicPartition("walk", 0, FIRST_MS + 6)], WAIT)], [2]))
    call("Consumer.list_topics", lambda: expect("walk" in consumer.list_topics(timeout=WAIT).topics, "the topic"))
    if has(Consumer, "cluster_id"):
        call("Consumer.cluster_id", lambda: equal(len(consumer.cluster_id(WAIT)), 22))
    call("Consumer.consumer_group_metadata", lambda: expect(consumer.consumer_group_metadata(), "no metadata"))
    call("Consumer.pause", lambda: consumer.pause([TopicPartition("walk", 0)]))
    call("Consumer.resume", lambda: consumer.resume([TopicPartition("walk", 0)]))
    call("Consumer.seek", lambda: consumer.seek(TopicPartition("walk", 0, 9)))
    offsets = lambda: [found.offset() for found in consumer.consume(1, 1) if found.error() is None]
    call("Consumer.consume", lambda: until(lambda: offsets() == [9], "not the last record"))
    call("Consumer.set_sasl_credentials", lambda: consumer.set_sasl_credentials("a", "b"))
    return consumer


def assign():
    call = walk.call
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "assigned"})
    first, second = TopicPartition("walk", 0, OFFSET_BEGINNING), TopicPartition("walk", 1, OFFSET_BEGINNING)
    call("Consumer.assign", lambda: (consumer.assign([first]), equal(len(consumer.consume(10, WAIT)), 10)))
    call("Consumer.unassign", lambda: (consumer.unassign(), equal(consumer.assignment(), [])))
    call("Consumer.incremental_assign",
         lambda: (consumer.incremental_assign([second]), equal(len(consumer.consume(10, WAIT)), 10)))
    call("Consumer.incremental_unassign", lambda: consumer.incremental_unassign([second]))
    consumer.close()


def groups(admin, consumer):
    call = walk.call

    def listed(result):
        return {group.group_id for group in result.valid}

    call("AdminClient.list_consumer_groups",
         lambda: expect({"walk", "pattern"} <= listed(admin.list_consumer_groups().result(WAIT)), "groups"))
    call("AdminClient.list_groups", lambda: expect("walk" in [group.id for group in admin.list_groups(timeout=WAIT)],
                                                   "the group"))

    def describe():
        group = only(admin.describe_consumer_groups(["walk"], include_authorized_operations=True))
        equal((len(group.members), group.state.name), (1, "STABLE"))

    call("AdminClient.describe_consumer_groups", describe)

    def committed():
        result = only(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("walk")]))
        return {part.partition: part.offset for part in result.topic_partitions}

    call("AdminClient.list_consumer_group_offsets", lambda: equal((committed()[0], committed()[1]), (10, 7)))

    def alter():
        result = only(admin.alter_consumer_group_offsets(
            [ConsumerGroupTopicPartitions("walk", [TopicPartition("walk", 0, 3)])]))
        for part in result.topic_partitions:
            if part.error is not None:
                raise KafkaException(part.error)
        equal(committed()[0], 3)

    delete = lambda: only(admin.delete_consumer_groups(["walk"]))
    call("AdminClient.alter_consumer_group_offsets", alter, "with a member")
    call("AdminClient.delete_consumer_groups", delete, "with a member")
    call("Consumer.unsubscribe", lambda: consumer.unsubscribe())
    call("Consumer.close", lambda: consumer.close())
    call("AdminClient.alter_consumer_group_offsets", alter)
    call("AdminClient.delete_consumer_groups", delete)
    call("AdminClient.delete_consumer_groups", delete, "again")


def transactions():
    call = walk.call
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": "walk"})
    call("Producer.init_transactions", lambda: producer.init_transactions(WAIT))
    consumer, _ = subscribed({"group.id": "transactions"}, ["walk"], 30)

    def begin(value):
        producer.begin_transaction()
        producer.produce("transactions", value)

    call("Producer.begin_transaction", lambda: begin("aborted"))
    call("Producer.abort_transaction", lambda: producer.abort_transaction(WAIT))
    call("Producer.begin_transaction", lambda: begin("committed"), "second")
    call("Producer.send_offsets_to_transaction", lambda: producer.send_offsets_to_transaction(
        consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), WAIT))
    call("Producer.commit_transaction", lambda: producer.commit_transaction(WAIT))

    def read_committed():
        reader, messages = subscribed({"group.id": "read-committed"}, ["transactions"], 1)
        reader.close()
        equal([message.value() for message in messages], [b"committed"])

    call("Consumer.poll", read_committed, "committed records only")
    call("Consumer.committed", lambda: equal(
        sorted(part.offset for part in consumer.committed(consumer.assignment(), WAIT)), [10, 10, 10]),
         "in a transaction")
    consumer.close()


def deletions(admin):
    call = walk.call
    newest = lambda spec: only(admin.list_offsets({TopicPartition("walk", 0): spec},
                                                  isolation_level=IsolationLevel.READ_COMMITTED)).offset
    call("AdminClient.list_offsets", lambda: equal(
        [newest(OffsetSpec.earliest()), newest(OffsetSpec.latest()), newest(OffsetSpec.max_timestamp()),
         newest(OffsetSpec.for_timestamp(FIRST_MS + 6))], [0, 10, 9, 2]))
    if has(AdminClient, "delete_records"):
        delete = lambda offset: only(admin.delete_records([TopicPartition("walk", 0, offset)]))
        call("AdminClient.delete_records", lambda: equal(delete(4).low_watermark, 4))
        call("AdminClient.delete_records", lambda: delete(99), "beyond the end")
    call("AdminClient.delete_topics", lambda: only(admin.delete_topics(["walk"])))
    call("AdminClient.delete_topics", lambda: only(admin.delete_topics(["none-such"])), "unknown topic")


def newer_groups(admin):
    """The groups of KIP-848 and share groups, as far as this version of the client has them."""
    call = walk.call
    if has(Consumer, "cluster_id"):
        def join():
            subscribed({"group.id": "next-generation", "group.protocol": "consumer"}, ["on-demand"], 1)[0].close()

        call("Consumer.subscribe", join, "group.protocol=consumer")
    if has(confluent_kafka, "ShareConsumer"):
        def share():
            from_start = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
            group = ConfigResource(ConfigResource.Type.GROUP, "share", incremental_configs=[from_start])
            only(admin.incremental_alter_configs([group]))
            consumer = confluent_kafka.ShareConsumer({"bootstrap.servers": BOOTSTRAP, "group.id": "share"})
            consumer.subscribe(["on-demand"])
            messages = until(lambda: list(consumer.poll(1)), "no record")
            if messages[0].error() is not None:
                raise KafkaException(messages[0].error())
            consumer.close()

        call("ShareConsumer.poll", share)


admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
topics_and_configs(admin)
security(admin)
produce()
member = consume()
assign()
groups(admin, member)
transactions()
deletions(admin)
newer_groups(admin)
walk.finish(AdminClient, Producer, Consumer)
