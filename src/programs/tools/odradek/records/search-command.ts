import { type Offset, parseInt64 } from '../../../../common/base/int64.ts';
import { formatTime, parseTime } from '../../../../common/base/text/time-text.ts';
import { topicNameProblem } from '../../../../broker/metadata/topic-name.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { jsonLine } from '../../../../common/client/consumer/json-line.ts';
import { shownText } from '../../../decoding/decoded.ts';
import { search } from '../../../search/search.ts';
import type { SearchEnd, SearchEvent, SearchProgress } from '../../../search/search-events.ts';
import { isNewestFirst, type SearchQuery } from '../../../search/search-query.ts';
import { command, type CommandArguments } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { plainLine } from '../../frame/plain-text.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { decodedFormat, decodedJsonLine, type DecodedLine } from './decoded-lines.ts';
import { DECODER_OPTIONS, FORMAT_OPTIONS, loadDecoders } from './decoder-options.ts';
import { ISOLATION_OPTIONS, readsOnlyCommitted } from './isolation-options.ts';
import { endLines, followWarnings, progressLine, startLines } from './search-report.ts';

const PROGRESS_MS = 2_000;
const WRITE_BYTES = 64 * 1024;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

const POSITIONALS = {
  topic: { type: 'string', demandOption: true, describe: 'Name' },
  text: { type: 'string', describe: 'Text in the key, the value or a header' },
} as const;

const flag = (describe: string) => ({ type: 'boolean', default: false, describe }) as const;

const OPTIONS = {
  ...ADMIN_OPTIONS,
  contains: { type: 'string', describe: 'The text, if it is also the name of a topic' },
  'ignore-case': { alias: 'i', ...flag('Find the text in upper and lower case') },
  key: { alias: 'k', type: 'string', describe: 'The whole key' },
  'key-partition': flag("Read only the partition to which Java's producer sends --key"),
  header: {
    alias: 'H',
    type: 'string',
    array: true,
    nargs: 1,
    describe: 'NAME or NAME=VALUE; may be repeated',
  },
  where: { alias: 'w', type: 'string', describe: 'A CEL expression, as value.amount > 100' },
  partition: { alias: 'p', type: 'string', describe: 'Only these partitions, with commas between' },
  from: {
    alias: 'f',
    type: 'string',
    describe: 'The first offset, a time as 2026-01-31T08:00Z, or an age as 15m, 2h, 7d',
  },
  to: { type: 'string', describe: 'The last offset, or the time or age before which the records lie' },
  'in-time-order': flag(
    'End each partition at its first record after the time of --to; misses records that came late',
  ),
  newest: flag('Read from the newest record to the oldest'),
  latest: flag('Look only at the newest record of each key, and leave out deleted keys'),
  ...ISOLATION_OPTIONS,
  follow: flag('Wait for new records; starts at the end, unless --from is given'),
  count: { alias: 'n', type: 'number', describe: 'Stop after this many hits' },
  cursor: { type: 'string', describe: 'Resume where the same search has ended' },
  ...FORMAT_OPTIONS,
  ...DECODER_OPTIONS,
  format: { type: 'string', describe: 'As for consume: %t, %p, %o, %T, %k, %v, %h' },
  json: flag('Print each hit as a line of JSON, decoded'),
  raw: flag("Print each hit as a line of JSON with its exact bytes, for 'odradek produce --json'"),
} as const;

type SearchArguments = CommandArguments<typeof OPTIONS, typeof POSITIONALS>;

export const searchCommand = command({
  usage: 'search <topic> [text]',
  summary: 'find records in a topic',
  positionals: POSITIONALS,
  options: OPTIONS,
  async run(context, args) {
    const query = queryOf(args, context.runtime.clock.wallMs());
    const line = lineOf(args);
    const decoders = await loadDecoders(context, args);
    const streams = streamsOf(context);
    const report = reporter(context, args);
    const interrupt = new AbortController();
    streams.onInterrupt(() => interrupt.abort());
    return withCluster(context, args, async client => {
      await refuseSecondTopic(client, args);
      let lines: Buffer[] = [];
      let bytes = 0;
      let exitCode = 0;
      for await (const event of search(client, decoders, query, interrupt.signal)) {
        if (event.type === 'hit') {
          lines.push(line(event));
          bytes += lines.at(-1)!.length;
          if (bytes < WRITE_BYTES) continue;
        }
        // A cursor is printed only after the hits that it has passed were written.
        if (lines.length > 0 && !(await streams.write(Buffer.concat(lines)))) return 1;
        lines = [];
        bytes = 0;
        report(event);
        if (event.type === 'end' && !isAsWanted(event, query)) exitCode = INCOMPLETE;
      }
      return exitCode;
    });
  },
});

/** `consume` takes several topics, so a second topic in the place of the text is a likely mistake. */
async function refuseSecondTopic(client: ClusterClient, { topic, text }: SearchArguments): Promise<void> {
  if (text === undefined || topicNameProblem(text) !== undefined) return;
  // A request for this one name would put the text into the audit log, as a denial.
  if (!(await listTopics(client)).some(({ name }) => name === text)) return;
  throw new ToolError(
    `${text} is a topic, and a search reads one topic: run it once for each. To find this text in ${topic}, ` +
      `give it as --contains=${text}`,
  );
}

