import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { describeLogDirs, moveReplicas } from '../../../../common/client/admin/log-dirs.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import type { ReplicaMove } from './reassignment-file.ts';

/** The progress of a replica's move to another directory of its broker. */
export interface MoveState {
  readonly move: ReplicaMove;
  /** The replica's current directory; `undefined` if it is in no usable directory. */
  readonly current: string | undefined;
  /** The directory to which the replica is being copied. */
  readonly next: string | undefined;
  readonly isActive: boolean;
}

export async function findMoves(
  client: ClusterClient,
  moves: readonly ReplicaMove[],
): Promise<readonly MoveState[]> {
  if (moves.length === 0) return [];
  const { brokers } = await describeCluster(client, { withFenced: false });
  const directories = new Map(
    await Promise.all(
      brokers
        .filter(({ id }) => moves.some(({ broker }) => broker === id))
        .map(async broker => [broker.id, await describeLogDirs(client, broker)] as const),
    ),
  );
  return moves.map(move => {
    const holding = (isFuture: boolean): string | undefined =>
      directories
        .get(move.broker)
        ?.find(({ replicas }) =>
          replicas.some(
            each =>
              each.topic === move.topic && each.partition === move.partition && each.isFuture === isFuture,
          ),
        )?.path;
    const current = holding(false);
    const next = current === undefined ? undefined : holding(true);
    return { move, current, next, isActive: next !== undefined };
  });
}

export function moveLine({ move, current, next }: MoveState): string {
  const { topic, partition, broker, directory } = move;
  const name = partitionKey(topic, partition);
  if (current === undefined) {
    return (
      `Partition ${name} is not found in any live log dir on broker ${broker}. There is likely an offline log ` +
      'directory on the broker.'
    );
  }
  if (next === directory) return `Reassignment of replica ${name}-${broker} is still in progress.`;
  if (next !== undefined) {
    return `Partition ${name} on broker ${broker} is being moved to log dir ${next} instead of ${directory}.`;
  }
  if (current === directory) return `Reassignment of replica ${name}-${broker} completed successfully.`;
  return `Partition ${name} on broker ${broker} is not being moved from log dir ${current} to ${directory}.`;
}

const RETRY_MS = 100;

/** Starts moves between directories. Waits for replicas that do not exist on their broker yet. */
export async function startMoves(
  context: ToolContext,
  client: ClusterClient,
  moves: readonly ReplicaMove[],
  timeoutMs: number,
): Promise<void> {
  const { clock } = client.runtime;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let waiting = moves;
  while (waiting.length > 0) {
    const { brokers } = await describeCluster(client, { withFenced: false });
    const started = new Set<ReplicaMove>();
    for (const broker of brokers) {
      const own = waiting.filter(move => move.broker === broker.id);
      if (own.length === 0) continue;
      const begun = await moveReplicas(client, broker, own);
      for (const move of own) {
        if (!begun.includes(move)) continue;
        started.add(move);
        const name = partitionKey(move.topic, move.partition);
        context.print(
          `Successfully started moving log directory to ${move.directory} for replica ${name} with broker ${move.broker} `,
        );
      }
    }
    waiting = waiting.filter(move => !started.has(move));
    if (waiting.length > 0 && clock.monotonicMs() >= deadlineMs) {
      const names = waiting.map(each => `${partitionKey(each.topic, each.partition)}-${each.broker}`);
      const plural = names.length === 1 ? '' : 's';
      throw new ToolError(
        `Timed out before log directory move${plural} could be started for: ${names.join(',')}`,
      );
    }
    if (waiting.length > 0) await client.pause(RETRY_MS);
  }
}
