"""Walks through kafka-python: every public method of KafkaAdminClient, KafkaProducer and KafkaConsumer.

Arguments: bootstrap address, number of brokers.
"""

import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition, __version__
from kafka.admin import (
    ACL, ACLFilter, ACLOperation, ACLPermissionType, ConfigResource, ConfigResourceType, NewPartitions, NewTopic,
    ResourcePattern, ResourceType,
)
from kafka.structs import OffsetAndMetadata
from walk import BOOTSTRAP, NODES, Walk, equal, expect, until

TOPIC = "kafka-python"
GROUP = "kafka-python"
FIRST_MS = int(time.time() * 1000) - 60_000
PARTITIONS = [TopicPartition(TOPIC, partition) for partition in range(3)]
NEWEST = int(__version__.split(".")[0]) >= 3

walk = Walk(lambda failure: None)


def good(result):
    """Raises the first error of an answer that holds errors instead of raising them."""
    for error in result.values() if isinstance(result, dict) else []:
        error = error.get("error") if isinstance(error, dict) else error
        if isinstance(error, type) and error.errno != 0:
            raise error()
    return result


def topics(admin):
    call = walk.call
    create = lambda: admin.create_topics([NewTopic(TOPIC, 2, 1)])
    call("KafkaAdminClient.create_topics", create)
    call("KafkaAdminClient.create_topics", create, "again")
    call("KafkaAdminClient.create_partitions", lambda: admin.create_partitions({TOPIC: NewPartitions(3)}))
    call("KafkaAdminClient.list_topics", lambda: expect(TOPIC in admin.list_topics(), "the topic"))

    def describe():
        [topic] = admin.describe_topics([TOPIC])
        return len(topic["partitions"]) == 3

    call("KafkaAdminClient.describe_topics", lambda: until(describe, "not 3 partitions"))
    call("KafkaAdminClient.describe_topics", lambda: expect(len(admin.describe_topics()) > 0, "no topics"), "all")
    call("KafkaAdminClient.describe_cluster", lambda: equal(len(admin.describe_cluster()["brokers"]), NODES))
    resource = lambda configs=None: ConfigResource(ConfigResourceType.TOPIC, TOPIC, configs)
    call("KafkaAdminClient.alter_configs", lambda: admin.alter_configs([resource({"retention.ms": "604800001"})]))
    call("KafkaAdminClient.describe_configs", lambda: until(
        lambda: "604800001" in str(admin.describe_configs([resource()])), "not what was set"))


def acls(admin):
    call = walk.call
    what = {"principal": "User:a", "host": "*", "operation": ACLOperation.READ,
            "permission_type": ACLPermissionType.ALLOW, "resource_pattern": ResourcePattern(ResourceType.TOPIC, TOPIC)}
    call("KafkaAdminClient.create_acls", lambda: failed_acl(admin.create_acls([ACL(**what)])["failed"]))
    call("KafkaAdminClient.describe_acls", lambda: failed_acl([admin.describe_acls(ACLFilter(**what))]))
    call("KafkaAdminClient.delete_acls", lambda: failed_acl(admin.delete_acls([ACLFilter(**what)])))


def failed_acl(results):
    """Raises the first error in a list of errors, or of tuples that end with an error."""
    for result in results:
        error = result[-1] if isinstance(result, tuple) else result
        if isinstance(error, Exception) or error.errno != 0:
            raise error if isinstance(error, Exception) else error()


def produce():
    call = walk.call
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP)

    def send():
        sent = [producer.send(TOPIC, b"v", key=b"k", partition=n % 3, timestamp_ms=FIRST_MS + n) for n in range(30)]
        equal(sorted(future.get(30).offset for future in sent)[-1], 9)

    call("KafkaProducer.bootstrap_connected", producer.bootstrap_connected)
    call("KafkaProducer.send", send)
    call("KafkaProducer.send", lambda: producer.send("kafka-python-new", b"v").get(30), "new topic")
    call("KafkaProducer.flush", lambda: producer.flush(30))
    call("KafkaProducer.partitions_for", lambda: equal(producer.partitions_for(TOPIC), {0, 1, 2}))
    call("KafkaProducer.metrics", lambda: expect(producer.metrics(), "no metrics"))
    if NEWEST:
        call("KafkaProducer.max_usable_produce_magic", lambda: equal(producer.max_usable_produce_magic((4, 0)), 2))
    call("KafkaProducer.close", lambda: producer.close())


