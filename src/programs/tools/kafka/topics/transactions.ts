import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import {
  abortInPartition,
  describeProducers,
  describeTransaction,
  findHanging,
  listTransactions,
  type ProducerState,
  terminateTransaction,
} from '../../../../common/client/admin/transactions.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type CommandTool, kafkaCommand } from '../common/command-tool.ts';
import { connectionOf } from '../common/common-options.ts';
import { tabbedTable } from '../common/java-text.ts';
import { reasonOf } from '../common/kafka-tool.ts';
import type { ParsedOptions } from '../common/option-parser.ts';

const SHARED = {
  'bootstrap-server': { argument: 'host:port,...', isRequired: true, describe: 'Brokers to connect to.' },
  'command-config': { argument: 'file', describe: 'A properties file for the client.' },
} as const;
const TOPIC = { argument: 'name', describe: 'The topic.' } as const;
const PARTITION = { argument: 'number', describe: 'The partition.' } as const;
const ONE_PARTITION = {
  topic: { ...TOPIC, isRequired: true },
  partition: { ...PARTITION, isRequired: true },
} as const;
const BROKER = { argument: 'id', describe: 'The replica to ask, in place of the leader.' } as const;

type Shared = ParsedOptions<keyof typeof SHARED>;

/** Runs a request. If the cluster refuses it, prints `failure` and the reason, and the exit code is 1. */
async function asking<T>(
  context: ToolContext,
  options: Shared,
  failure: string,
  run: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  try {
    return await withClient(context, connectionOf(options), run);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    throw new ToolError(`${failure}: ${reason(error)}. Enable debug logging for additional detail.`);
  }
}

/** Describes an error in words, because its code alone tells the user little. */
function reason(error: KafkaError): string {
  return error.code === Errors.TRANSACTIONAL_ID_NOT_FOUND ? 'the ID could not be found' : reasonOf(error);
}

function printTable(
  context: ToolContext,
  head: readonly string[],
  rows: readonly (readonly unknown[])[],
): number {
  for (const line of tabbedTable(head, rows)) context.print(line);
  return 0;
}

const list = kafkaCommand({
  about: 'List transactional ids and the states of their transactions',
  shared: SHARED,
  options: {
    'duration-filter': { argument: 'ms', describe: 'Only transactions that have been open for so long.' },
    'transactional-id-pattern': { argument: 'regex', describe: 'Only ids that match.' },
  },
  async run(context, options) {
    const filter = {
      olderThanMs: options.integer('duration-filter', Number.MAX_SAFE_INTEGER),
      pattern: options.value('transactional-id-pattern'),
    };
    const found = await asking(context, options, 'Failed to list transactions', client =>
      listTransactions(client, filter),
    );
    return printTable(
      context,
      ['TransactionalId', 'Coordinator', 'ProducerId', 'TransactionState'],
      found.map(each => [each.transactionalId, each.coordinator, each.producerId, each.state]),
    );
  },
});

const describe = kafkaCommand({
  about: 'Show the transaction of a transactional id',
  shared: SHARED,
  options: { 'transactional-id': { argument: 'id', isRequired: true, describe: 'The id.' } },
  async run(context, options) {
    const id = options.value('transactional-id')!;
    const failure = `Failed to describe transaction state of transactional-id \`${id}\``;
    const state = await asking(context, options, failure, client => describeTransaction(client, id));
    const start = state.transactionStartTimeMs;
    const times = start < 0 ? ['None', 'None'] : [start, context.runtime.clock.wallMs() - Number(start)];
    const head = ['CoordinatorId', 'TransactionalId', 'ProducerId', 'ProducerEpoch', 'TransactionState'];
    const more = ['TransactionTimeoutMs', 'CurrentTransactionStartTimeMs', 'TransactionDurationMs'];
    return printTable(
      context,
      [...head, ...more, 'TopicPartitions'],
      [
        [
          ...[state.coordinator, id, state.producerId, state.producerEpoch, state.transactionState],
          ...[state.transactionTimeoutMs, ...times],
          state.partitions.map(({ topic, partition }) => partitionKey(topic, partition)).join(','),
        ],
      ],
    );
  },
});

const describeProducersCommand = kafkaCommand({
  about: 'Show the producers that a partition remembers',
  shared: SHARED,
  options: { 'broker-id': BROKER, ...ONE_PARTITION },
  async run(context, options) {
    const partition = partitionOf(options);
    const broker = options.integer('broker-id');
    const name = partitionKey(partition.topic, partition.partition);
    const failure = `Failed to describe producers for partition ${name} on ${broker === undefined ? 'leader' : `broker ${broker}`}`;
    const found = await asking(context, options, failure, client =>
      describeProducers(client, [partition], broker),
    );
    const head = ['ProducerId', 'ProducerEpoch', 'LatestCoordinatorEpoch', 'LastSequence', 'LastTimestamp'];
    return printTable(
      context,
      [...head, 'CurrentTransactionStartOffset'],
      (found.get(name) ?? []).map(each => [
        ...[
          each.producerId,
          each.producerEpoch,
          each.coordinatorEpoch,
          each.lastSequence,
          each.lastTimestamp,
        ],
        each.currentTxnStartOffset < 0 ? 'None' : each.currentTxnStartOffset,
      ]),
    );
  },
});

function partitionOf(options: ParsedOptions<keyof typeof ONE_PARTITION>): TopicPartition {
  return { topic: options.value('topic')!, partition: options.integer('partition')! };
}

