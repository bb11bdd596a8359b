import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { TlsStores } from './tls-stores.ts';

/**
 * Tries the stores of a starting node. Rejects with `KafkaError` INVALID_CONFIG if TLS keeps it from its quorum,
 * whatever the other nodes do. Any other failed handshake is only logged: the other nodes may have other stores.
 *
 * `voters` are the voters that the node knows. `whenCaughtUp` resolves when its controller has read the metadata.
 */
export async function requireQuorumTls(
  tls: TlsStores,
  config: KafkaConfig,
  voters: readonly { readonly id: number }[],
  whenCaughtUp: Promise<void> | undefined,
): Promise<void> {
  tls.tryHandshakes();
  const listenerName = config.controllerListenerNames[0];
  if (listenerName === undefined || tls.listener(listenerName) === undefined) return;
  let problem: string | undefined;
  if (voters.length !== 1 || voters[0]!.id !== config.nodeId) {
    problem = tls.trustsNobody(listenerName);
  } else if (config.processRoles.has('broker')) {
    // The broker connects to its own controller, and the metadata may name other stores than the file.
    await whenCaughtUp;
    problem = await tls.refusesItself(listenerName);
  }
  if (problem !== undefined) throw new KafkaError(Errors.INVALID_CONFIG, problem);
}