def read(consumer, count):
    records = []

    def poll():
        for some in consumer.poll(500).values():
            records.extend(some)
        return len(records) >= count

    until(poll, f"fewer than {count} records", 40)
    equal(len(records), count)


def consume(admin):
    call = walk.call
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP, group_id=GROUP, auto_offset_reset="earliest",
                             enable_auto_commit=False)
    first = PARTITIONS[0]
    call("KafkaConsumer.bootstrap_connected", consumer.bootstrap_connected)
    call("KafkaConsumer.topics", lambda: expect(TOPIC in consumer.topics(), "the topic"))
    call("KafkaConsumer.subscribe", lambda: consumer.subscribe(pattern="^kafka-python$"))
    call("KafkaConsumer.poll", lambda: read(consumer, 30))
    call("KafkaConsumer.subscription", lambda: equal(consumer.subscription(), {TOPIC}))
    call("KafkaConsumer.assignment", lambda: equal(consumer.assignment(), set(PARTITIONS)))
    call("KafkaConsumer.position", lambda: equal(consumer.position(first), 10))
    call("KafkaConsumer.highwater", lambda: equal(consumer.highwater(first), 10))
    call("KafkaConsumer.partitions_for_topic", lambda: equal(consumer.partitions_for_topic(TOPIC), {0, 1, 2}))
    call("KafkaConsumer.beginning_offsets", lambda: equal(consumer.beginning_offsets([first]), {first: 0}))
    call("KafkaConsumer.end_offsets", lambda: equal(consumer.end_offsets([first]), {first: 10}))
    call("KafkaConsumer.offsets_for_times", lambda: equal(
        consumer.offsets_for_times({first: FIRST_MS + 6})[first].offset, 2))
    call("KafkaConsumer.commit", lambda: consumer.commit())

    def commit_async():
        done = []
        consumer.commit_async(callback=lambda _offsets, answer: done.append(answer))
        until(lambda: consumer.poll(10) or done, "no answer")
        if isinstance(done[0], Exception):
            raise done[0]

    call("KafkaConsumer.commit_async", commit_async)
    call("KafkaConsumer.committed", lambda: equal(consumer.committed(first), 10))
    call("KafkaConsumer.pause", lambda: consumer.pause(first))
    call("KafkaConsumer.paused", lambda: equal(consumer.paused(), {first}))
    call("KafkaConsumer.resume", lambda: consumer.resume(first))
    call("KafkaConsumer.seek", lambda: (consumer.seek(first, 9), read(consumer, 1)))
    call("KafkaConsumer.seek_to_beginning", lambda: (consumer.seek_to_beginning(first), read(consumer, 10)))
    call("KafkaConsumer.seek_to_end", lambda: (consumer.seek_to_end(first), equal(consumer.position(first), 10)))
    call("KafkaConsumer.metrics", lambda: expect(consumer.metrics(), "no metrics"))
    if NEWEST:
        call("KafkaConsumer.bootstrap", lambda: consumer.bootstrap(timeout_ms=10_000))
        call("KafkaConsumer.group_metadata", lambda: equal(consumer.group_metadata().group_id, GROUP))
        newer_group_methods(admin)
    else:
        # Both are behind the iterator of a consumer.
        call("KafkaConsumer.next_v1", lambda: None)
        call("KafkaConsumer.next_v2", lambda: (consumer.seek(first, 9), equal(consumer.next_v2().offset, 9)))
        groups_of_version_2(admin)
    call("KafkaConsumer.unsubscribe", lambda: consumer.unsubscribe())
    call("KafkaConsumer.close", lambda: consumer.close())
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    call("KafkaConsumer.assign", lambda: (consumer.assign([first]), read(consumer, 10)))
    consumer.close()


