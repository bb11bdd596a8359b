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
  const reason =
    names.length === 0 ? ofQuorum(finding, nodeIds) : `${ofPartitions(finding, nodeIds)} ${someOf(names)}`;
  return { kind, reason, names };
}

/** `broker 1`, `brokers 1, 2`. */
export function nodesText(noun: string, ids: readonly number[]): string {
  return `${noun}${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`;
}

function ofPartitions({ cause, nodeId }: StopFinding, nodeIds: readonly number[]): string {
  const own = nodesText('broker', nodeIds);
  switch (cause) {
    case 'alone':
      return nodeIds.length === 1 ? `${own} has the only replica of` : `${own} have all replicas of`;
    case 'no-spare':
      return `without ${own}, min.insync.replicas refuses writes with acks=all to`;
    case 'together':
      return `${own} together have more replicas than can be spared of`;
    case 'down':
      return `broker ${nodeId} is down, and is a replica of`;
    case 'silent':
      return `broker ${nodeId} does not answer, and is a replica of`;
    case 'drained':
      return `broker ${nodeId} is drained, and is a replica of`;
    case 'stalled':
      return `broker ${nodeId} has a full or stalled disk with a replica of`;
    default:
      return `broker ${nodeId} is not in sync for`;
  }
}

function ofQuorum({ cause, nodeId }: StopFinding, nodeIds: readonly number[]): string {
  const lost = `the metadata quorum has no majority without ${nodesText('node', nodeIds)}`;
  if (isPause({ cause })) return `${lost}, so no leader is elected meanwhile`;
  if (cause === 'together') return lost;
  if (cause === 'drained') return `controller ${nodeId} is drained`;
  return `controller ${nodeId} is down, or has not caught up with the metadata log`;
}
