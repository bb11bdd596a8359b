import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { FETCH } from '../../../common/protocol/messages/01-fetch.ts';

/** A version with the id of the replica at the top. Every broker of a KRaft cluster serves it. */
const FETCH_VERSION = 12;

/**
 * Probes another broker with a follower's Fetch of no partitions. Any program answers it at once, and it does not wait
 * behind the requests of clients. Rejects with the errors of {@link NetworkClient.send}.
 */
export async function probeBroker(
  client: NetworkClient,
  replicaId: number,
  address: HostAndPort | undefined,
  timeoutMs: number,
): Promise<void> {
  if (address === undefined) throw new KafkaError(Errors.BROKER_NOT_AVAILABLE);
  await client.send(address, FETCH, { replicaId, maxWaitMs: 0 }, { timeoutMs, maxVersion: FETCH_VERSION });
}
