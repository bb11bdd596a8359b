import type { PartitionDescription } from '../../../common/client/admin/topics.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { keepsMajority, partitionsThatNeed, replicasBehind, withoutBrokers } from '../stop-safety.ts';
import type { ClusterSurvey } from './cluster-survey.ts';
import { someOf } from '../some-of.ts';
import type { Obstacle } from './obstacle.ts';

/**
 * Lists the reasons not to stop node `id` now; it may be stopped if there are none. All other nodes must be in sync.
 * The node itself need not be, so that a node that fails after its move can go back.
 */
export function obstaclesToStop(survey: ClusterSurvey, id: number): Obstacle[] {
  return [...survey.gaps, ...unsettled(survey, id), ...pauses(survey, id)];
}

/** Lists the nodes that are behind, other than `except`, and the partitions that are changing. */
export function unsettled(survey: ClusterSurvey, except?: number): Obstacle[] {
  const others = survey.nodes.filter(({ id }) => id !== except);
  const down = others.filter(({ broker }) => broker === 'down').map(({ id }) => id);
  const behind = new Map<number, PartitionDescription[]>();
  for (const partition of withoutBrokers(survey.partitions, down)) {
    for (const id of replicasBehind(partition)) {
      if (!behind.has(id)) behind.set(id, []);
      behind.get(id)!.push(partition);
    }
  }
  const leaderless = survey.partitions.filter(
    ({ leader, replicas }) => leader < 0 && replicas.some(id => id !== except),
  );
  return [
    ...others.flatMap(({ id, broker }) => {
      const state = broker === 'down' ? 'does not answer, and is a replica of' : 'is not in sync for';
      return about('wait', `broker ${id} ${state}`, namesOf(behind.get(id) ?? []));
    }),
    ...others
      .filter(({ controller }) => controller === 'behind')
      .map(({ id }) => plain('wait', `controller ${id} is down, or has not caught up with the metadata log`)),
    ...about('wait', 'there is no leader for', namesOf(leaderless)),
    ...about('wait', 'a reassignment is running for', survey.reassigning),
  ];
}

/** Lists the interruptions that a stop of node `id` causes even when all nodes are in sync. */
export function pauses({ partitions, minimums, nodes }: ClusterSurvey, id: number): Obstacle[] {
  const allInSync = partitions.map(each => ({ ...each, isr: each.replicas }));
  const needing = partitionsThatNeed(id, allInSync, minimums);
  const single = needing.filter(({ replicas }) => replicas.length === 1);
  const strict = needing.filter(({ replicas }) => replicas.length > 1);
  const voters = nodes.filter(({ controller }) => controller !== null);
  const losesMajority = voters.some(each => each.id === id) && !keepsMajority(voters.length, 1);
  const majority = `the metadata quorum has no majority without controller ${id}, so no leader is elected while it is down`;
  return [
    ...about('pause', `broker ${id} has the only replica of`, namesOf(single)),
    ...about(
      'pause',
      `without broker ${id}, min.insync.replicas refuses writes with acks=all to`,
      namesOf(strict),
    ),
    ...(losesMajority ? [plain('pause', majority)] : []),
  ];
}

/** One obstacle whose reason ends with the names, or none if there are no names. */
function about(kind: Obstacle['kind'], start: string, names: readonly string[]): Obstacle[] {
  return names.length === 0 ? [] : [{ kind, reason: `${start} ${someOf(names)}`, names }];
}

function plain(kind: Obstacle['kind'], reason: string): Obstacle {
  return { kind, reason, names: [] };
}

function namesOf(partitions: readonly PartitionDescription[]): string[] {
  return partitions.map(({ topic, partition }) => partitionKey(topic, partition));
}
