import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { min64, type Offset } from '../../../../common/base/int64.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { command } from '../../frame/command.ts';
import { parseTime } from '../../../../common/base/text/time-text.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import {
  consumeInGroup,
  type ConsumeOptions,
  consumePartitions,
} from '../../../../common/client/consumer/consume-loop.ts';
import {
  EARLIEST,
  LATEST,
  type Position,
  positionsAt,
} from '../../../../common/client/cluster/list-offsets.ts';
import { PartitionWatch } from '../../../../common/client/consumer/partition-watch.ts';
import { outputFailure, streamsOf } from '../../frame/process-streams.ts';
import type { ReadRecord } from '../../../../common/client/consumer/fetched-records.ts';
import { jsonLine } from '../../../../common/client/consumer/json-line.ts';
import { HeldBack, type HeldPartition } from '../../../../common/client/consumer/held-back.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { heldBackText, ISOLATION_OPTIONS, readsOnlyCommitted } from './isolation-options.ts';
import { DECODER_OPTIONS, FORMAT_OPTIONS } from './decoder-options.ts';
import { recordFormat } from './record-lines.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';

export const consumeCommand = command({
  usage: 'consume <topics..>',
  summary: 'print the records of topics',
  positionals: {
    topics: { type: 'string', array: true, demandOption: true, describe: 'Names' },
  },
  options: {
    ...ADMIN_OPTIONS,
    from: {
      alias: 'f',
      type: 'string',
      default: 'beginning',
      describe: 'beginning (earliest), end (latest), an offset, or a time as 2026-01-31T08:00Z',
    },
    partition: { alias: 'p', type: 'number', describe: 'Only this partition' },
    group: {
      alias: 'g',
      type: 'string',
      describe: 'Read as a member of this group: --from applies where it has committed nothing',
    },
    count: { alias: 'n', type: 'number', describe: 'Exit after this many records' },
    exit: { alias: 'e', type: 'boolean', default: false, describe: 'Exit at the current end of the topics' },
    ...ISOLATION_OPTIONS,
    format: {
      type: 'string',
      default: '%v\\n',
      describe: '%t topic, %p partition, %o offset, %T time in ms, %k key, %v value, %h headers',
    },
    json: { type: 'boolean', default: false, describe: 'Print each record as a line of JSON' },
    decode: {
      type: 'boolean',
      default: false,
      describe: 'Decode keys and values; implied by the options for formats and schemas',
    },
    ...FORMAT_OPTIONS,
    ...DECODER_OPTIONS,
  },
  async run(context, args) {
    const { count: limit = Number.POSITIVE_INFINITY, group, topics } = args;
    if (!(limit >= 1)) throw new ToolError('--count: it must be a whole number from 1 on');
    if (group !== undefined && (args.partition !== undefined || args.exit)) {
      throw new ToolError(
        '--group: the group says which partitions are read; leave out --partition and --exit',
      );
    }
    const start = startOf(args.from);
    const format = args.json
      ? (record: ReadRecord) => Buffer.from(`${jsonLine(record)}\n`)
      : recordFormat(args.format);
    const streams = streamsOf(context);
    let exitCode = 0;
    const { keyFormat, valueFormat, decoderConfig, schemaRegistry, schema } = args;
    const decodes =
      args.decode || [keyFormat, valueFormat, decoderConfig, schemaRegistry, schema].some(Boolean);
    const linesOf = decodes
      ? await (await import('./decoded-lines.ts')).decodingPrinter(context, args, topics, () => {
          exitCode ||= INCOMPLETE;
        })
      : (records: readonly ReadRecord[]) => records.map(format);
    let taken = 0;
    let isOver = false;
    streams.onInterrupt(() => {
      isOver = true;
    });
    const heldBack = new HeldBack(context.runtime.clock);
    const tell = heldBackTeller(context);
    const options: ConsumeOptions = {
      onlyCommitted: readsOnlyCommitted(args),
      heldBack,
      onReset({ topic, partition, offset }, to) {
        // The offset 0 stands for the beginning.
        if (offset === 0) return;
        context.complain(
          `${partitionKey(topic, partition)} has no offset ${offset}, and is read on from ${to}.`,
        );
        if (to > offset) exitCode ||= INCOMPLETE;
      },
      isOver: () => isOver || taken >= limit,
      async take(records) {
        if (!args.exit) tell(heldBack.partitions);
        const wanted = records.slice(0, limit - taken);
        if (wanted.length === 0) return 0;
        taken += wanted.length;
        if (await streams.write(Buffer.concat(await linesOf(wanted)))) return wanted.length;
        if (group !== undefined) throw outputFailure(group);
        exitCode = 1;
        return 0;
      },
    };
    await withCluster(context, args, async client => {
      const watch = new PartitionWatch(client, async () => topics);
      if (group !== undefined) {
        if (start.offset !== undefined || start.timestamp >= 0) {
          throw new ToolError('--group: --from can only be beginning or end');
        }
        const reset = start.timestamp === LATEST ? LATEST : EARLIEST;
        await watch.look({ mayCreate: true });
        await consumeInGroup(client, group, topics, { ...options, reset, watch });
        return;
      }
      const positions = await startPositions(client, await watch.look(), args.partition, start, options);
      const ends = args.exit ? await positionsAt(client, positions, LATEST) : undefined;
      const endOf = new Map(ends?.map(each => [partitionKey(each.topic, each.partition), each.offset]));
      const isBeforeEnd = (each: Position): boolean =>
        each.offset < endOf.get(partitionKey(each.topic, each.partition))!;
      const isAtEnd = (next: readonly Position[]): boolean => {
        if (!args.exit) return false;
        const held = heldBack.partitions.filter(isBeforeEnd);
        if (next.filter(isBeforeEnd).length > held.length) return false;
        tell(held);
        if (held.length > 0) exitCode ||= INCOMPLETE;
        return true;
      };
      if (isAtEnd(positions)) return;
      const follows = !args.exit && args.partition === undefined;
      await consumePartitions(client, positions, {
        ...options,
        afterPoll: isAtEnd,
        watch: follows ? watch : undefined,
      });
    });
    return exitCode;
  },
});

