import type { RecordHeader } from '../../../../common/record/record.ts';
import { awaitPropagation } from '../../../../common/client/admin/metadata-propagation.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { createTopics, listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { measureLatency } from '../../../../common/client/perf/measure-latency.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  topic: { argument: 'name', describe: 'REQUIRED: the topic to use. It is created if it does not exist.' },
  'num-records': { argument: 'number', describe: 'REQUIRED: how many records to send.' },
  'producer-acks': { argument: 'acks', describe: 'REQUIRED: 1 or all.' },
  'record-size': { argument: 'bytes', describe: 'REQUIRED: the size of each value.' },
  'record-key-size': { argument: 'bytes', describe: 'The size of each key; without it there are none.' },
  'num-headers': { argument: 'number', describe: 'Headers of each record.' },
  'record-header-key-size': { argument: 'bytes', describe: 'The size of their keys.' },
  'record-header-size': { argument: 'bytes', describe: 'The size of their values; -1 for null.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** The options that five or six words stand for, as the tool took them before Kafka 4.2. */
const POSITIONS = [
  ...['bootstrap-server', 'topic', 'num-records', 'producer-acks', 'record-size'],
  'command-config',
] as const;

/** `kafka-e2e-latency.sh` */
export const endToEndLatencyTool = kafkaTool({
  about: 'Measures how long a record takes from a producer to a consumer',
  options: OPTIONS,
  prepare: namedArguments,
  async run(context, options) {
    options.require('bootstrap-server', 'topic', 'num-records', 'producer-acks', 'record-size');
    const acks = options.value('producer-acks')!;
    if (acks !== '1' && acks !== 'all') {
      throw new UsageError(
        "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please use '1' or 'all'.",
      );
    }
    const count = options.integer('num-records')!;
    if (count <= 0) throw new UsageError('Value for --num-records must be a positive integer.');
    const size = sizeOf(options, 'record-size')!;
    const keySize = sizeOf(options, 'record-key-size') ?? 0;
    const topic = options.value('topic')!;
    const letters = (length: number): Buffer => Buffer.alloc(length, 65 + context.runtime.random.below(26));
    const headersOf = headerMaker(options, letters);
    const latencies = await withClient(context, connectionOf(options), async client => {
      await createIfMissing(context, client, topic);
      return measureLatency(client, topic, {
        count,
        acks: acks === '1' ? 1 : -1,
        record: timestamp => ({
          timestamp,
          key: keySize === 0 ? null : letters(keySize),
          value: letters(size),
          headers: headersOf(),
        }),
        onMeasured(index, totalMs) {
          if (index % 1000 === 0) context.print(`${index}\t${totalMs / (index + 1)}`);
        },
      });
    });
    const total = latencies.reduce((sum, each) => sum + each, 0);
    context.print(`Avg latency: ${(total / count).toFixed(4)} ms`);
    latencies.sort((a, b) => a - b);
    const at = (part: number): number => Math.floor(latencies[Math.floor(count * part)]!);
    context.print(`Percentiles: 50th = ${at(0.5)}, 99th = ${at(0.99)}, 99.9th = ${at(0.999)}`);
    return 0;
  },
});

/** Words without options become options. Throws {@link ArgumentError} if there are too few or too many. */
function namedArguments(context: ToolContext, args: readonly string[]): readonly string[] {
  if (args.length === 0 || args.some(word => word.startsWith('-'))) return args;
  if (args.length !== 5 && args.length !== 6) {
    throw new ArgumentError(
      `Invalid number of arguments. Expected 5 or 6 positional arguments, but got ${args.length}. Usage: ` +
        'bootstrap-server topic num-records producer-acks record-size [optional] command-config',
    );
  }
  const named = args.map((word, index) => `--${POSITIONS[index]}=${word}`);
  const names = POSITIONS.map(name => `--${name}`).join(', ');
  context.complain(
    'WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please use named ' +
      `arguments instead: ${names}`,
  );
  return named;
}

function sizeOf(options: Options, name: keyof typeof OPTIONS): number | undefined {
  const size = options.integer(name);
  if (size !== undefined && size < 0) {
    throw new UsageError(`Value for --${name} must be a non-negative integer.`);
  }
  return size;
}

function headerMaker(options: Options, letters: (length: number) => Buffer): () => RecordHeader[] {
  const count = sizeOf(options, 'num-headers') ?? 0;
  const keySize = sizeOf(options, 'record-header-key-size') ?? 0;
  const size = options.integer('record-header-size') ?? 0;
  if (size < -1) {
    throw new UsageError(
      'Value for --record-header-size must be a non-negative integer or -1 for null header value.',
    );
  }
  return () =>
    Array.from({ length: count }, () => ({
      key: letters(keySize).toString(),
      value: size === -1 ? null : letters(size),
    }));
}

async function createIfMissing(context: ToolContext, client: ClusterClient, topic: string): Promise<void> {
  if ((await listTopics(client)).some(({ name }) => name === topic)) return;
  context.print(
    `Topic "${topic}" does not exist. Will create topic with 1 partition(s) and replication factor = 1`,
  );
  await createTopics(client, [{ name: topic, partitions: 1, replicationFactor: 1 }]);
  await awaitPropagation(client);
}
