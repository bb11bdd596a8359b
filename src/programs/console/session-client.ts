import { silentLogger } from '../../common/base/logger.ts';
import { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { ConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort, SendOptions } from '../../common/client/connection/network-client.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import type { Api } from '../../common/protocol/api.ts';
import type { Infer, Input, Message } from '../../common/protocol/schema.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { HELD_APIS } from '../diagnosis/health/survey.ts';
import type { BrokerWatch } from './broker-watch.ts';

/**
 * A broker answers these APIs only when another node or the remote tier has answered. It answers the requests of a
 * connection in order, so on a shared connection one dead node would hold up every page of the session.
 */
const WAITING_APIS: readonly number[] = [
  ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS,
  ApiKeys.OFFSET_FETCH,
  ApiKeys.LIST_GROUPS,
  ApiKeys.DESCRIBE_GROUPS,
  ApiKeys.CONSUMER_GROUP_DESCRIBE,
  ApiKeys.SHARE_GROUP_DESCRIBE,
  ApiKeys.STREAMS_GROUP_DESCRIBE,
  ApiKeys.LIST_TRANSACTIONS,
  ApiKeys.DESCRIBE_TRANSACTIONS,
  ...HELD_APIS,
  ApiKeys.FETCH,
  ApiKeys.PRODUCE,
  ApiKeys.INIT_PRODUCER_ID,
  ApiKeys.CREATE_TOPICS,
  ApiKeys.CREATE_PARTITIONS,
  ApiKeys.DELETE_TOPICS,
  ApiKeys.DELETE_RECORDS,
  ApiKeys.INCREMENTAL_ALTER_CONFIGS,
  ApiKeys.OFFSET_COMMIT,
  ApiKeys.ALTER_SHARE_GROUP_OFFSETS,
  ApiKeys.DELETE_GROUPS,
];

/** A client with which a dead node delays only the answers that need that node. */
export class SessionClient extends ClusterClient {
  private readonly watch: BrokerWatch;

  constructor(
    runtime: Runtime,
    addresses: readonly HostAndPort[],
    security: ConnectionSecurity,
    watch: BrokerWatch,
    options: { readonly retryTimeoutMs?: number } = {},
  ) {
    super(runtime, silentLogger, addresses, security, { ...options, separateApis: WAITING_APIS });
    this.watch = watch;
  }

  override send<Req extends Message, Res extends Message>(
    what: string,
    address: HostAndPort,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    options?: Partial<SendOptions>,
  ): Promise<Infer<Res>> {
    return this.watch.unlessSilent(what, address, () => super.send(what, address, api, body, options));
  }
}
