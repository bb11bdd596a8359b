import { compressionTypeOf } from '../../../../common/compression/compression-type.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { EARLIEST } from '../../../../common/client/cluster/list-offsets.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { consumeLoad } from '../../../../common/client/perf/consume-load.ts';
import { LoadStats } from '../../../../common/client/perf/load-stats.ts';
import { measureLatency } from '../../../../common/client/perf/measure-latency.ts';
import { produceLoad, randomValues } from '../../../../common/client/perf/produce-load.ts';

const COUNT = { alias: 'n', type: 'number', describe: 'How many records' } as const;
const SIZE = { alias: 's', type: 'number', default: 1024, describe: 'Bytes of each value' } as const;
const REPORT_MS = 1000;
const TOPIC = { topic: { type: 'string', demandOption: true, describe: 'The topic' } } as const;

function checkCount(option: string, value: number, least = 1): void {
  if (Number.isSafeInteger(value) && value >= least) return;
  throw new ToolError(`${option}: it must be a whole number from ${least} on`);
}

/** Returns a function that shows progress on a terminal. The standard output gets only the result. */
function progress(context: ToolContext, json: boolean): (line: string) => void {
  return json || !context.terminal ? () => {} : line => context.complain(line);
}

function untilInterrupted(context: ToolContext): () => boolean {
  let isOver = false;
  streamsOf(context).onInterrupt(() => {
    isOver = true;
  });
  return () => isOver;
}

function latenciesOf(percentile: (part: number) => number): Record<'p50' | 'p95' | 'p99' | 'p999', number> {
  return { p50: percentile(0.5), p95: percentile(0.95), p99: percentile(0.99), p999: percentile(0.999) };
}

function printResult(context: ToolContext, json: boolean, result: Readonly<Record<string, number>>): void {
  if (json) {
    printJson(context, result);
    return;
  }
  const names = Object.keys(result).map(key => key.replace(/[A-Z]/g, letter => ` ${letter.toLowerCase()}`));
  const rounded = Object.values(result).map(value =>
    value >= 100 ? Math.round(value) : Number(value.toFixed(2)),
  );
  printTable(context, names, [rounded]);
}

const produce = command({
  usage: 'produce <topic>',
  summary: 'write records as fast as possible, or at a rate, and say how long they took',
  positionals: TOPIC,
  options: {
    ...READ_OPTIONS,
    count: { ...COUNT, default: 100_000 },
    size: SIZE,
    rate: { alias: 'r', type: 'number', describe: 'Records a second at most' },
    batch: { type: 'number', default: 16_384, describe: 'The approximate batch size, in bytes' },
    acks: {
      type: 'string',
      default: 'all',
      choices: ['all', '1'],
      describe: 'The acknowledgements that a write waits for',
    },
    compression: { alias: 'z', type: 'string', default: 'none', describe: 'gzip, snappy, lz4 or zstd' },
  },
  async run(context, args) {
    checkCount('--count', args.count);
    checkCount('--size', args.size, 0);
    const compression = compressionTypeOf(args.compression);
    if (compression === undefined) throw new ToolError(`--compression: '${args.compression}' is not known`);
    if (args.rate !== undefined && !(args.rate > 0)) throw new ToolError('--rate: it must be above 0');
    const { clock, random } = context.runtime;
    const say = progress(context, args.json);
    const makeValue = randomValues(size => random.bytes(size), args.size);
    const stats = new LoadStats(() => clock.monotonicMs());
    await withCluster(context, args, client =>
      produceLoad(client, {
        topic: args.topic,
        count: args.count,
        rate: args.rate ?? Number.POSITIVE_INFINITY,
        batchBytes: args.batch,
        producer: { acks: args.acks === '1' ? 1 : -1, compression },
        record: (index, timestamp) => ({ timestamp, key: null, value: makeValue(index) }),
        onWritten(latencyMs, records, bytes) {
          stats.add(latencyMs, records, bytes);
          const window = stats.report(REPORT_MS);
          if (window === undefined) return;
          say(`${stats.records} of ${args.count}, ${Math.round(window.recordsPerSecond)} records a second`);
        },
        isOver: untilInterrupted(context),
      }),
    );
    printResult(context, args.json, { ...stats.total(), ...latenciesOf(part => stats.percentile(part)) });
    return 0;
  },
});

const consume = command({
  usage: 'consume <topics..>',
  summary: 'read records as fast as possible',
  positionals: { topics: { type: 'string', array: true, demandOption: true, describe: 'Names' } },
  options: {
    ...READ_OPTIONS,
    count: { ...COUNT, default: 100_000 },
    timeout: { type: 'number', default: 5, describe: 'Exit after this many seconds without a record' },
  },
  async run(context, args) {
    checkCount('--count', args.count);
    const { clock, random } = context.runtime;
    const say = progress(context, args.json);
    const stats = new LoadStats(() => clock.monotonicMs());
    const read = await withCluster(context, args, client =>
      consumeLoad(client, {
        topics: args.topics,
        group: `odradek-perf-${random.bytes(6).toString('hex')}`,
        count: args.count,
        timeoutMs: args.timeout * 1000,
        reset: EARLIEST,
        onRead(records, bytes) {
          stats.add(0, records, bytes);
          const window = stats.report(REPORT_MS);
          if (window === undefined) return;
          say(`${stats.records} of ${args.count}, ${Math.round(window.recordsPerSecond)} records a second`);
        },
        isOver: untilInterrupted(context),
      }),
    );
    const seconds = Math.max(1, read.totalMs - read.joinMs) / 1000;
    printResult(context, args.json, {
      records: read.records,
      recordsPerSecond: read.records / seconds,
      megabytesPerSecond: read.bytes / seconds / (1024 * 1024),
      joinMs: read.joinMs,
    });
    return 0;
  },
});

const latency = command({
  usage: 'latency <topic>',
  summary: 'measure how long a record takes from a producer to a consumer',
  positionals: TOPIC,
  options: { ...READ_OPTIONS, count: { ...COUNT, default: 1000 }, size: { ...SIZE, default: 100 } },
  async run(context, args) {
    checkCount('--count', args.count);
    checkCount('--size', args.size, 1);
    const value = context.runtime.random.bytes(args.size);
    const latencies = await withCluster(context, args, client =>
      measureLatency(client, args.topic, {
        count: args.count,
        acks: -1,
        record: timestamp => ({ timestamp, key: null, value }),
      }),
    );
    const averageMs = latencies.reduce((sum, each) => sum + each, 0) / latencies.length;
    latencies.sort((a, b) => a - b);
    const percentiles = latenciesOf(part => latencies[Math.floor(part * latencies.length)]!);
    printResult(context, args.json, { records: args.count, averageMs, ...percentiles });
    return 0;
  },
});

export const PERF_COMMANDS: readonly Command[] = [produce, consume, latency];
