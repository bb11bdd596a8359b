import type { HostAndPort, SendOptions } from '../connection/network-client.ts';
import type { Api } from '../../protocol/api.ts';
import { Errors } from '../../protocol/errors.ts';
import { FIND_COORDINATOR } from '../../protocol/messages/10-find-coordinator.ts';
import {
  INIT_PRODUCER_ID,
  type InitProducerIdResponse,
} from '../../protocol/messages/22-init-producer-id.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import { type ClusterClient, failOn, type Failure, hasCode, topLevel } from './cluster-client.ts';
import { RetryTimer } from './retry-timer.ts';

/** The key types of FindCoordinator. */
export const CoordinatorKind = { GROUP: 0, TRANSACTION: 1 } as const;
export type CoordinatorKind = (typeof CoordinatorKind)[keyof typeof CoordinatorKind];
const RETRY_TIMEOUT_MS = 30_000;

/** Errors of a coordinator that has moved, is loading, is ending a transaction or cannot be reached. */
const RETRIABLE: ReadonlySet<number> = new Set([
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.NOT_COORDINATOR,
  Errors.CONCURRENT_TRANSACTIONS,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
]);

/** Finds the broker that coordinates a group or a transactional id. */
export async function findCoordinator(
  client: ClusterClient,
  key: string,
  kind: CoordinatorKind = CoordinatorKind.GROUP,
): Promise<HostAndPort & { readonly id: number }> {
  const answer = await client.ask(
    `find the coordinator of ${kind === CoordinatorKind.GROUP ? 'group' : 'transactional id'} ${key}`,
    FIND_COORDINATOR,
    version => (version >= 4 ? { keyType: kind, coordinatorKeys: [key] } : { key, keyType: kind }),
    response => response.coordinators[0] ?? response,
  );
  const { nodeId, host, port } = answer.coordinators[0] ?? answer;
  return { id: nodeId, host, port };
}

/**
 * Sends a request to the coordinator of `key`, which is a group id unless `kind` says otherwise. After a retriable
 * error it looks the coordinator up again. The other parameters are those of {@link ClusterClient.ask}.
 */
export async function askCoordinator<Req extends Message, Res extends Message>(
  client: ClusterClient,
  key: string,
  what: string,
  api: Api<Req, Res>,
  body: Input<Req> | ((version: number) => Input<Req>),
  failure: (response: Infer<Res>) => Failure | undefined,
  { kind, ...options }: Partial<SendOptions> & { readonly kind?: CoordinatorKind } = {},
): Promise<Infer<Res>> {
  const retry = new RetryTimer(client.runtime, Math.min(RETRY_TIMEOUT_MS, client.retryTimeoutMs));
  for (;;) {
    try {
      const answer = await client.send(what, await findCoordinator(client, key, kind), api, body, options);
      failOn(what, failure(answer) ?? {});
      return answer;
    } catch (error) {
      if (!hasCode(error, RETRIABLE) || retry.isExpired || client.isClosed) throw error;
    }
    await retry.pause();
  }
}

/** Gets a producer id and epoch for a transactional id. This fences the id's earlier producer. */
export function takeTransactionalId(
  client: ClusterClient,
  id: string,
  what: string,
  transactionTimeoutMs: number,
): Promise<InitProducerIdResponse> {
  return askCoordinator(
    client,
    id,
    what,
    INIT_PRODUCER_ID,
    { transactionalId: id, transactionTimeoutMs },
    topLevel,
    { kind: CoordinatorKind.TRANSACTION },
  );
}