const ABORT_OPTIONS = {
  ...ONE_PARTITION,
  'start-offset': { argument: 'offset', describe: 'Where the transaction begins.' },
  'producer-id': { argument: 'id', describe: 'For brokers before 3.0, in place of --start-offset.' },
  'producer-epoch': { argument: 'epoch', describe: 'With --producer-id.' },
  'coordinator-epoch': { argument: 'epoch', describe: 'With --producer-id.' },
} as const;

const abort = kafkaCommand({
  about: 'End a transaction that hangs in a partition',
  shared: SHARED,
  options: ABORT_OPTIONS,
  async run(context, options) {
    const partition = partitionOf(options);
    const name = partitionKey(partition.topic, partition.partition);
    const startOffset = options.integer('start-offset', Number.MAX_SAFE_INTEGER);
    const producer =
      startOffset === undefined
        ? producerNamed(options)
        : await producerAt(context, options, partition, startOffset);
    const { producerId, producerEpoch } = producer;
    const coordinatorEpoch = Math.max(0, producer.coordinatorEpoch);
    const spec = `producerId=${producerId}, producerEpoch=${producerEpoch}, coordinatorEpoch=${coordinatorEpoch}`;
    const failure = `Failed to abort transaction AbortTransactionSpec(topicPartition=${name}, ${spec})`;
    await asking(context, options, failure, client =>
      abortInPartition(client, partition, { producerId, producerEpoch, coordinatorEpoch }),
    );
    return 0;
  },
});

type Producer = Pick<ProducerState, 'producerId' | 'producerEpoch' | 'coordinatorEpoch'>;

function producerNamed(options: ParsedOptions<keyof typeof ABORT_OPTIONS>): Producer {
  const producerId = options.integer('producer-id', Number.MAX_SAFE_INTEGER);
  if (producerId === undefined) {
    throw new ToolError(
      'The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with ' +
        '--producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)',
    );
  }
  const epochOf = (name: 'producer-epoch' | 'coordinator-epoch'): number => {
    const epoch = options.integer(name);
    if (epoch === undefined) throw new ToolError(`Missing required argument --${name}`);
    return epoch;
  };
  return {
    producerId,
    producerEpoch: epochOf('producer-epoch'),
    coordinatorEpoch: epochOf('coordinator-epoch'),
  };
}

async function producerAt(
  context: ToolContext,
  options: Shared,
  partition: TopicPartition,
  startOffset: number,
): Promise<Producer> {
  const name = partitionKey(partition.topic, partition.partition);
  const failure = `Failed to validate producer state for partition ${name}`;
  const found = await asking(context, options, failure, client => describeProducers(client, [partition]));
  const producer = found.get(name)?.find(each => Number(each.currentTxnStartOffset) === startOffset);
  if (producer !== undefined) return producer;
  throw new ToolError(
    `Could not find any open transactions starting at offset ${startOffset} on partition ${name}`,
  );
}

const MINUTE_MS = 60_000;

const findHangingCommand = kafkaCommand({
  about: 'Look for transactions that nobody will end',
  shared: SHARED,
  options: {
    'broker-id': { argument: 'id', describe: 'The broker whose replicas are looked at.' },
    'max-transaction-timeout': {
      argument: 'minutes',
      describe: 'Only check transactions that are older than this. Default: 15.',
    },
    topic: TOPIC,
    partition: PARTITION,
  },
  async run(context, options) {
    const topic = options.value('topic');
    const broker = options.integer('broker-id');
    const number = options.integer('partition');
    if (topic === undefined && broker === undefined) {
      throw new ToolError(
        'The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search',
      );
    }
    if (number !== undefined && topic === undefined) {
      throw new ToolError('The --partition argument requires --topic to be provided');
    }
    const timeoutMs = (options.integer('max-transaction-timeout') ?? 15) * MINUTE_MS;
    const hanging = await asking(context, options, 'Failed to look for transactions', async client => {
      const topics = (await listTopics(client)).filter(({ name }) => topic === undefined || name === topic);
      const partitions = topics.flatMap(({ name, partitions: all }) =>
        all
          .filter(({ replicas }) => broker === undefined || replicas.includes(broker))
          .filter(({ partition }) => number === undefined || partition === number)
          .map(({ partition }) => ({ topic: name, partition })),
      );
      return findHanging(client, partitions, timeoutMs, broker);
    });
    const now = context.runtime.clock.wallMs();
    const head = ['Topic', 'Partition', 'ProducerId', 'ProducerEpoch', 'CoordinatorEpoch', 'StartOffset'];
    return printTable(
      context,
      [...head, 'LastTimestamp', 'Duration(min)'],
      hanging.map(({ topic: name, partition, producer }) => [
        ...[name, partition, producer.producerId, producer.producerEpoch, producer.coordinatorEpoch],
        ...[producer.currentTxnStartOffset, producer.lastTimestamp],
        Math.floor((now - Number(producer.lastTimestamp)) / MINUTE_MS),
      ]),
    );
  },
});

const forceTerminate = kafkaCommand({
  about: 'Abort the open transaction of a transactional id, and fence its producer',
  shared: SHARED,
  options: { transactionalId: { argument: 'id', isRequired: true, describe: 'The id.' } },
  async run(context, options) {
    const id = options.value('transactionalId')!;
    await asking(context, options, `Failed to force terminate transactionalId \`${id}\``, client =>
      terminateTransaction(client, id),
    );
    return 0;
  },
});

/** `kafka-transactions.sh` */
export const transactionsTool: CommandTool = {
  name: 'kafka-transactions.sh',
  about: 'Shows transactions, and ends those that hang',
  options: SHARED,
  commands: {
    list,
    describe,
    'describe-producers': describeProducersCommand,
    abort,
    'find-hanging': findHangingCommand,
    forceTerminateTransaction: forceTerminate,
  },
};