def groups_of_version_2(admin):
    call = walk.call
    call("KafkaAdminClient.list_consumer_groups",
         lambda: expect((GROUP, "consumer") in admin.list_consumer_groups(), "the group"))
    call("KafkaAdminClient.describe_consumer_groups", lambda: equal(
        [(group.state, len(group.members)) for group in admin.describe_consumer_groups([GROUP])], [("Stable", 1)]))
    call("KafkaAdminClient.list_consumer_group_offsets",
         lambda: equal(admin.list_consumer_group_offsets(GROUP)[PARTITIONS[0]].offset, 10))


def newer_group_methods(admin):
    call = walk.call
    call("KafkaAdminClient.list_groups", lambda: expect(GROUP in str(admin.list_groups()), "the group"))
    call("KafkaAdminClient.describe_groups", lambda: expect("Stable" in str(admin.describe_groups([GROUP])), "state"))
    call("KafkaAdminClient.list_group_offsets",
         lambda: equal(admin.list_group_offsets({GROUP: None})[GROUP][PARTITIONS[0]].offset, 10))


def admin_of_version_3(admin):
    """The methods that kafka-python 3 added."""
    from kafka.admin import MemberToRemove, OffsetSpec, ScramMechanism, UserScramCredentialUpsertion
    from kafka.admin import AbortTransactionSpec
    from kafka.structs import TopicPartitionReplica
    call = walk.call
    first = PARTITIONS[0]
    offset = {first: OffsetAndMetadata(3, "", -1)}
    call("KafkaAdminClient.alter_group_offsets", lambda: good(admin.alter_group_offsets(GROUP, offset)))
    call("KafkaAdminClient.reset_group_offsets",
         lambda: good(admin.reset_group_offsets(GROUP, {first: OffsetSpec.EARLIEST})))
    call("KafkaAdminClient.delete_group_offsets", lambda: good(admin.delete_group_offsets(GROUP, [first])))
    call("KafkaAdminClient.remove_group_members",
         lambda: good(admin.remove_group_members(GROUP, [MemberToRemove(member_id="nobody")])), "unknown member")
    call("KafkaAdminClient.delete_groups", lambda: good(admin.delete_groups([GROUP])))
    call("KafkaAdminClient.list_partition_offsets",
         lambda: equal(admin.list_partition_offsets({first: OffsetSpec.LATEST})[first].offset, 10))
    call("KafkaAdminClient.describe_topic_partitions",
         lambda: equal(len(admin.describe_topic_partitions([TOPIC])["topics"][0]["partitions"]), 3))
    call("KafkaAdminClient.wait_for_topics", lambda: admin.wait_for_topics([TOPIC]))
    call("KafkaAdminClient.reset_configs", lambda: admin.reset_configs(
        [ConfigResource(ConfigResourceType.TOPIC, TOPIC, ["retention.ms"])]))
    call("KafkaAdminClient.list_config_resources",
         lambda: expect(TOPIC in admin.list_config_resources()["topic"], "the topic"))
    call("KafkaAdminClient.elect_leaders", lambda: admin.elect_leaders(0, {TOPIC: [0]}))
    call("KafkaAdminClient.alter_partition_reassignments",
         lambda: good(admin.alter_partition_reassignments({first: [1]})))
    call("KafkaAdminClient.list_partition_reassignments", lambda: admin.list_partition_reassignments())
    logs = lambda: admin.describe_log_dirs()[0]["log_dirs"][0]["log_dir"]
    call("KafkaAdminClient.describe_log_dirs", logs)
    call("KafkaAdminClient.alter_replica_log_dirs",
         lambda: good(admin.alter_replica_log_dirs({TopicPartitionReplica(TOPIC, 0, 1): logs()})))
    call("KafkaAdminClient.api_versions", lambda: expect(admin.api_versions(), "no versions"))
    call("KafkaAdminClient.get_broker_version_data", lambda: admin.get_broker_version_data(1))
    call("KafkaAdminClient.describe_features", lambda: expect("metadata.version" in str(admin.describe_features()),
                                                              "metadata.version"))
    call("KafkaAdminClient.update_features",
         lambda: admin.update_features({"metadata.version": 7}, validate_only=True), "to an older level")
    call("KafkaAdminClient.describe_metadata_quorum", lambda: expect(admin.describe_metadata_quorum(), "no quorum"))
    call("KafkaAdminClient.describe_user_scram_credentials", lambda: admin.describe_user_scram_credentials())

    def scram():
        upsertion = UserScramCredentialUpsertion("a", ScramMechanism.SCRAM_SHA_256, "secret")
        [message] = admin.alter_user_scram_credentials([upsertion]).values()
        expect(message is None, message)

    call("KafkaAdminClient.alter_user_scram_credentials", scram)
    transactions(admin, AbortTransactionSpec)


