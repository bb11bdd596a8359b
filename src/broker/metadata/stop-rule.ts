import type { NodeTrouble, StopCause } from '../../common/protocol/messages/30012-drain-nodes.ts';

/*
 * The one rule for stopping nodes. The controller grants drains by it, and the commands and the chart apply it to a
 * survey. Nodes can be spared unless their stop takes `min.insync.replicas` from a partition that has spare replicas,
 * or the majority from a quorum that has spare voters. Without spare members, a partition or the quorum pauses at every
 * stop, so waiting cannot help. A node that is down takes nothing, and can always be restarted.
 */

export interface StopPartition {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** The replicas that a reassignment is adding. They count only when they are in sync. */
  readonly adding: readonly number[];
  /** The replicas on a disk that is full or stalled. They can be in the ISR, but take no further record. */
  readonly stalled: readonly number[];
  /** The topic's `min.insync.replicas`. */
  readonly minimum: number;
}

export interface StopFacts {
  /** At least all partitions that have a replica on the nodes in question, each once. */
  readonly partitions: Iterable<StopPartition>;
  /** Why the cluster cannot count on a broker; `undefined` if it can. */
  troubleOf(brokerId: number): NodeTrouble | undefined;
  /** For each voter, why the metadata quorum cannot count on it; `undefined` if it can. */
  readonly voters: ReadonlyMap<number, NodeTrouble | undefined>;
}

/** A reason against a stop, or a pause that the stop causes. */
export interface StopFinding {
  readonly cause: StopCause;
  /** The node that has the trouble; -1 if the cause is no {@link NodeTrouble}. */
  readonly nodeId: number;
  /** The partitions concerned. Empty for a finding about the quorum. */
  readonly topics: { readonly name: string; readonly partitions: number[] }[];
}

/** Whether a finding is a pause, which does not forbid the stop. */
export function isPause({ cause }: { readonly cause: string }): boolean {
  return cause === 'alone' || cause === 'no-spare';
}

/** Whether a quorum of `voters` still has a majority when `absent` of them are down. */
export function keepsMajority(voters: number, absent: number): boolean {
  return 2 * (voters - absent) > voters;
}

/** Judges a stop of all `nodeIds` at once. They can be spared if all findings are pauses. */
export function judgeStop(facts: StopFacts, nodeIds: readonly number[]): StopFinding[] {
  const found = new Map<string, { cause: StopCause; nodeId: number; topics: Map<string, number[]> }>();
  for (const { topic, partition, replicas, isr, adding, stalled, minimum } of facts.partitions) {
    if (!isr.some(id => nodeIds.includes(id) && facts.troubleOf(id) !== 'down')) continue;
    const members = replicas.filter(id => isr.includes(id) || !adding.includes(id));
    const troubleOf = (id: number): NodeTrouble | undefined =>
      facts.troubleOf(id) ?? (stalled.includes(id) ? 'stalled' : isr.includes(id) ? undefined : 'behind');
    for (const { cause, nodeId } of judgeGroup(members, minimum, nodeIds, troubleOf)) {
      const key = `${cause} ${nodeId}`;
      if (!found.has(key)) found.set(key, { cause, nodeId, topics: new Map() });
      const { topics } = found.get(key)!;
      if (!topics.has(topic)) topics.set(topic, []);
      topics.get(topic)!.push(partition);
    }
  }
  const ofPartitions = Array.from(found.values(), ({ topics, ...finding }) => ({
    ...finding,
    topics: Array.from(topics, ([name, partitions]) => ({ name, partitions })),
  }));
  return [...ofPartitions, ...judgeQuorum(facts, nodeIds).map(finding => ({ ...finding, topics: [] }))];
}

/**
 * Judges the removal of a voter: the others need a majority among themselves. Drains count against it only if the voter
 * works, because one that is down adds nothing to the quorum that they have left.
 */
export function judgeRemoval(voters: StopFacts['voters'], removed: number): StopFinding[] {
  const troubled = [...voters].flatMap(([nodeId, cause]) =>
    nodeId === removed || cause === undefined || (cause === 'drained' && voters.get(removed) === 'down')
      ? []
      : [{ cause, nodeId, topics: [] }],
  );
  return keepsMajority(voters.size - 1, troubled.length) ? [] : troubled;
}

function judgeQuorum({ voters }: StopFacts, nodeIds: readonly number[]) {
  if (!nodeIds.some(id => voters.has(id) && voters.get(id) !== 'down')) return [];
  return judgeGroup([...voters.keys()], Math.floor(voters.size / 2) + 1, nodeIds, id => voters.get(id));
}

/** Judges the replicas of a partition, or the voters: a group that works while `needed` of its members do. */
function judgeGroup(
  members: readonly number[],
  needed: number,
  stopping: readonly number[],
  troubleOf: (id: number) => NodeTrouble | undefined,
): Pick<StopFinding, 'cause' | 'nodeId'>[] {
  const others = members.filter(id => !stopping.includes(id));
  if (others.length === 0) return [{ cause: 'alone', nodeId: -1 }];
  if (members.length <= needed) return [{ cause: 'no-spare', nodeId: -1 }];
  if (others.length < needed) return [{ cause: 'together', nodeId: -1 }];
  const troubled = others.flatMap(nodeId => {
    const cause = troubleOf(nodeId);
    return cause === undefined ? [] : [{ cause, nodeId }];
  });
  return others.length - troubled.length >= needed ? [] : troubled;
}
