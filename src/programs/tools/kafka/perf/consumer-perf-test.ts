import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { consumeLoad } from '../../../../common/client/perf/consume-load.ts';
import { EARLIEST, LATEST } from '../../../../common/client/cluster/list-offsets.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { type ParsedOptions, UsageError } from '../common/option-parser.ts';
import {
  CONSUMER_PERF_OPTIONS,
  consumerPerfSettings,
  MEGABYTE,
  ratesOf,
  timeoutWarning,
} from './perf-options.ts';
import { nameFilter } from '../common/topic-filter.ts';

const OPTIONS = {
  ...CONSUMER_PERF_OPTIONS,
  topic: { argument: 'name', describe: 'The topic to read; or --include.' },
  include: { argument: 'regex', describe: 'The topics to read.' },
  group: { argument: 'id', describe: 'The group to read as a member of; a new one if left out.' },
  'from-latest': { describe: 'A new group begins at the end, not at the beginning.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

const COLUMNS =
  'data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, ' +
  'fetch.nMsg.sec';

/** `kafka-consumer-perf-test.sh` */
export const consumerPerfTestTool = kafkaTool({
  about: 'Reads records of topics, and says how fast they came',
  options: OPTIONS,
  async run(context, options) {
    const { connection, count, periodMs, timeoutMs, timeText } = consumerPerfSettings(context, options);
    if (options.has('topic') === options.has('include')) {
      throw new UsageError('Exactly one of the following arguments is required: [topic], [include]');
    }
    const isDetailed = options.has('show-detailed-stats');
    const { clock, random } = context.runtime;
    if (!options.has('hide-header')) {
      context.print(`${isDetailed ? 'time, threadId' : 'start.time, end.time'}, ${COLUMNS}`);
    }
    let isOver = false;
    streamsOf(context).onInterrupt(() => {
      isOver = true;
    });
    const total = { records: 0, bytes: 0 };
    let last = { ...total, atMs: clock.monotonicMs() };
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
    if (timedOut) context.print(timeoutWarning(timeoutMs));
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

async function topicsOf(client: ClusterClient, options: Options): Promise<string[]> {
  const topic = options.value('topic');
  if (topic !== undefined) return [topic];
  const isWanted = nameFilter(options.value('include')!);
  return (await listTopics(client)).map(({ name }) => name).filter(isWanted);
}