function isAsWanted(
  { outcome, unread, undecodable, hasEarlierGaps, unstableOffsets, waitingOffsets, hits }: SearchEnd,
  query: SearchQuery,
): boolean {
  const { limit, follows } = query;
  // The newest hits may be among the records that an open transaction or a delay holds back.
  if (unstableOffsets + waitingOffsets > 0 && isNewestFirst(query)) return false;
  return (
    unread.length === 0 &&
    undecodable === 0 &&
    !hasEarlierGaps &&
    (outcome === 'complete' || hits === limit || follows === true)
  );
}

function queryOf(args: SearchArguments, nowMs: number): SearchQuery {
  const [from, to] = [boundOf('--from', args.from, nowMs), boundOf('--to', args.to, nowMs)];
  if (args.partition !== undefined && !/^\d{1,9}(,\d{1,9})*$/.test(args.partition)) {
    throw new ToolError(`--partition ${args.partition}: it must be numbers with commas between, as 0,3`);
  }
  if (args.text !== undefined && args.contains !== undefined)
    throw new ToolError(`${args.text}: a search takes one topic and one text, and --contains gives the text`);
  return {
    topic: args.topic,
    text: args.text ?? args.contains,
    ignoresCase: args.ignoreCase,
    key: args.key,
    onlyKeyPartition: args.keyPartition,
    headers: args.header?.map(text => {
      const at = text.indexOf('=');
      return at < 0 ? { key: text } : { key: text.slice(0, at), value: text.slice(at + 1) };
    }),
    where: args.where,
    partitions: args.partition?.split(',').map(Number),
    fromOffset: from.offset,
    fromTimeMs: from.timeMs,
    toOffset: to.offset,
    toTimeMs: to.timeMs,
    assumesTimeOrder: args.inTimeOrder,
    order: args.newest ? 'newest' : 'oldest',
    latestPerKey: args.latest,
    onlyCommitted: readsOnlyCommitted(args),
    follows: args.follow,
    limit: args.count,
    cursor: args.cursor,
    keyFormat: args.keyFormat,
    valueFormat: args.valueFormat,
  };
}

function boundOf(
  option: string,
  text: string | undefined,
  nowMs: number,
): { offset?: Offset; timeMs?: number } {
  if (text === undefined) return {};
  if (option === '--from' && (text === 'beginning' || text === 'earliest')) return { offset: 0 };
  const offset = /^\d+$/.test(text) ? parseInt64(text) : undefined;
  if (offset !== undefined) return { offset };
  const [, count, unit] = /^(\d{1,9})([smhd])$/.exec(text) ?? [];
  const timeMs = unit === undefined ? parseTime(text) : Math.max(0, nowMs - Number(count) * UNIT_MS[unit]!);
  if (timeMs !== undefined) return { timeMs };
  throw new ToolError(
    `${option} ${text}: it must be an offset, a time as 2026-01-31T08:00Z, or an age as 15m, 2h or 7d`,
  );
}

function lineOf({ json, raw, format }: SearchArguments): DecodedLine {
  if (format !== undefined && (json || raw))
    throw new ToolError('--format cannot be used with --json or --raw');
  if (raw) return ({ record }) => Buffer.from(`${jsonLine(record)}\n`);
  if (json) return decodedJsonLine;
  if (format !== undefined) return decodedFormat(format);
  return ({ record: { partition, offset, timestamp }, key, value }) => {
    const time = timestamp < 0 ? '-' : formatTime(Number(timestamp));
    return Buffer.from(
      `${plainLine(`${partition}:${offset}  ${time}  ${shownText(key)}  ${shownText(value)}`)}\n`,
    );
  };
}

/** Prints all events but hits to the standard error output, so that the standard output has only records. */
function reporter(context: ToolContext, { json, follow }: SearchArguments): (event: SearchEvent) => void {
  let nextMs = PROGRESS_MS;
  const warned = new Set<string>();
  /** A search that follows has no progress to show. It gives each warning once. */
  const linesOf = (event: SearchProgress): string[] => {
    if (event.elapsedMs < nextMs) return [];
    nextMs = event.elapsedMs + PROGRESS_MS;
    if (!follow) return [progressLine(event)];
    const warnings = [...followWarnings(event)].filter(([subject]) => !warned.has(subject));
    for (const [subject] of warnings) warned.add(subject);
    return warnings.map(([, line]) => line);
  };
  return event => {
    if (event.type === 'hit') return;
    const lines =
      event.type === 'progress'
        ? linesOf(event)
        : event.type === 'start'
          ? startLines(event)
          : endLines(event);
    if (!json) for (const line of lines) context.complain(line);
    else if (event.type !== 'progress' || lines.length > 0)
      context.complain(JSON.stringify(event, (_, each) => (typeof each === 'bigint' ? String(each) : each)));
  };
}
