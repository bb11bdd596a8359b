import type { Offset } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { LATEST, offsetsAt } from '../../common/client/cluster/list-offsets.ts';
import { keyOf, partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { addressKey, type HostAndPort } from '../../common/client/connection/network-client.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { orRefusal } from './refusals.ts';

/** The addresses of the brokers that may be asked, by id. */
export type Brokers = ReadonlyMap<number, HostAndPort>;

export interface LedPartition extends TopicPartition {
  /** The address of its leader. */
  readonly address: HostAndPort;
}

/** A partition in which `read_committed` consumers cannot read from `stable` up to `end`. */
export interface HeldPartition extends LedPartition {
  readonly stable: Offset;
  readonly end: Offset;
}

/** Leaves out the partitions whose leader is not one of `brokers`. */
export function ledBy(
  brokers: Brokers,
  partitions: readonly (TopicPartition & { readonly leader: number })[],
): LedPartition[] {
  return partitions.flatMap(({ topic, partition, leader }) => {
    const address = brokers.get(leader);
    return address === undefined ? [] : [{ topic, partition, address }];
  });
}

/**
 * Asks all leaders at once, each for all its partitions, and merges their answers by {@link partitionKey}. The error of
 * a request becomes the answer for its partitions.
 */
export async function askLeaders<Answer>(
  places: readonly LedPartition[],
  ask: (
    address: HostAndPort,
    own: LedPartition[],
  ) => Promise<Iterable<readonly [string, Answer | KafkaError]>>,
): Promise<Map<string, Answer | KafkaError>> {
  const asking = Array.from(Map.groupBy(places, ({ address }) => addressKey(address)).values(), async own => {
    const answers = await orRefusal(ask(own[0]!.address, own));
    return answers instanceof KafkaError ? own.map(each => [keyOf(each), answers] as const) : [...answers];
  });
  return new Map<string, Answer | KafkaError>((await Promise.all(asking)).flat());
}

/**
 * Finds the partitions with an open transaction, with two ListOffsets for each broker. That needs only Describe, and
 * costs a broker far less than a list of the producers of every partition. `unanswered` have no result.
 */
export async function findHeld(
  client: ClusterClient,
  places: readonly LedPartition[],
): Promise<{ held: HeldPartition[]; unanswered: LedPartition[] }> {
  const endOf = await lookUp(client, places, LATEST);
  const answered = places.filter(each => endOf(each) !== undefined);
  // Asked after the ends, so that a record that arrives in between does not look like an open transaction.
  const stableOf = await lookUp(client, answered, LATEST, true);
  const held = answered.flatMap(each => {
    const [stable, end] = [stableOf(each), endOf(each)!];
    return stable !== undefined && stable < end ? [{ ...each, stable, end }] : [];
  });
  return { held, unanswered: places.filter(each => stableOf(each) === undefined) };
}

/** The partitions whose first held record has a timestamp before `timeMs`. */
export async function heldSince(
  client: ClusterClient,
  held: readonly HeldPartition[],
  timeMs: number,
): Promise<HeldPartition[]> {
  const firstLaterOf = await lookUp(client, held, timeMs);
  return held.filter(each => {
    const offset = firstLaterOf(each);
    return offset !== undefined && (offset < 0 || offset > each.stable);
  });
}

async function lookUp(
  client: ClusterClient,
  places: readonly LedPartition[],
  timestamp: number,
  onlyCommitted = false,
): Promise<(place: TopicPartition) => Offset | undefined> {
  const found = await askLeaders(places, (address, own) => {
    const queries = own.map(({ topic, partition }) => ({ topic, partition, timestamp }));
    return offsetsAt(client, address, queries, onlyCommitted, true);
  });
  return place => {
    const answer = found.get(keyOf(place));
    return answer instanceof KafkaError ? undefined : answer?.offset;
  };
}