def transactions(admin, AbortTransactionSpec):
    call = walk.call
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id="kafka-python")
    consumer = KafkaConsumer(TOPIC, bootstrap_servers=BOOTSTRAP, group_id="kafka-python-transactions",
                             auto_offset_reset="earliest", enable_auto_commit=False)
    read(consumer, 30)
    call("KafkaProducer.init_transactions", lambda: producer.init_transactions())
    call("KafkaProducer.begin_transaction", lambda: producer.begin_transaction())
    producer.send(TOPIC, b"aborted", partition=0).get(30)
    first = PARTITIONS[0]
    call("KafkaAdminClient.list_transactions",
         lambda: expect("kafka-python" in str(admin.list_transactions()), "the transaction"))
    call("KafkaAdminClient.describe_transactions",
         lambda: expect("ONGOING" in str(admin.describe_transactions(["kafka-python"])).upper(), "state"))
    ours = admin.describe_transactions(["kafka-python"])["kafka-python"]
    producers = call("KafkaAdminClient.describe_producers", lambda: admin.describe_producers([first])[first])
    call("KafkaAdminClient.find_hanging_transactions", lambda: equal(list(admin.find_hanging_transactions()), []))
    [found] = [state for state in producers.active_producers if state.producer_id == ours.producer_id]
    abort = lambda: admin.abort_transaction(AbortTransactionSpec(first, found.producer_id, found.producer_epoch))
    call("KafkaAdminClient.abort_transaction", abort)
    call("KafkaProducer.abort_transaction", lambda: producer.abort_transaction())
    ended = lambda: "CompleteAbort" in str(admin.describe_transactions(["kafka-python"]))
    call("KafkaAdminClient.describe_transactions", lambda: until(ended, "not aborted"), "ended")
    call("KafkaAdminClient.abort_transaction", abort, "ended")
    producer.begin_transaction()
    call("KafkaProducer.send_offsets_to_transaction", lambda: producer.send_offsets_to_transaction(
        {first: OffsetAndMetadata(5, "", -1)}, consumer.group_metadata()))
    call("KafkaProducer.commit_transaction", lambda: producer.commit_transaction())
    call("KafkaConsumer.committed", lambda: until(lambda: consumer.committed(first) == 5, "not committed"),
         "in a transaction")
    consumer.close()
    producer.close()


admin = KafkaAdminClient(bootstrap_servers=BOOTSTRAP)
topics(admin)
acls(admin)
produce()
consume(admin)
if NEWEST:
    admin_of_version_3(admin)
    walk.call("KafkaAdminClient.delete_records", lambda: admin.delete_records({PARTITIONS[0]: 4}))
else:
    walk.call("KafkaAdminClient.delete_consumer_groups", lambda: failed_acl(admin.delete_consumer_groups([GROUP])))
walk.call("KafkaAdminClient.delete_topics", lambda: admin.delete_topics([TOPIC]))
walk.call("KafkaAdminClient.close", lambda: admin.close())
walk.finish(KafkaAdminClient, KafkaProducer, KafkaConsumer)
