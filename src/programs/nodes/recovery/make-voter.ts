import { ToolError } from '../../../common/base/tool-error.ts';
import {
  addVoter,
  configuredVoters,
  describeQuorum,
  type NewVoter,
  type QuorumState,
  removeVoter,
} from '../../../common/client/admin/quorum.ts';
import { healthOf, isFollowing } from '../../../common/client/admin/quorum-health.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { watchQuorum } from '../../diagnosis/current-voters.ts';

/**
 * Makes a running controller a voter, in place of the entry that its id has from a lost disk. Resolves to false if it
 * is a voter already. It may be repeated after an interruption, and may race with a controller that joins by itself.
 */
export async function makeVoter(
  client: ClusterClient,
  voter: NewVoter,
  onRemoved: (directoryId: string) => void,
): Promise<boolean> {
  const quorum = await describeQuorum(client);
  if (votes(quorum, voter)) return false;
  const earlier = quorum.voters.find(({ replicaId }) => replicaId === voter.voterId);
  if (earlier !== undefined) {
    if (!(await mayReplace(client, voter))) return false;
    await removeVoter(client, voter.voterId, earlier.replicaDirectoryId).catch(error => {
      if (!(error instanceof KafkaError && error.code === Errors.VOTER_NOT_FOUND)) throw error;
    });
    onRemoved(earlier.replicaDirectoryId);
  }
  await addVoter(client, voter).catch(async error => {
    const isDuplicate = error instanceof KafkaError && error.code === Errors.DUPLICATE_VOTER;
    if (!isDuplicate || !votes(await describeQuorum(client), voter)) throw error;
  });
  return true;
}

/** A static voter may be listed without a directory id. Any node with its id votes then. */
function votes({ voters }: QuorumState, { voterId, voterDirectoryId }: NewVoter): boolean {
  return voters.some(
    ({ replicaId, replicaDirectoryId }) =>
      replicaId === voterId && (replicaDirectoryId === voterDirectoryId || replicaDirectoryId === ZERO_UUID),
  );
}

/** Throws {@link ToolError} unless the earlier voter is gone and `voter` runs. False: `voter` has joined meanwhile. */
async function mayReplace(client: ClusterClient, voter: NewVoter): Promise<boolean> {
  const { voterId: id, voterDirectoryId } = voter;
  const { state, current } = await watchQuorum(client);
  if (votes(state, voter)) return false;
  if (current.includes(id)) {
    throw new ToolError(
      `another running controller has the id ${id} and is a voter. Stop that one for good, or give this one another node.id`,
    );
  }
  if (!healthOf(state).observers.some(each => each.directoryId === voterDirectoryId && isFollowing(each)))
    throw notFollowing(id);
  return true;
}

/**
 * Finds the controller with this id among the nodes that follow the leader. Its address is that of its id in the voter
 * set, or else in `controller.quorum.voters`. Throws {@link ToolError} if it does not run, or has no known address.
 */
export async function runningController(client: ClusterClient, id: number): Promise<NewVoter> {
  const quorum = await describeQuorum(client);
  const { voters, observers } = healthOf(quorum);
  const running = [...voters, ...observers].filter(each => each.id === id && isFollowing(each));
  // The entry of a lost disk may have fetched a few seconds ago, so the latest fetch decides.
  const [node] = running.sort((a, b) => a.silentMs - b.silentMs);
  if (node === undefined) throw notFollowing(id);
  const identity = { voterId: id, voterDirectoryId: node.directoryId };
  if (voters.some(each => each.id === id))
    return { ...identity, listeners: [...(quorum.listeners.get(id) ?? [])] };
  for (const [brokerId, address] of await client.brokers()) {
    const listeners = (await configuredVoters(client, { id: brokerId, ...address })).get(id);
    if (listeners !== undefined) return { ...identity, listeners: [listeners] };
  }
  throw new ToolError(
    `the cluster does not know a controller address of node ${id}. If it is a controller, run this command on its ` +
      'machine, with -c and its configuration file in place of the id',
  );
}

function notFollowing(id: number): ToolError {
  return new ToolError(
    `node ${id} does not follow the leader of the quorum. Start it, or read its log if it runs, and run this command again`,
  );
}
