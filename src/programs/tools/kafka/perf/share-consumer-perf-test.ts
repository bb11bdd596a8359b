import { shareLoad } from '../../../../common/client/perf/share-load.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { UsageError } from '../common/option-parser.ts';
import {
  CONSUMER_PERF_OPTIONS,
  consumerPerfSettings,
  MEGABYTE,
  ratesOf,
  timeoutWarning,
} from './perf-options.ts';

const OPTIONS = {
  ...CONSUMER_PERF_OPTIONS,
  topic: { argument: 'name', describe: 'REQUIRED: the topic to read.' },
  group: { argument: 'id', describe: 'The share group. Default: perf-share-consumer.' },
  threads: { argument: 'number', describe: 'The number of members, at most 1000. Default: 1.' },
  'show-consumer-stats': { describe: 'Print a line for each member at the end.' },
} as const;

const MEMBERS_MAX = 1000;
const CLIENT_ID = 'perf-share-consumer-client';

interface Amount {
  records: number;
  bytes: number;
}

/** `kafka-share-consumer-perf-test.sh` */
export const shareConsumerPerfTestTool = kafkaTool({
  about: 'Reads and accepts records of a topic in a share group, and says how fast they came',
  options: OPTIONS,
  async run(context, options) {
    options.require('topic');
    const { connection, count, periodMs, timeoutMs, timeText } = consumerPerfSettings(context, options);
    const memberCount = options.integer('threads') ?? 1;
    if (memberCount < 1 || memberCount > MEMBERS_MAX)
      throw new UsageError(`--threads must be from 1 to ${MEMBERS_MAX}.`);
    if (!options.has('hide-header')) {
      context.print(
        'start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms',
      );
    }
    const { clock } = context.runtime;
    const [startWallMs, startMs] = [clock.wallMs(), clock.monotonicMs()];
    const start = { records: 0, bytes: 0, atMs: startMs };
    /** The amounts are totals. The rates are those since `since`. */
    const row = ({ records, bytes }: Amount, since: typeof start, atMs: number): string =>
      [
        ...[since.atMs, atMs].map(ms => timeText(startWallMs + ms - startMs)),
        (bytes / MEGABYTE).toFixed(4),
        ...ratesOf(bytes - since.bytes, records - since.records, atMs - since.atMs),
        records,
        Math.round(atMs - since.atMs),
      ].join(', ');
    let isInterrupted = false;
    streamsOf(context).onInterrupt(() => {
      isInterrupted = true;
    });
    let hasFailed = false;
    const total: Amount = { records: 0, bytes: 0 };
    const runMember = (index: number): Promise<Amount & { endMs: number }> => {
      const own: Amount = { records: 0, bytes: 0 };
      let reported = start;
      // Each member has its own connections, because a waiting fetch holds up the later requests of its connection.
      return withClient(context, connection, async client => {
        const endMs = await shareLoad(client, {
          topic: options.value('topic')!,
          group: options.value('group') ?? 'perf-share-consumer',
          timeoutMs,
          onRead(records, bytes) {
            for (const amount of [own, total]) {
              amount.records += records;
              amount.bytes += bytes;
            }
            const atMs = clock.monotonicMs();
            if (!options.has('show-detailed-stats') || atMs - reported.atMs < periodMs) return;
            context.print(`${row(own, reported, atMs)} for share consumer ${index + 1}`);
            reported = { ...own, atMs };
          },
          isOver: () => isInterrupted || hasFailed || total.records >= count,
        });
        return { ...own, endMs };
      });
    };
    const members = await Promise.all(
      Array.from({ length: memberCount }, (_, index) => runMember(index)),
    ).catch((error: unknown) => {
      hasFailed = true;
      throw error;
    });
    const endMs = Math.max(...members.map(member => member.endMs));
    for (const [index, member] of options.has('show-consumer-stats') ? members.entries() : []) {
      const id = memberCount === 1 ? CLIENT_ID : `${CLIENT_ID}-${index + 1}`;
      context.print(
        `Share consumer ${index + 1} having client id ${id} consumption metrics- ${row(member, start, endMs)}`,
      );
    }
    if (total.records < count && !isInterrupted) context.print(timeoutWarning(timeoutMs));
    context.print(row(total, start, endMs));
    return 0;
  },
});
