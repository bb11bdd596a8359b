import type { NodeTrouble, StopCause } from '../../common/protocol/messages/30012-drain-nodes.ts';

/*
 * The one rule for stopping nodes. The controller grants drains by it, and the commands and the chart apply it to a
 * survey. A stop is refused if it takes from clients what another order of stops would keep:
 *
 * | the partition has                        | these healthy replicas must remain | so clients can     |
 * |------------------------------------------|------------------------------------|--------------------|
 * | more replicas than `min.insync.replicas` | `min.insync.replicas`              | write and read     |
 * | two or more, but not more than that      | one                                | read               |
 * | one replica                              | none                               | only wait          |
 *
 * The quorum must keep its majority, unless it loses that at any stop. Nodes that are down can always be stopped,
 * and so can all brokers at once, as on a single machine.
 */

export interface StopPartition {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** The replicas that a reassignment is adding. */
  readonly adding: readonly number[];
  /** The replicas that a reassignment is removing. */
  readonly removing: readonly number[];
  /** The replicas on a disk that is full or stalled. They can be in the ISR, but take no further record. */
  readonly stalled: readonly number[];
  /** The topic's `min.insync.replicas`. */
  readonly minimum: number;
}

export interface StopFacts {
  /** At least all partitions that have a replica on the nodes in question, each once. */
  readonly partitions: Iterable<StopPartition>;
  /** The registered brokers. */
  readonly brokerIds: readonly number[];
  /** Why the cluster cannot count on a broker; `undefined` if it can. */
  troubleOf(brokerId: number): NodeTrouble | undefined;
  /** For each voter, why the metadata quorum cannot count on it; `undefined` if it can. */
  readonly voters: ReadonlyMap<number, NodeTrouble | undefined>;
}

/** A reason against a stop, or an interruption of clients that no order of stops avoids. */
export interface StopFinding {
  readonly cause: StopCause;
  /** The node that has the trouble; -1 if the cause is no {@link NodeTrouble}. */
  readonly nodeId: number;
  /** The partitions concerned. Empty for a finding about the quorum. */
  readonly topics: { readonly name: string; readonly partitions: number[] }[];
}

/** Whether a finding is an unavoidable interruption, which does not forbid the stop. JSON calls it a `pause`. */
export function isPause({ cause }: { readonly cause: string }): boolean {
  return cause === 'alone' || cause === 'no-spare';
}

/** Whether a quorum of `voters` still has a majority when `absent` of them are down. */
export function keepsMajority(voters: number, absent: number): boolean {
  return 2 * (voters - absent) > voters;
}

/** Judges a stop of all `nodeIds` at once. They may stop if {@link isPause} holds for all findings. */
export function judgeStop(facts: StopFacts, nodeIds: readonly number[]): StopFinding[] {
  const found = new Map<string, { cause: StopCause; nodeId: number; topics: Map<string, number[]> }>();
  const isLast = facts.brokerIds.every(id => nodeIds.includes(id) || facts.troubleOf(id) === 'down');
  for (const each of facts.partitions) {
    const { topic, partition, isr, stalled, minimum } = each;
    if (!isr.some(id => nodeIds.includes(id) && facts.troubleOf(id) !== 'down')) continue;
    const members = membersOf(each);
    const troubleOf = (id: number): NodeTrouble | undefined =>
      facts.troubleOf(id) ?? (stalled.includes(id) ? 'stalled' : isr.includes(id) ? undefined : 'behind');
    const ofWrites = judgeGroup(members, minimum, nodeIds, troubleOf);
    const ofReads = ofWrites.some(isPause) ? judgeReads(members, nodeIds, troubleOf, isLast) : [];
    for (const { cause, nodeId } of ofReads.length > 0 ? ofReads : ofWrites) {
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

/** The replicas that a stop may wait for. A copy in progress counts only if it raises the replication factor. */
function membersOf({ replicas, isr, adding, removing }: StopPartition): number[] {
  const copying = adding.filter(id => !isr.includes(id));
  const present = replicas.filter(id => !copying.includes(id));
  return [...present, ...copying.slice(removing.length)];
}

function judgeQuorum({ voters }: StopFacts, nodeIds: readonly number[]) {
  if (!nodeIds.some(id => voters.has(id) && voters.get(id) !== 'down')) return [];
  return judgeGroup([...voters.keys()], Math.floor(voters.size / 2) + 1, nodeIds, id => voters.get(id));
}

/**
 * The reasons against a stop that would take a partition offline. `isLast` says that no other broker runs after the
 * stop.
 */
function judgeReads(
  members: readonly number[],
  stopping: readonly number[],
  troubleOf: (id: number) => NodeTrouble | undefined,
  isLast: boolean,
): Pick<StopFinding, 'cause' | 'nodeId'>[] {
  if (members.some(id => !stopping.includes(id))) return judgeGroup(members, 1, stopping, troubleOf);
  return members.length > 1 && !isLast ? [{ cause: 'together', nodeId: -1 }] : [];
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