/** Names each partition once, because transactions that are always long would otherwise fill the screen. */
function heldBackTeller(context: ToolContext): (held: readonly HeldPartition[]) => void {
  const told = new Set<string>();
  return held => {
    for (const { topic, partition, offset, heldOffsets } of held) {
      const name = partitionKey(topic, partition);
      if (!told.has(name))
        context.complain(heldBackText(heldOffsets, ` of ${name}, from offset ${offset} on`));
      told.add(name);
    }
  };
}

/**
 * The parsed value of `--from`: an offset, a timestamp, or Kafka's special timestamp for the earliest or latest offset.
 */
interface Start {
  readonly offset?: Offset;
  readonly timestamp: number;
}

function startOf(text: string): Start {
  if (text === 'beginning' || text === 'earliest') return { timestamp: EARLIEST };
  if (text === 'end' || text === 'latest') return { timestamp: LATEST };
  if (/^\d{1,15}$/.test(text)) return { offset: Number(text), timestamp: EARLIEST };
  const timestamp = parseTime(text);
  if (timestamp !== undefined) return { timestamp };
  throw new ToolError(`--from ${text}: it must be beginning, end, an offset, or a time as 2026-01-31T08:00Z`);
}

async function startPositions(
  client: ClusterClient,
  all: readonly TopicPartition[],
  partition: number | undefined,
  { offset, timestamp }: Start,
  options: ConsumeOptions,
): Promise<Position[]> {
  const partitions = all.filter(each => partition === undefined || each.partition === partition);
  if (partitions.length === 0) throw new ToolError(`--partition: there is no partition ${partition}`);
  if (offset === undefined) return positionsAt(client, partitions, timestamp, options);
  // A reader beyond the end of a shorter partition would go back to its beginning.
  const ends = await positionsAt(client, partitions, LATEST);
  return ends.map(end => ({ ...end, offset: min64(offset, end.offset) }));
}
