import { setTimeout as sleep } from 'node:timers/promises';
import { targetName } from '../processes/broker-target.ts';
import {
  electPreferredLeaders,
  leadersOf,
  reassign,
  waitForReassignment,
} from '../processes/cluster-process-admin.ts';
import type { ClusterNode } from '../processes/cluster-process.ts';
import type { Arena } from './arena.ts';

/** Acknowledgements of a node that was taken away may still be on their way through sockets and pipes. */
const IN_FLIGHT_MS = 500;
export const START_MS = targetName() === 'odradek' ? 60_000 : 120_000;

/** Takes a node away by `take`, waits for the others to go on without it, and brings it back. */
export async function without(
  arena: Arena,
  node: ClusterNode,
  take: () => Promise<unknown>,
  mend: () => Promise<unknown> = async () => {},
): Promise<void> {
  await take();
  await waitForOthers(arena);
  await mend();
  await node.process.start();
  await arena.waitUntilHealthy(START_MS + 40_000);
}

/** Waits until everything is acknowledged by others than the node that was just taken away. */
export async function waitForOthers(arena: Arena): Promise<void> {
  await sleep(IN_FLIGHT_MS);
  await arena.waitForProgress(performance.now());
}

/** The replicas of each partition, the first one last: every partition gets another preferred leader. */
export async function rotatedReplicas(
  arena: Pick<Arena, 'cluster'>,
  topic: string,
): Promise<Map<number, readonly number[]>> {
  const { topics } = await arena.cluster.metadata([topic]);
  const partitions = topics[0]?.partitions ?? [];
  return new Map(
    partitions.map(({ partitionIndex, replicaNodes: [first = -1, ...others] }) => [
      partitionIndex,
      [...others, first],
    ]),
  );
}

/** Gives every partition another preferred leader and elects it. */
export async function moveLeaders(arena: Pick<Arena, 'cluster' | 'topics'>): Promise<void> {
  for (const topic of arena.topics) {
    const before = await leadersOf(arena.cluster, topic);
    const replicas = await rotatedReplicas(arena, topic);
    await reassign(arena.cluster, topic, replicas);
    await waitForReassignment(arena.cluster, topic, replicas);
    await electPreferredLeaders(arena.cluster, topic);
    const after = await leadersOf(arena.cluster, topic);
    const wanted = after.map((_, partition) => replicas.get(partition)?.[0]);
    if (`${after}` !== `${wanted}`) throw new Error(`${topic} is led by ${after}, it was ${before}`);
  }
}
