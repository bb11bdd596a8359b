import { clientPropertiesIn } from '../common/common-options.ts';
import { randomUuid } from '../../../../common/base/uuid.ts';
import { compressionTypeOf } from '../../../../common/compression/compression-type.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { type LoadSummary, LoadStats } from '../../../../common/client/perf/load-stats.ts';
import { produceLoad, randomValues } from '../../../../common/client/perf/produce-load.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { ProducerTransaction } from '../../../../common/client/producer/producer-transaction.ts';
import { readTextFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { kafkaCommand, type PlainTool } from '../common/command-tool.ts';
import { type ParsedOptions, withoutEffect } from '../common/option-parser.ts';

const EXACTLY_ONE = 'One of --record-size, --payload-file and --payload-monotonic is needed.';

const OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', describe: 'Brokers to connect to.' },
  topic: { argument: 'name', isRequired: true, describe: 'The topic to write to.' },
  'num-records': { argument: 'number', isRequired: true, describe: 'How many records to write.' },
  throughput: {
    argument: 'number',
    isRequired: true,
    describe: 'Records a second at most; -1 for no limit.',
  },
  'record-size': { argument: 'bytes', describe: `The size of each value. ${EXACTLY_ONE}` },
  'payload-file': { argument: 'file', describe: 'A text file with values, of which each record gets one.' },
  'payload-monotonic': { describe: 'Values are 0, 1, 2 and so on.' },
  'payload-delimiter': {
    argument: 'text',
    describe: 'What separates values in --payload-file. Default: \\n.',
  },
  'command-property': {
    argument: 'key=value',
    takesMany: true,
    describe: 'Properties of the client: acks, batch.size, compression.type, bootstrap.servers, security.*.',
  },
  'command-config': { argument: 'file', describe: 'A properties file for the client.' },
  'producer-props': {
    argument: 'key=value',
    takesMany: true,
    describe: 'The old name of --command-property.',
  },
  'producer.config': { argument: 'file', describe: 'The old name of --command-config.' },
  'transactional-id': { argument: 'id', describe: 'Write in transactions of this id.' },
  'transaction-duration-ms': {
    argument: 'ms',
    describe: 'Write in transactions, and commit each after this time. Default with an id: 3000.',
  },
  'print-metrics': withoutEffect(),
  'warmup-records': {
    argument: 'number',
    describe: 'The first records do not count in a second summary, that of the steady state.',
  },
  'reporting-interval': { argument: 'ms', describe: 'How often to say how it goes. Default: 5000.' },
  'record-key-range': { argument: 'number', describe: 'Keys are from 0 up to this number.' },
  'key-distribution': {
    argument: 'kind',
    describe: 'none (the default), range for one key after the other, or random.',
  },
  'random-seed': withoutEffect('number'),
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

const BATCH_BYTES = 16 * 1024;
const REPORT_MS = 5000;
const TRANSACTION_MS = 3000;

/** `kafka-producer-perf-test.sh` */
export const producerPerfTestTool: PlainTool = {
  name: 'kafka-producer-perf-test',
  ...kafkaCommand({
    about: 'Writes records to a topic, and says how fast they went',
    options: OPTIONS,
    oneOf: ['record-size', 'payload-file', 'payload-monotonic'],
    async run(context, options) {
      const properties = await propertiesOf(context, options);
      const { clock } = context.runtime;
      const now = (): number => clock.monotonicMs();
      const count = options.integer('num-records', Number.MAX_SAFE_INTEGER)!;
      const warmup = options.integer('warmup-records', Number.MAX_SAFE_INTEGER) ?? 0;
      const periodMs = options.integer('reporting-interval') ?? REPORT_MS;
      const rate = Number(options.value('throughput'));
      if (count < 1) throw new ToolError('--num-records should be greater than zero.');
      if (Number.isNaN(rate))
        throw new ToolError(`--throughput: '${options.value('throughput')}' is no number`);
      if (warmup >= count && warmup > 0) {
        throw new ToolError(
          'The value for --warmup-records must be strictly fewer than the number of records.',
        );
      }
      const compression = compressionTypeOf(properties.get('compression.type') ?? 'none');
      if (compression === undefined) {
        throw new ToolError(`compression.type: '${properties.get('compression.type')}' is not known`);
      }
      const makeValue = valuesOf(context, options);
      const keyOf = keysOf(context, options);
      const stats = new LoadStats(now);
      let steady: LoadStats | undefined;
      let isOver = false;
      streamsOf(context).onInterrupt(() => {
        isOver = true;
      });
      const acks = properties.get('acks');
      const topic = options.value('topic')!;
      const transactions = transactionsOf(context, options, properties);
      const connection = {
        bootstrapServer: options.value('bootstrap-server') ?? properties.get('bootstrap.servers') ?? '',
        commandConfig: undefined,
        properties,
      };
      await withClient(context, connection, client =>
        produceLoad(client, {
          topic,
          count,
          rate: rate > 0 ? rate : Number.POSITIVE_INFINITY,
          batchBytes: Number(properties.get('batch.size') ?? BATCH_BYTES),
          producer: {
            acks: acks === '0' || acks === '1' ? 1 : -1,
            compression,
            transaction:
              transactions && new ProducerTransaction(client, transactions.id, topic, transactions.timeoutMs),
          },
          transactionMs: transactions?.durationMs,
          record: (index, timestamp) => ({
            timestamp,
            key: keyOf(index),
            value: makeValue(index),
            headers: [],
          }),
          onWritten(latencyMs, records, bytes) {
            if (steady === undefined && warmup > 0 && stats.records >= warmup) {
              context.print('In steady state.');
              steady = new LoadStats(now);
            }
            stats.add(latencyMs, records, bytes);
            steady?.add(latencyMs, records, bytes);
            const window = stats.report(periodMs);
            if (window !== undefined) context.print(`${windowText(window)}.`);
          },
          isOver: () => isOver,
        }),
      );
      context.print(totalText(stats, ''));
      if (steady !== undefined) context.print(totalText(steady, ' steady state'));
      return 0;
    },
  }),
};

async function propertiesOf(context: ToolContext, options: Options): Promise<Map<string, string>> {
  const file = options.value('command-config') ?? options.value('producer.config');
  const words = [...options.values('producer-props'), ...options.values('command-property')];
  const wrong = words.find(word => !/^[^=]+=[^=]+$/.test(word));
  if (wrong !== undefined) throw new ToolError(`Invalid property: ${wrong}`);
  return await clientPropertiesIn(context, file, options.properties('producer-props', 'command-property'));
}

/** The transaction settings; `undefined` if no option or property asks for transactions. */
function transactionsOf(context: ToolContext, options: Options, properties: ReadonlyMap<string, string>) {
  const id = options.value('transactional-id') ?? properties.get('transactional.id');
  const durationMs = options.integer('transaction-duration-ms', Number.MAX_SAFE_INTEGER);
  if (id === undefined && durationMs === undefined) return undefined;
  if (durationMs !== undefined && durationMs <= 0) {
    throw new ToolError('--transaction-duration-ms should be greater than zero.');
  }
  if (!['all', '-1'].includes(properties.get('acks') ?? 'all'))
    throw new ToolError('transactions need acks=all');
  const timeoutMs = Number(properties.get('transaction.timeout.ms'));
  return {
    id: id ?? `performance-producer-${randomUuid(size => context.runtime.random.bytes(size))}`,
    durationMs: durationMs ?? TRANSACTION_MS,
    timeoutMs: timeoutMs > 0 ? timeoutMs : undefined,
  };
}

function valuesOf(context: ToolContext, options: Options): (index: number) => Buffer {
  const randomBytes = (size: number): Buffer => context.runtime.random.bytes(size);
  const size = options.integer('record-size');
  if (size !== undefined) {
    if (size < 0) throw new ToolError('--record-size should be greater than zero.');
    return randomValues(randomBytes, size);
  }
  const path = options.value('payload-file');
  if (path === undefined) return index => Buffer.from(String(index));
  context.print(`Reading payloads from: ${path}`);
  const text = readTextFile(context, path);
  if (text === '') throw new ToolError('File does not exist or empty file provided.');
  const delimiter = (options.value('payload-delimiter') ?? '\\n')
    .replaceAll('\\n', '\n')
    .replaceAll('\\t', '\t');
  const values = text.split(delimiter);
  if (values.at(-1) === '') values.pop();
  context.print(`Number of records read: ${values.length}`);
  const buffers = values.map(value => Buffer.from(value));
  return () => buffers[context.runtime.random.below(buffers.length)]!;
}

function keysOf(context: ToolContext, options: Options): (index: number) => Buffer | null {
  const kind = options.value('key-distribution')?.toLowerCase() ?? 'none';
  if (kind === 'none') return () => null;
  const range = options.integer('record-key-range');
  if (kind !== 'range' && kind !== 'random')
    throw new ToolError(`--key-distribution: '${kind}' is not known`);
  if (range === undefined || range < 1) {
    throw new ToolError(`--record-key-range is required when --key-distribution is '${kind}'`);
  }
  const { random } = context.runtime;
  return index => Buffer.from(String(kind === 'range' ? index % range : random.below(range)));
}

function windowText(summary: LoadSummary): string {
  const { records, recordsPerSecond, megabytesPerSecond, averageMs, maximumMs } = summary;
  return (
    `${records} records sent, ${recordsPerSecond.toFixed(1)} records/sec (${megabytesPerSecond.toFixed(2)} MB/sec), ` +
    `${averageMs.toFixed(1)} ms avg latency, ${maximumMs.toFixed(1)} ms max latency`
  );
}

const PERCENTILES = [
  [0.5, '50th'],
  [0.95, '95th'],
  [0.99, '99th'],
  [0.999, '99.9th'],
] as const;

function totalText(stats: LoadStats, which: string): string {
  const { records, recordsPerSecond, megabytesPerSecond, averageMs, maximumMs } = stats.total();
  const percentiles = PERCENTILES.map(([part, name]) => `${stats.percentile(part)} ms ${name}`);
  return (
    `${records}${which} records sent, ${recordsPerSecond.toFixed(6)} records/sec (${megabytesPerSecond.toFixed(2)} MB/sec), ` +
    `${averageMs.toFixed(2)} ms avg latency, ${maximumMs.toFixed(2)} ms max latency, ${percentiles.join(', ')}.`
  );
}
