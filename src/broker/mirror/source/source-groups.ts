import { mapLimited } from '../../../common/base/slots.ts';
import { describeClassicGroup, type ListedGroup, listGroupsAt } from '../../../common/client/admin/groups.ts';
import { type CommittedOffset, committedOffsets } from '../../../common/client/cluster/group-offsets.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import type { MirrorNote, MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import { note } from '../shared/notes.ts';
import { literalNames, selectsGroup } from '../shared/selection.ts';
import type { SourceCluster } from './source-cluster.ts';

/** So many requests are pipelined, because a source in another region answers each one late. */
const GROUPS_AT_ONCE = 100;

const REFUSALS: ReadonlyMap<number, string> = new Map([
  [Errors.GROUP_AUTHORIZATION_FAILED, 'the login needs Describe on this group. Its offsets are not copied'],
  [Errors.UNSTABLE_OFFSET_COMMIT, 'a transaction with offsets of this group is still open at the source'],
]);

export interface SourceGroup {
  readonly id: string;
  /** Empty if the source has not told it. */
  readonly state: string;
  readonly offsets: readonly CommittedOffset[];
}

export interface GroupReading {
  /** The selected groups that have offsets. */
  readonly groups: readonly SourceGroup[];
  /** The groups that could not be read. */
  readonly notes: readonly MirrorNote[];
  readonly shareGroups: readonly string[];
}

/**
 * Reads the committed offsets of the selected groups. A source lists only the groups that the login may see, so the
 * `known` ones are asked for by name. Rejects with `KafkaError`.
 */
export async function readGroups(
  source: SourceCluster,
  selection: MirrorSelection,
  known: Iterable<string>,
  requireStable = false,
): Promise<GroupReading> {
  const { client } = source;
  const found = new Map<string, Partial<ListedGroup> & { readonly from?: HostAndPort }>();
  for (const id of [...known, ...literalNames(selection.groups)]) found.set(id, {});
  const { brokers } = await source.describe([]);
  if (selection.groups.length > 0) {
    await Promise.all(
      brokers.map(async from => {
        for (const group of await listGroupsAt(client, from)) found.set(group.id, { ...group, from });
      }),
    );
  }
  const reading = { groups: [] as SourceGroup[], notes: [] as MirrorNote[], shareGroups: [] as string[] };
  const selected = [...found].filter(([id]) => selectsGroup(selection, id));
  await mapLimited(selected, GROUPS_AT_ONCE, async ([id, { type, state = '', from }]) => {
    if (type?.toLowerCase() === 'share') return void reading.shareGroups.push(id);
    try {
      const offsets = [...(await committedOffsets(client, id, { from, requireStable })).values()];
      if (offsets.length > 0) reading.groups.push({ id, state, offsets });
    } catch (error) {
      const text = REFUSALS.get(errorCodeOf(error));
      if (text !== undefined) reading.notes.push(note('problem', text, { group: id }));
      else if (errorCodeOf(error) !== Errors.GROUP_ID_NOT_FOUND) throw error;
    }
  });
  return reading;
}

/** The ids of the `groups` that have members at the source. Before Apache Kafka 2.6, a list of groups has no states. */
export async function groupsWithMembers(
  { client }: SourceCluster,
  groups: readonly SourceGroup[],
): Promise<Set<string>> {
  const ids = new Set<string>();
  await mapLimited(groups, GROUPS_AT_ONCE, async ({ id, state }) => {
    const hasMembers =
      state === ''
        ? (await describeClassicGroup(client, id)).members.length > 0
        : !/^(empty|dead)$/i.test(state);
    if (hasMembers) ids.add(id);
  });
  return ids;
}
