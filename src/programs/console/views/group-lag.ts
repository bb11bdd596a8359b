import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { listGroupsAt } from '../../../common/client/admin/groups.ts';
import { shareOffsets } from '../../../common/client/admin/share-groups.ts';
import { type ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../common/client/cluster/group-offsets.ts';
import { LATEST } from '../../../common/client/cluster/list-offsets.ts';
import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OFFSET_FETCH } from '../../../common/protocol/messages/09-offset-fetch.ts';
import { within } from '../../../common/runtime/waits.ts';
import { type Progress, withRecordLags } from '../../diagnosis/record-lag.ts';
import type { GroupKind } from '../api.ts';
import { orRefusal } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { listAtCoordinators, offsetsOf, topicsOf } from './inventory.ts';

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

/** The groups that the user may describe, as far as their coordinators answer. `notes` says which are missing. */
export function groupsOf(session: UserSession): Promise<{ groups: KnownGroup[]; notes: string[] }> {
  const listAt = async (coordinator: HostAndPort): Promise<KnownGroup[]> =>
    (await listGroupsAt(session.client, coordinator)).map(({ id, type, state }) => {
      const kind = KINDS.find(each => each === type.toLowerCase()) ?? 'classic';
      return { id, kind, state, coordinator };
    });
  return session.cached('groups', async () => {
    const { items, notes } = await listAtCoordinators(
      session,
      'groups',
      InternalTopic.CONSUMER_OFFSETS,
      listAt,
    );
    // Two brokers may list a group whose coordinator is moving.
    return { groups: [...new Map(items.map(each => [each.id, each])).values()], notes };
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
      OFFSET_FETCH,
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

/** Adds the end offset and the lag to the entries of each group. It asks for each partition once. */
export async function withLags(
  session: UserSession,
  groups: readonly (readonly Progress[])[],
): Promise<Progress[][]> {
  const all = groups.flat();
  if (all.length === 0) return groups.map(() => []);
  // A group may still have offsets in a deleted topic, and one unknown topic would fail the look-up of all.
  const existing = new Set((await topicsOf(session)).map(({ name }) => name));
  const partitions = new Map(all.filter(({ topic }) => existing.has(topic)).map(each => [keyOf(each), each]));
  const ends = await offsetsOf(session, [...partitions.values()], LATEST);
  const ended = all.map(each => ({ ...each, end: ends.get(keyOf(each)) }));
  // An offset beyond the end is no lag, and must not hide that of other partitions in a sum.
  const measured = (await withRecordLags(session.client, ended)).map(each =>
    (each.lag ?? 0) < 0 ? { ...each, lag: 0 } : each,
  );
  let next = 0;
  return groups.map(own => own.map(() => measured[next++]!));
}

/** The partitions that a sum of lags leaves out, because no leader has told their end. */
export function unmeasured(progress: readonly Progress[]): Progress[] {
  return progress.filter(({ lag, uncommitted }) => lag === undefined && uncommitted === undefined);
}
