import { Errors } from '../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_PARTITIONS } from '../../../src/common/protocol/messages/37-create-partitions.ts';
import { type ClusterClient, NO_BROKER } from './cluster-client.ts';
import { Unanswered } from './protocol-connection.ts';

const GROUP_COORDINATOR = 0;
const TIMEOUT_MS = 1_000;

/** The member epochs with which a heartbeat joins and leaves a group. */
export const JOIN = 0;
export const LEAVE = -1;

/** The group does not know the member any more, which joins again. */
export const FORGOTTEN: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_MEMBER_ID,
  Errors.FENCED_MEMBER_EPOCH,
  Errors.FENCED_INSTANCE_ID,
  Errors.GROUP_ID_NOT_FOUND,
]);

/** The id of the broker that coordinates a group, if there is one. Rejects with {@link Unanswered}. */
export async function findCoordinator(cluster: ClusterClient, groupId: string): Promise<number | undefined> {
  const { coordinators } = await cluster.ask(NO_BROKER, FIND_COORDINATOR, () => ({
    keyType: GROUP_COORDINATOR,
    coordinatorKeys: [groupId],
  }));
  const found = coordinators[0];
  return found?.errorCode === Errors.NONE ? found.nodeId : undefined;
}

/** Tries once to add a partition to the topic of a group, if it exists and has fewer than `partitionsMax`. */
export async function addPartition(
  cluster: ClusterClient,
  name: string,
  partitionsMax: number,
): Promise<void> {
  const count = cluster.partitionsOf(name).length + 1;
  if (count === 1 || count > partitionsMax) return;
  try {
    await cluster.ask(
      NO_BROKER,
      CREATE_PARTITIONS,
      () => ({ topics: [{ name, count, assignments: null }], timeoutMs: TIMEOUT_MS }),
      { timeoutMs: 2 * TIMEOUT_MS },
    );
  } catch (error) {
    if (!(error instanceof Unanswered)) throw error;
  }
  cluster.forgetMetadata();
}
