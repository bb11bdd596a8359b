import { type Int64, sub64 } from '../../base/int64.ts';
import { within } from '../../runtime/waits.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { KafkaError } from '../../protocol/errors.ts';
import { DESCRIBE_CLUSTER } from '../../protocol/messages/60-describe-cluster.ts';
import { AclOperationCode } from '../../security/acl/acl.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { askApiVersions } from './features.ts';
import { describeQuorum } from './quorum.ts';

/** The longest wait for all brokers together. The change itself is committed, so a slow broker fails no command. */
const PATIENCE_MS = 5_000;
const POLL_MS = 10;
/** The most brokers that are asked at a time. */
const ASKED_MAX = 32;

/**
 * Waits until every running broker has applied the changes of metadata that `client` has made. The controller answers a
 * change when it is committed, and brokers learn of it a little later: without this wait the next command of a script
 * could be told that a new topic does not exist.
 *
 * `extraMs` extends the wait for large changes. Brokers that cannot be asked are skipped. Never rejects with `KafkaError`.
 */
export async function awaitPropagation(client: ClusterClient, extraMs = 0): Promise<void> {
  if (!client.hasChangedMetadata || client.asksControllers) return;
  client.hasChangedMetadata = false;
  const wait = { isOver: false };
  try {
    await within(client.runtime.timers, PATIENCE_MS + extraMs, unlessRefused(awaitBrokers(client, wait)));
  } finally {
    wait.isOver = true;
  }
}

async function awaitBrokers(client: ClusterClient, wait: { readonly isOver: boolean }): Promise<void> {
  const { brokers, clusterAuthorizedOperations } = await client.ask(
    'describe the cluster',
    DESCRIBE_CLUSTER,
    { includeClusterAuthorizedOperations: true },
    topLevel,
  );
  // Asking the quorum without the right would leave a denial in the audit log. Without it, the target is the highest
  // offset of any broker.
  const mayAskQuorum = (clusterAuthorizedOperations & (1 << AclOperationCode.DESCRIBE)) !== 0;
  let target: Int64 = mayAskQuorum ? sub64((await describeQuorum(client)).highWatermark, 1) : -1;
  let applied = await appliedOffsets(client, brokers);
  if (!mayAskQuorum) for (const offset of applied.values()) if (offset > target) target = offset;
  for (;;) {
    const behind = [...applied].filter(([, offset]) => offset < target).map(([broker]) => broker);
    if (behind.length === 0 || wait.isOver) return;
    await client.pause(POLL_MS);
    applied = await appliedOffsets(client, behind);
  }
}

/** The last offset of the metadata log that each broker has applied. Brokers give it as the epoch of their features. */
async function appliedOffsets(
  client: ClusterClient,
  brokers: readonly HostAndPort[],
): Promise<Map<HostAndPort, Int64>> {
  const offsets = new Map<HostAndPort, Int64>();
  for (let first = 0; first < brokers.length; first += ASKED_MAX) {
    const asked = brokers.slice(first, first + ASKED_MAX).map(async broker => {
      offsets.set(broker, (await askApiVersions(client, broker)).finalizedFeaturesEpoch);
    });
    await Promise.all(asked.map(unlessRefused));
  }
  return offsets;
}

async function unlessRefused(work: Promise<void>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
  }
}
