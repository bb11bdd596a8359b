import { isPause, type StopFinding } from '../../broker/metadata/stop-rule.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import type { Obstacle } from './obstacle.ts';
import { someOf } from './some-of.ts';

/** Puts a finding of the stop rule about `nodeIds` into words. */
export function stopObstacle(finding: StopFinding, nodeIds: readonly number[]): Obstacle {
  const kind = isPause(finding) ? 'pause' : 'wait';
  // The first few names show as many topics as possible, and internal topics come last.
  const names = finding.topics
    .flatMap(({ name, partitions }) =>
      partitions.map((partition, slot) => ({ name, partition, slot, rank: Number(name.startsWith('__')) })),
    )
    .sort((a, b) => a.rank - b.rank || a.slot - b.slot)
    .map(({ name, partition }) => partitionKey(name, partition));
  const reason = names.length === 0 ? ofQuorum(finding, nodeIds) : ofPartitions(finding, nodeIds, names);
  return { kind, reason, names };
}

/** `broker 1`, `brokers 1, 2`. */
export function nodesText(noun: string, ids: readonly number[]): string {
  return `${noun}${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`;
}

function ofPartitions(
  { cause, nodeId }: StopFinding,
  nodeIds: readonly number[],
  names: readonly string[],
): string {
  const partitions = someOf(names);
  const [is, has] = names.length === 1 ? ['is', 'it has'] : ['are', 'they have'];
  switch (cause) {
    case 'alone':
      return `${partitions} ${is} unavailable ${whileDown('broker', nodeIds)}, because ${has} no replica on another broker`;
    case 'no-spare':
      return `writes with acks=all to ${partitions} fail ${whileDown('broker', nodeIds)}, because fewer than min.insync.replicas replicas remain`;
    case 'together':
      return `${partitions} would have too few in-sync replicas without ${nodesText('broker', nodeIds)}`;
    case 'down':
      return `broker ${nodeId} is down, and is a replica of ${partitions}`;
    case 'silent':
      return `broker ${nodeId} does not answer, and is a replica of ${partitions}`;
    case 'drained':
      return `broker ${nodeId} is drained, and is a replica of ${partitions}`;
    case 'stalled':
      return `broker ${nodeId} has a full or stalled disk with a replica of ${partitions}`;
    default:
      return `broker ${nodeId} is not in sync for ${partitions}`;
  }
}

function whileDown(noun: string, ids: readonly number[]): string {
  return `while ${nodesText(noun, ids)} ${ids.length === 1 ? 'is' : 'are'} down`;
}

function ofQuorum({ cause, nodeId }: StopFinding, nodeIds: readonly number[]): string {
  if (isPause({ cause }))
    return `the controller quorum has no majority ${whileDown('node', nodeIds)}, so no leader can be elected and no topic can be changed`;
  if (cause === 'together')
    return `the controller quorum would lose its majority without ${nodesText('node', nodeIds)}`;
  if (cause === 'drained') return `controller ${nodeId} is drained`;
  return `controller ${nodeId} is down, or has not caught up with the metadata log`;
}
