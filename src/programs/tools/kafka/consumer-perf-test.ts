import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import { withClient } from '../frame/with-cluster.ts';
import { consumeLoad } from '../../../common/client/perf/consume-load.ts';
import { EARLIEST, LATEST } from '../../../common/client/cluster/list-offsets.ts';
import { streamsOf } from '../frame/process-streams.ts';
import { formatTime } from '../../../common/base/text/time-text.ts';
import type { ToolContext } from '../frame/tool-context.ts';
import { CONNECTION_OPTIONS } from './common/common-options.ts';
import { refuseBoth } from './console-options.ts';
import { kafkaTool } from './common/kafka-tool.ts';
import { type ParsedOptions, UsageError, withoutEffect } from './common/option-parser.ts';
import { nameFilter } from './topic-filter.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  topic: { argument: 'name', describe: 'The topic to read; or --include.' },
  include: { argument: 'regex', describe: 'The topics to read.' },
  group: { argument: 'id', describe: 'The group to read as a member of; a new one if left out.' },
  'num-records': { argument: 'number', describe: 'REQUIRED: how many records to read.' },
  messages: { argument: 'number', describe: 'The old name of --num-records.' },
  'command-property': { argument: 'key=value', describe: 'A property of the client. May be repeated.' },
  'consumer.config': { argument: 'file', describe: 'The old name of --command-config.' },
  'from-latest': { describe: 'A new group begins at the end, not at the beginning.' },
  timeout: {
    argument: 'ms',
    isOptional: true,
    describe: 'Give up when nothing has come for so long. Default: 10000.',
  },
  'show-detailed-stats': { describe: 'Print a line for each --reporting-interval.' },
  'reporting-interval': { argument: 'ms', describe: 'Default: 5000.' },
  'hide-header': { describe: 'Print no names of columns.' },
  'date-format': {
    argument: 'format',
    describe: 'yyyy, MM, dd, HH, mm, ss and SSS are replaced. Default: yyyy-MM-dd HH:mm:ss:SSS.',
  },
  'fetch-size': withoutEffect('bytes'),
  'socket-buffer-size': withoutEffect('bytes'),
  'print-metrics': withoutEffect(),
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

const MEGABYTE = 1024 * 1024;
const COLUMNS =
  'data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, ' +
  'fetch.nMsg.sec';

/** `kafka-consumer-perf-test.sh` */
export const consumerPerfTestTool = kafkaTool({
  about: 'Reads records of topics, and says how fast they came',
  options: OPTIONS,
  async run(context, options) {
    const count = checkOptions(context, options);
    const isDetailed = options.has('show-detailed-stats');
    const periodMs = options.integer('reporting-interval') ?? 5000;
    if (periodMs <= 0) throw new UsageError('Reporting interval must be greater than 0.');
    const timeoutMs = options.integer('timeout') ?? 10_000;
    const { clock, random } = context.runtime;
    const timeText = timeFormat(options.value('date-format') ?? 'yyyy-MM-dd HH:mm:ss:SSS');
    if (!options.has('hide-header')) {
      context.print(`${isDetailed ? 'time, threadId' : 'start.time, end.time'}, ${COLUMNS}`);
    }
    let isOver = false;
    streamsOf(context).onInterrupt(() => {
      isOver = true;
    });
    const total = { records: 0, bytes: 0 };
    let last = { ...total, atMs: clock.monotonicMs() };
    const connection = {
      bootstrapServer: options.value('bootstrap-server')!,
      commandConfig: options.value('command-config') ?? options.value('consumer.config'),
      properties: options.properties('command-property'),
    };
    const startMs = clock.wallMs();
    const read = await withClient(context, connection, async client =>
      consumeLoad(client, {
        topics: await topicsOf(client, options),
        group: options.value('group') ?? `perf-consumer-${random.below(100_000)}`,
        count,
        timeoutMs,
        reset: options.has('from-latest') ? LATEST : EARLIEST,
        onRead(records, bytes) {
          total.records += records;
          total.bytes += bytes;
          const atMs = clock.monotonicMs();
          if (atMs - last.atMs < periodMs) return;
          if (isDetailed) {
            const ms = atMs - last.atMs;
            const rates = ratesOf(total.bytes - last.bytes, total.records - last.records, ms);
            const megabytes = (total.bytes / MEGABYTE).toFixed(4);
            context.print(
              [
                timeText(clock.wallMs()),
                0,
                megabytes,
                rates[0],
                total.records,
                rates[1],
                0,
                Math.round(ms),
                ...rates,
              ].join(', '),
            );
          }
          last = { ...total, atMs };
        },
        isOver: () => isOver,
      }),
    );
    const { bytes, records, joinMs, totalMs, timedOut } = read;
    if (timedOut) {
      context.print(
        `WARNING: Exiting before consuming the expected number of records: timeout (${timeoutMs} ms) exceeded. You can ` +
          'use the --timeout option to increase the timeout.',
      );
    }
    if (isDetailed) return 0;
    const rates = ratesOf(bytes, records, totalMs);
    const fetchMs = totalMs - joinMs;
    const times = [timeText(startMs), timeText(startMs + totalMs)];
    context.print(
      [
        ...[...times, (bytes / MEGABYTE).toFixed(4), rates[0], records, rates[1]],
        ...[Math.round(joinMs), Math.round(fetchMs), ...ratesOf(bytes, records, fetchMs)],
      ].join(', '),
    );
    return 0;
  },
});

/** Megabytes and records a second. */
function ratesOf(bytes: number, records: number, ms: number): [string, string] {
  const seconds = Math.max(1, ms) / 1000;
  return [(bytes / MEGABYTE / seconds).toFixed(4), (records / seconds).toFixed(4)];
}

/** Checks the options, and returns the number of records to read. */
function checkOptions(context: ToolContext, options: Options): number {
  options.require('bootstrap-server');
  refuseBoth(context, options, ['messages', 'num-records'], 'messages');
  refuseBoth(context, options, ['consumer.config', 'command-config'], 'consumer.config');
  if (options.has('topic') === options.has('include')) {
    throw new UsageError('Exactly one of the following arguments is required: [topic], [include]');
  }
  const name = options.has('messages') ? 'messages' : 'num-records';
  const count = options.integer(name, Number.MAX_SAFE_INTEGER);
  if (count === undefined) {
    throw new UsageError('Exactly one of the following arguments is required: [num-records], [messages]');
  }
  return count;
}

async function topicsOf(client: ClusterClient, options: Options): Promise<string[]> {
  const topic = options.value('topic');
  if (topic !== undefined) return [topic];
  const isWanted = nameFilter(options.value('include')!);
  return (await listTopics(client)).map(({ name }) => name).filter(isWanted);
}

function timeFormat(format: string): (timestamp: number) => string {
  return timestamp => {
    const [, yyyy, MM, dd, HH, mm, ss, SSS] = /(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d+)/.exec(
      formatTime(timestamp),
    )!;
    const parts: Readonly<Record<string, string>> = {
      yyyy: yyyy!,
      MM: MM!,
      dd: dd!,
      HH: HH!,
      mm: mm!,
      ss: ss!,
      SSS: SSS!,
    };
    return format.replace(/yyyy|MM|dd|HH|mm|ss|SSS/g, part => parts[part]!);
  };
}
