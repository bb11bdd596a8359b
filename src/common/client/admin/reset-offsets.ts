import { add64, type Offset } from '../../base/int64.ts';
import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { EARLIEST, LATEST, listOffsets, type Position, positionsAt } from '../cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { commitOffsets, committedOffsets } from '../cluster/group-offsets.ts';
import { findShareGroup, setShareOffsets, shareOffsets } from './share-groups.ts';
import { parseTime } from '../../base/text/time-text.ts';
import { ToolError } from '../../base/tool-error.ts';

/** The target of an offset reset. */
export type ResetTarget =
  /** A time in ms, or {@link EARLIEST} or {@link LATEST}. */
  | { readonly kind: 'time'; readonly timestamp: number }
  | { readonly kind: 'offset'; readonly offset: number }
  /** The committed offset plus `by`, which may be negative. */
  | { readonly kind: 'shift'; readonly by: number }
  /** The committed offset, or the end of the log if there is none. */
  | { readonly kind: 'current' };

/** The texts that {@link parseResetTarget} understands, for messages. */
export const RESET_TARGETS = 'beginning, end, an offset, a time, +N or -N';

export function parseResetTarget(text: string): ResetTarget | undefined {
  if (text === 'beginning' || text === 'earliest') return { kind: 'time', timestamp: EARLIEST };
  if (text === 'end' || text === 'latest') return { kind: 'time', timestamp: LATEST };
  if (/^[+-]\d{1,15}$/.test(text)) return { kind: 'shift', by: Number(text) };
  if (/^\d{1,15}$/.test(text)) return { kind: 'offset', offset: Number(text) };
  const timestamp = parseTime(text);
  return timestamp === undefined ? undefined : { kind: 'time', timestamp };
}

/** Returns the offsets of a group of any type, keyed by {@link partitionKey}, and the function that sets them. */
export async function resettableOffsets(client: ClusterClient, group: string) {
  if ((await findShareGroup(client, group)) === undefined)
    return { present: await committedOffsets(client, group), set: commitOffsets };
  const offsets = await shareOffsets(client, group);
  const present = new Map(
    offsets.map(({ offset, ...each }) => [
      partitionKey(each.topic, each.partition),
      { ...each, offset: offset ?? 0 },
    ]),
  );
  return { present, set: setShareOffsets };
}

/** Reads the current offsets of a group, by {@link partitionKey}. */
export type PresentOffsets = () => Promise<ReadonlyMap<string, { readonly offset: Offset }>>;

/** Computes the offsets that a reset would commit. It changes nothing. */
export async function planReset(
  client: ClusterClient,
  presentOffsets: PresentOffsets,
  partitions: readonly TopicPartition[],
  target: ResetTarget,
): Promise<Position[]> {
  if (partitions.length === 0) return [];
  switch (target.kind) {
    case 'time':
      return positionsAt(client, partitions, target.timestamp);
    case 'offset':
      return withinLogs(
        client,
        partitions.map(each => ({ ...each, offset: target.offset })),
      );
    case 'shift': {
      const committed = await presentOffsets();
      const shifted = partitions.map(({ topic, partition }) => {
        const current = committed.get(partitionKey(topic, partition));
        if (current === undefined) {
          throw new ToolError(
            `Cannot shift offset for partition ${partitionKey(topic, partition)} since there is no current committed offset`,
          );
        }
        return { topic, partition, offset: add64(current.offset, target.by) };
      });
      return withinLogs(client, shifted);
    }
    case 'current': {
      const committed = await presentOffsets();
      const ends = new Map<string, Offset>();
      for (const { topic, partition, offset } of await positionsAt(client, partitions, LATEST)) {
        ends.set(partitionKey(topic, partition), offset);
      }
      return partitions.map(({ topic, partition }) => {
        const key = partitionKey(topic, partition);
        return { topic, partition, offset: committed.get(key)?.offset ?? ends.get(key)! };
      });
    }
  }
}

/** Clamps each offset to the range from its log's start offset to its end offset. */
export async function withinLogs(client: ClusterClient, positions: readonly Position[]): Promise<Position[]> {
  const limit = async (timestamp: number): Promise<(position: Position) => Offset> => {
    const found = await listOffsets(
      client,
      positions.map(({ topic, partition }) => ({ topic, partition, timestamp })),
    );
    return ({ topic, partition }) => {
      const answer = found.get(partitionKey(topic, partition))!;
      if (answer instanceof KafkaError) throw answer;
      return answer.offset;
    };
  };
  const startOf = await limit(EARLIEST);
  const endOf = await limit(LATEST);
  return positions.map(position => {
    const start = startOf(position);
    const end = endOf(position);
    const { offset } = position;
    return { ...position, offset: offset < start ? start : offset > end ? end : offset };
  });
}
