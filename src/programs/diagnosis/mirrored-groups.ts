import { copyRecordOf, selectsGroup } from '../../broker/metadata/mirrors.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { mirrorStates } from '../../common/client/admin/configs.ts';
import { listGroupsAt } from '../../common/client/admin/groups.ts';
import { describeMirrors } from '../../common/client/admin/mirrors.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { findCoordinator } from '../../common/client/cluster/coordinator.ts';
import type { CommittedOffset } from '../../common/client/cluster/group-offsets.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { ifGiven, orRefusal } from './refusals.ts';

/** A mirror that overwrites the offsets of a group in `topics`, provided that its source has the group. */
interface Overwriter {
  readonly mirror: string;
  readonly topics: readonly string[];
  /** `false` if the mirror is paused, if the user may not describe it, or if it may leave the group alone. */
  readonly isCopying: boolean;
}

/** The offsets that the group has now. */
type Offsets = readonly CommittedOffset[];

/**
 * Returns the warnings for a reset of `group` in `topics`. Throws {@link ToolError} if a running mirror has evidently
 * copied these offsets, because its next checkpoint would undo the reset.
 */
export async function checkMirroredReset(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
  present: Offsets,
): Promise<string[]> {
  const overwriters = await overwritersOf(client, group, topics, present);
  const copying = overwriters.find(
    each => each.isCopying && present.some(({ topic }) => each.topics.includes(topic)),
  );
  if (copying !== undefined) {
    throw new ToolError(
      `The mirror ${copying.mirror} copies the offsets of group ${group}, and would undo this within seconds. Reset ` +
        `the group at the source, or run 'odradek mirror promote ${copying.mirror}' first. If the source has no such ` +
        'group, delete the group here, and then reset it.',
    );
  }
  return overwriters.map(
    ({ mirror }) =>
      `If the source of the mirror ${mirror} has a group ${group}, the mirror overwrites these offsets, until the ` +
      'group has had members in this cluster.',
  );
}

/** The warnings for the deletion of a group. It is not refused: a group that the source has deleted stays here. */
export async function mirroredDeletionWarnings(
  client: ClusterClient,
  group: string,
  present: Offsets,
): Promise<string[]> {
  const topics = [...new Set(present.map(({ topic }) => topic))];
  return (await mirrorsSelecting(client, group, topics)).map(
    ({ mirror }) => `If the source of the mirror ${mirror} has a group ${group}, the mirror copies it again.`,
  );
}

/** As the group's coordinator decides it: a group that consumers have used in this cluster keeps its offsets. */
async function overwritersOf(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
  present: Offsets,
): Promise<Overwriter[]> {
  const mirrors = await mirrorsSelecting(client, group, topics);
  if (mirrors.length === 0) return [];
  const listed = await listGroupsAt(client, await findCoordinator(client, group));
  const own = listed.find(({ id }) => id === group);
  const hadMembers = own !== undefined && (own.type.toLowerCase() !== 'classic' || own.protocolType !== '');
  if (hadMembers) return [];
  // A consumer without membership shows only by its leader epochs. A reset removes those, so it is no proof of safety.
  const isUsedHere = present.some(({ leaderEpoch = -1 }) => leaderEpoch >= 0);
  return mirrors.map(each => ({ ...each, isCopying: each.isCopying && !isUsedHere }));
}

async function mirrorsSelecting(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
): Promise<Overwriter[]> {
  if (topics.length === 0) return [];
  const mirrors = await orRefusal(describeMirrors(client));
  if (mirrors instanceof KafkaError) {
    if (mirrors.code === Errors.UNSUPPORTED_VERSION) return [];
    const states = (await ifGiven(mirrorStates(client, topics)))?.values() ?? [];
    const names = new Set([...states].flatMap(state => copyRecordOf(state)?.mirror ?? []));
    return Array.from(names, mirror => ({ mirror, topics, isCopying: false }));
  }
  return mirrors.flatMap(({ name, state, selection, topics: copies }) => {
    const copied = copies.filter(each => each.state === 'copying' && topics.includes(each.name));
    if (copied.length === 0 || !selectsGroup(selection, group)) return [];
    return [{ mirror: name, topics: copied.map(each => each.name), isCopying: state === 'copying' }];
  });
}
