import type { TopicPartition } from '../../src/broker/log/format/topic-partition.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { ClusterNode } from './sim-node.ts';
import type { World } from './world.ts';
import { reassignmentRequest } from '../support/wire/reassignment-request.ts';

const PREFERRED_ELECTION = 0;
const CALL_MS = 1_000;
const RETRY_MS = 50;

/** Whether a node leads a partition, by its own metadata. */
export function leads({ server }: ClusterNode, { topic, partition }: TopicPartition): boolean {
  return server?.services?.replicaManager.partition(topic, partition)?.isLeader === true;
}

/** A running member of a partition's ISR, other than `node`. */
export function successorOf(world: World, node: ClusterNode, { topic, partition }: TopicPartition) {
  const isr = world.metadata()?.topics.partition(topic, partition)?.isr ?? [];
  return isr.map(id => world.node(id)).find(each => each !== node && each.isUp);
}

/** Gives the partitions that `node` leads to other members of their ISRs. Returns the partitions that have one. */
export function moveLeadersFrom(
  world: World,
  steps: ScenarioSteps,
  node: ClusterNode,
  isWanted: (where: TopicPartition) => boolean = () => true,
): TopicPartition[] {
  const moved: TopicPartition[] = [];
  for (const { isLeader, topicPartition } of [
    ...(node.server?.services?.replicaManager.partitions() ?? []),
  ]) {
    const successor =
      isLeader && isWanted(topicPartition) ? successorOf(world, node, topicPartition) : undefined;
    if (successor === undefined) continue;
    moveLeader(world, steps, topicPartition, successor);
    moved.push(topicPartition);
  }
  return moved;
}

/**
 * Makes `node` the leader of a partition as an operator does: as its first replica, and by an election. No process ends
 * and no connection closes. Tries until `node` leads or the scenario is over.
 */
export function moveLeader(
  world: World,
  steps: ScenarioSteps,
  where: TopicPartition,
  node: ClusterNode,
): void {
  const { topic, partition } = where;
  const now = world.metadata()?.topics.partition(topic, partition);
  if (now?.leader === node.id) return;
  steps.later(RETRY_MS, () => moveLeader(world, steps, where, node));
  const controller = world.activeController();
  const active = controller?.server?.controllerServices?.controller;
  if (now === undefined || active === undefined || controller!.process.isPaused) return;
  // A new order of the replicas would take the place of a reassignment that is under way.
  if (!now.isr.includes(node.id) || now.addingReplicas.length + now.removingReplicas.length > 0) return;
  const replicas = [node.id, ...now.replicas.filter(id => id !== node.id)];
  const call =
    now.replicas[0] === node.id
      ? active.electLeaders({
          electionType: PREFERRED_ELECTION,
          topicPartitions: [{ topic, partitions: [partition] }],
          timeoutMs: CALL_MS,
        })
      : active.alterPartitionReassignments(
          reassignmentRequest(topic, partition, replicas, { timeoutMs: CALL_MS }),
        );
  void call.catch(() => {});
}
