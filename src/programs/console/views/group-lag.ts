import { type Int64, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import { listGroupsAt } from '../../../common/client/admin/groups.ts';
import { shareOffsets } from '../../../common/client/admin/share-groups.ts';
import { type ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../common/client/cluster/group-offsets.ts';
import { LATEST } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../../../common/protocol/messages/09-offset-fetch.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { GroupKind } from '../api.ts';
import { orRefusal } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { offsetsOf, topicsOf } from './inventory.ts';
import { findMarkers } from './markers.ts';

/** The most groups in one OffsetFetch. */
const GROUPS_AT_ONCE = 200;
/** A broker holds a request for a share group's offsets much longer than this while their partition has no leader. */
const SHARE_PATIENCE_MS = 3_000;
const KINDS: readonly GroupKind[] = ['consumer', 'share', 'streams'];

export interface KnownGroup {
  readonly id: string;
  readonly kind: GroupKind;
  readonly state: string;
  /** The broker that has listed the group. */
  readonly coordinator?: HostAndPort;
}

/** A group's place in one partition. */
export interface Progress extends TopicPartition {
  /** `undefined` if the group has committed nothing. */
  readonly offset: Offset | undefined;
  readonly end?: Offset | undefined;
  /** The broker tells it for a share group, whose records finish in any order. */
  readonly lag?: Int64 | undefined;
}

/** The groups that the user may describe. */
export function groupsOf(session: UserSession): Promise<KnownGroup[]> {
  return session.cached('groups', async () => {
    const { client } = session;
    const lists = Array.from((await client.brokers()).values(), async coordinator =>
      (await listGroupsAt(client, coordinator)).map(({ id, type, state }) => {
        const kind = KINDS.find(each => each === type.toLowerCase()) ?? 'classic';
        return [id, { id, kind, state, coordinator }] as const;
      }),
    );
    // Two brokers may list a group whose coordinator is moving.
    return [...new Map((await Promise.all(lists)).flat()).values()];
  });
}

/** The offsets of each group, by its id. With `topic`, only the offsets in that topic are kept. */
export async function progressOf(
  session: UserSession,
  groups: readonly KnownGroup[],
  topic?: string,
): Promise<Map<string, Progress[] | KafkaError>> {
  const found = new Map<string, Progress[] | KafkaError>();
  const keep = (id: string, progress: Progress[] | KafkaError): void => {
    const isAll = topic === undefined || progress instanceof KafkaError;
    found.set(id, isAll ? progress : progress.filter(each => each.topic === topic));
  };
  const read = Array.from(new Set(groups.map(({ coordinator }) => coordinator)), async coordinator => {
    const own = groups.filter(each => each.coordinator === coordinator);
    for (let first = 0; first < own.length; first += GROUPS_AT_ONCE) {
      const part = own.slice(first, first + GROUPS_AT_ONCE);
      const together = await fetchTogether(
        session.client,
        coordinator,
        part.filter(({ kind }) => kind !== 'share'),
      );
      await Promise.all(
        part.map(async group =>
          keep(group.id, together.get(group.id) ?? (await orRefusal(fetchAlone(session, group)))),
        ),
      );
    }
  });
  await Promise.all(read);
  return found;
}

async function fetchAlone(session: UserSession, { id, kind }: KnownGroup): Promise<Progress[]> {
  const { client, lateGroups } = session;
  if (kind !== 'share') return [...(await committedOffsets(client, id)).values()];
  if (!lateGroups.has(id)) {
    const reading = shareOffsets(client, id);
    const offsets = await within(client.runtime.timers, SHARE_PATIENCE_MS, reading);
    if (offsets !== undefined) return offsets;
    // Until this request has ended, the group's failure is reported at once, and no further requests pile up.
    const forget = (): boolean => lateGroups.delete(id);
    lateGroups.add(id);
    reading.then(forget, forget);
  }
  throw new KafkaError(
    Errors.REQUEST_TIMED_OUT,
    `cannot read the offsets of group ${id} in time: a partition of __share_group_state may have no leader`,
  );
}

/** A group whose coordinator has moved is left out, as are all if the broker is too old for such a request. */
async function fetchTogether(
  client: ClusterClient,
  coordinator: HostAndPort | undefined,
  groups: readonly KnownGroup[],
): Promise<Map<string, Progress[] | KafkaError>> {
  const found = new Map<string, Progress[] | KafkaError>();
  if (coordinator === undefined || groups.length === 0) return found;
  const what = 'read the offsets of groups';
  const answer = await orRefusal(
    client.send(
      what,
      coordinator,
      { request: OffsetFetchRequest, response: OffsetFetchResponse },
      { groups: groups.map(({ id }) => ({ groupId: id, topics: null })), requireStable: false },
      // Version 8 is the first for several groups, and version 10 identifies topics by id.
      { minVersion: 8, maxVersion: 9 },
    ),
  );
  if (answer instanceof KafkaError) {
    return answer.code === Errors.UNSUPPORTED_VERSION ? found : new Map(groups.map(({ id }) => [id, answer]));
  }
  for (const { groupId, errorCode, topics } of answer.groups) {
    if (errorCode === Errors.NOT_COORDINATOR) continue;
    const progress = topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ committedOffset }) => committedOffset >= 0)
        .map(each => ({ topic: name, partition: each.partitionIndex, offset: each.committedOffset })),
    );
    found.set(groupId, errorCode === Errors.NONE ? progress : new RefusedError(errorCode, what, undefined));
  }
  return found;
}

/** Returns a function that adds the end offset and the lag to any entry of `all`. It asks for each partition once. */
export async function lagMeter(
  session: UserSession,
  all: readonly Progress[],
): Promise<(progress: Progress) => Progress> {
  if (all.length === 0) return progress => progress;
  // A group may still have offsets in a deleted topic, and one unknown topic would fail the look-up of all.
  const existing = new Set((await topicsOf(session)).map(({ name }) => name));
  const partitions = new Map(all.filter(({ topic }) => existing.has(topic)).map(each => [keyOf(each), each]));
  const ends = await offsetsOf(session, [...partitions.values()], LATEST);
  const ranges = all.flatMap(({ topic, partition, offset, lag }) => {
    const end = ends.get(partitionKey(topic, partition));
    return offset === undefined || end === undefined || lag === 0 ? [] : [{ topic, partition, offset, end }];
  });
  const markers = await findMarkers(session.client, ranges);
  return progress => {
    const { offset } = progress;
    const end = ends.get(keyOf(progress));
    if (offset === undefined || end === undefined) return { ...progress, end };
    // A share group that has finished some of these offsets may have passed their markers too.
    const offsets = sub64(end, offset);
    if (progress.lag !== undefined && progress.lag !== offsets) return { ...progress, end };
    let count = 0;
    for (const marker of markers.get(keyOf(progress)) ?? []) if (marker >= offset && marker < end) count++;
    return { ...progress, end, lag: max64<Int64>(0, sub64(offsets, count)) };
  };
}

export function keyOf({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition);
}
