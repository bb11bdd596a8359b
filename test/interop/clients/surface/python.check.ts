import { join } from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { fetchPythonClients } from '../../../support/clients/client-tools.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { type ShippedBrokers, startShipped } from './shipped-broker.ts';
import { type Call, expectOutcomes, runWalk } from './walk.ts';

const CONFLUENT_FAILURES = {
  'AdminClient.create_topics (again)': 'TOPIC_ALREADY_EXISTS',
  'AdminClient.create_topics (invalid name)': 'TOPIC_EXCEPTION',
  'AdminClient.create_partitions (fewer)': 'INVALID_PARTITIONS',
  'AdminClient.describe_topics (unknown topic)': 'UNKNOWN_TOPIC_OR_PART',
  'AdminClient.incremental_alter_configs (invalid)': 'INVALID_CONFIG',
  'AdminClient.create_acls': 'SECURITY_DISABLED',
  'AdminClient.delete_acls': 'SECURITY_DISABLED',
  'AdminClient.describe_user_scram_credentials (unknown user)': 'RESOURCE_NOT_FOUND',
  'AdminClient.alter_consumer_group_offsets (with a member)': 'UNKNOWN_MEMBER_ID',
  'AdminClient.delete_consumer_groups (with a member)': 'NON_EMPTY_GROUP',
  'AdminClient.delete_consumer_groups (again)': 'GROUP_ID_NOT_FOUND',
  'AdminClient.delete_topics (unknown topic)': 'UNKNOWN_TOPIC_OR_PART',
};
/** Methods that versions of 2023 lack. */
const NEWER_CONFLUENT_FAILURES = {
  'AdminClient.elect_leaders': 'ELECTION_NOT_NEEDED',
  'AdminClient.elect_leaders (unknown topic)': 'UNKNOWN_TOPIC_OR_PART',
  'AdminClient.delete_records (beyond the end)': 'OFFSET_OUT_OF_RANGE',
};

const KAFKA_PYTHON_FAILURES = {
  'KafkaAdminClient.create_topics (again)': 'TopicAlreadyExistsError',
  'KafkaAdminClient.create_acls': 'SecurityDisabledError',
  'KafkaAdminClient.describe_acls': 'SecurityDisabledError',
  'KafkaAdminClient.delete_acls': 'SecurityDisabledError',
};
/** Methods that version 3 added. */
const NEWER_KAFKA_PYTHON_FAILURES = {
  'KafkaAdminClient.remove_group_members (unknown member)': 'UnknownMemberIdError',
  'KafkaAdminClient.update_features (to an older level)': 'InvalidUpdateVersionError',
  'KafkaAdminClient.abort_transaction (ended)': 'TransactionCoordinatorFencedError',
  // The client does not know an API that Kafka 4.4 brought.
  'KafkaAdminClient.api_versions': 'ValueError: 93 is not a valid ApiKey',
};

describe.each(['newest', 'older'] as const)(
  'with the %s Python clients on the shipped configuration',
  age => {
    const newest = age === 'newest';
    let brokers: ShippedBrokers;
    let python: string;

    beforeAll(async () => {
      python = await fetchPythonClients(age);
      brokers = await startShipped('server.properties');
    });

    afterAll(async () => {
      await brokers?.dispose();
    });

    const walk = (program: string): Promise<Call[]> =>
      runWalk(python, [
        join(projectRoot, 'test/interop/clients/surface/python', program),
        brokers.bootstrap,
        `${brokers.count}`,
      ]);

    // Each program has topics and groups of its own, and waits most of the time.
    test.concurrent('every public method of confluent-kafka works', async () => {
      expectOutcomes(await walk('confluent.py'), {
        ...CONFLUENT_FAILURES,
        ...(newest ? NEWER_CONFLUENT_FAILURES : {}),
      });
    });

    test.concurrent('every public method of kafka-python works', async () => {
      expectOutcomes(await walk('kafka_python.py'), {
        ...KAFKA_PYTHON_FAILURES,
        ...(newest ? NEWER_KAFKA_PYTHON_FAILURES : {}),
      });
    });

    test.concurrent('every public method of aiokafka works', async () => {
      expectOutcomes(await walk('aio.py'), {
        'AIOKafkaAdminClient.create_topics (again)': 'TopicAlreadyExistsError',
        'AIOKafkaAdminClient.delete_topics (unknown topic)': 'UnknownTopicOrPartitionError',
      });
    });

    test.concurrent('Celery runs a task, and Quix Streams transforms a topic', async () => {
      expectOutcomes(await walk('frameworks.py'), {});
    });
  },
);
