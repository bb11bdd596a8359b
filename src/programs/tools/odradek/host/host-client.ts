import { silentLogger } from '../../../../common/base/logger.ts';
import { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import type { ConnectionSecurity } from '../../../../common/client/connection/connection-security.ts';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import type { EndPoint } from '../../../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { addressesOf } from '../../../nodes/host/host-nodes.ts';
import { interBrokerListenerOf, interBrokerSecurity } from '../../../nodes/node-client.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { clusterAddress, toolErrorOf } from '../../frame/with-cluster.ts';
import { isRefusal } from '../../../diagnosis/refusals.ts';
import { HELD_APIS } from '../../../diagnosis/health/survey.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';

/** The listener and the credentials with which a command connects to the brokers of a host. */
export interface HostLogin {
  readonly listenerName: string;
  readonly security: ConnectionSecurity;
  /** Whether the credentials are those of the node's own file. */
  readonly isOwn: boolean;
  /** The file of `--command-config`. */
  readonly file?: string | undefined;
}

export interface HostAccess {
  readonly login: HostLogin;
  /** How long to wait for each broker, in seconds. */
  readonly timeout: number;
}

export interface HostClient {
  readonly client: ClusterClient;
  addressOf(node: SupervisedNode): EndPoint;
  /** Rejects if the node's own credentials may not see all topics. Hidden replicas would count as in sync. */
  checkRights(): Promise<void>;
}

const ADVICE = "--command-config can name a file with an administrator's client settings";
/** No ACL names this topic, so only a right to all topics covers it. */
const UNKNOWN_TOPIC = 'zz-rights-of-odradek-host';

/** Without `commandConfig`, a secured host is asked as its brokers ask each other. Throws {@link ToolError}. */
export async function hostLogin(
  context: ToolContext,
  first: SupervisedNode,
  commandConfig: string | undefined,
): Promise<HostLogin> {
  const { config } = first;
  if (commandConfig === undefined && isSecured(config)) {
    try {
      const { listenerName } = interBrokerListenerOf(config);
      return { listenerName, security: interBrokerSecurity(context, config), isOwn: true };
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError(`${error.message}\nThis command connects with the node's own keys. ${ADVICE}`);
    }
  }
  const { security } = await clusterAddress(context, {
    bootstrapServer: addressesOf([first]),
    commandConfig,
  });
  const protocol =
    (security.sasl === undefined ? '' : 'SASL_') + (security.tls === undefined ? 'PLAINTEXT' : 'SSL');
  const listener = config.advertisedListeners.find(({ securityProtocol }) => securityProtocol === protocol);
  if (listener !== undefined)
    return { listenerName: listener.listenerName, security, isOwn: false, file: commandConfig };
  const offered = new Set(config.advertisedListeners.map(({ securityProtocol }) => securityProtocol));
  throw new ToolError(
    `${commandConfig}: security.protocol is ${protocol}, but the brokers have only ${[...offered].join(' and ')}. ` +
      "Without --command-config this command uses the node's own credentials",
  );
}

function isSecured(config: KafkaConfig): boolean {
  const { securityProtocol } = config.advertisedListeners[0]!;
  return securityProtocol !== 'PLAINTEXT' || config.string('authorizer.class.name') !== '';
}

/** Runs `run` with a client of the given brokers. Turns a `KafkaError` into a {@link ToolError} with advice. */
export async function withHost<T>(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { listenerName, security, isOwn }: HostLogin,
  run: (host: HostClient) => Promise<T>,
): Promise<T> {
  const addressOf = ({ config }: SupervisedNode): EndPoint =>
    config.advertisedListeners.find(each => each.listenerName === listenerName)!;
  const client = new ClusterClient(context.runtime, silentLogger, nodes.map(addressOf), security, {
    separateApis: HELD_APIS,
  });
  let hasRights = !isOwn;
  const checkRights = async (): Promise<void> => {
    if (hasRights) return;
    const { topics } = await client.metadata('check the rights', [UNKNOWN_TOPIC]);
    const code = Errors.TOPIC_AUTHORIZATION_FAILED;
    if (topics.some(({ errorCode }) => errorCode === code))
      throw new KafkaError(code, 'cannot check the replicas: Describe on all topics is not allowed');
    hasRights = true;
  };
  try {
    return await run({ client, addressOf, checkRights });
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    if (!(isOwn && isRefusal(error))) throw toolErrorOf(error);
    throw new ToolError(`${error.message}\nThis command has used the node's own credentials. ${ADVICE}`);
  } finally {
    client.close();
  }
}

/** Whether the broker is unfenced and all its replicas are in sync, according to its own metadata. */
export async function isInSync(
  { client, addressOf, checkRights }: HostClient,
  node: SupervisedNode,
): Promise<boolean> {
  const { config } = node;
  await checkRights();
  const { brokers } = await describeCluster(client);
  if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
  const partitions = await listPartitions(client, addressOf(node));
  return partitions.every(
    ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
  );
}
