import { isDeepStrictEqual } from 'node:util';
import { silentLogger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { ConfigType, describeConfigs, isOwn } from '../../../common/client/admin/configs.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { formatHostAndPort, type HostAndPort } from '../../../common/config/listeners.ts';
import { saslCredentialsOf } from '../../../common/config/login/sasl-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_ACLS } from '../../../common/protocol/messages/29-describe-acls.ts';
import { tryAtPeer } from '../check/peer-trust.ts';
import { interBrokerListenerOf, interBrokerSecurity, securityAt } from '../node-client.ts';
import type { NodeContext } from '../node-context.ts';
import type { Installation } from './installation.ts';
import { type Finding, otherControllersOf } from './machine-checks.ts';
import type { KeyChange } from './planned-changes.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import type { TlsSettings } from '../../../common/runtime/runtime.ts';

/*
 * A folder can be right, and still be two steps ahead of the running cluster: it has a new password, or certificates of
 * an authority that the other nodes do not trust yet. So new credentials are tried before they are installed. Only a
 * node that accepts the installed ones counts, which lets a bundle mend a broken cluster.
 */

const CONNECT_MS = 2_000;
/** A broker delays its refusal after several wrong passwords. */
const ANSWER_MS = 8_000;
const FRAME_BYTES_MAX = 1024 * 1024;
const ANY = 1;
/** Brokers and controllers answer this themselves, if the principal may describe the cluster. It matches no ACL. */
const NO_ACLS = {
  ...{ resourceTypeFilter: ANY, resourceNameFilter: '', patternTypeFilter: ANY },
  ...{ principalFilter: '', hostFilter: null, operation: ANY, permissionType: ANY },
};
const ADVICE =
  'The running nodes must accept new credentials first. If that machine has missed a step, begin there: ' +
  "'sudo odradek node install' says whether it only lacks its restart. " +
  'Otherwise see "If a step was skipped" in RECONFIGURING.md';

/** Asks the running cluster whether the new files would work in it. */
export async function checkPeers(installation: Installation, keys: readonly KeyChange[]): Promise<Finding[]> {
  const { context, config, installed } = installation;
  if (installed === undefined) return [];
  const brokers = async () => (await askOwnBroker(context, installed, describeCluster))?.brokers ?? [];
  const isBroker = [config, installed].every(({ processRoles }) => processRoles.has('broker'));
  const refusals = await Promise.all([
    refusalOn(
      installation,
      each => each.controllerListenerNames[0]!,
      async () => otherControllersOf(installed),
    ),
    isBroker ? refusalOn(installation, each => each.interBrokerListenerName, brokers) : undefined,
  ]);
  return [
    ...refusals.flatMap((each): Finding[] =>
      each === undefined ? [] : [{ check: 'peers', message: `${each}. ${ADVICE}` }],
    ),
    ...(isBroker && keys.length > 0 ? await overriddenKeys(context, installed, keys) : []),
  ];
}

async function refusalOn(
  { context, config, installed }: Installation,
  listenerOf: (config: KafkaConfig) => string,
  findPeers: () => Promise<readonly HostAndPort[]>,
): Promise<string | undefined> {
  const name = listenerOf(config);
  const [before, after] = [installed!, config].map(each => credentialsOf(context, each, name));
  if (name !== listenerOf(installed!) || before === undefined || after === undefined) return undefined;
  if (isDeepStrictEqual([before.tls, before.login], [after.tls, after.login])) return undefined;
  const own = installed!.advertisedListeners.map(({ host }) => host);
  const refusals = await Promise.all(
    (await findPeers()).map(async peer => {
      if ((await refusalAt(context, before, peer)) !== undefined) return undefined;
      // The brokers of this machine get the new stores together.
      const isOwnBroker = own.includes(peer.host);
      const refusal = await refusalAt(context, isOwnBroker ? { ...after, tls: before.tls } : after, peer);
      if (refusal !== undefined) return `with this bundle, ${refusal}`;
      const isServed = !isOwnBroker && config.listeners.some(each => each.listenerName === name);
      if (!isServed || !before.tls || !after.tls || isShownToControllers(context, config, after.tls))
        return undefined;
      // No request shows whom a peer trusts as a server, so this machine's trust store stands for the peer's.
      const { asServer } = await tryAtPeer(context.runtime.network, after.tls, before.tls);
      return (
        asServer && `the installed trust store of ${name} refuses the new certificate: ${asServer.fault}`
      );
    }),
  );
  return refusals.find(each => each !== undefined);
}

/** Whether the controllers have judged this certificate themselves, by a trust store that the listener has too. */
function isShownToControllers(context: NodeContext, config: KafkaConfig, tls: TlsSettings): boolean {
  const shown = credentialsOf(context, config, config.controllerListenerNames[0]!)?.tls;
  return (
    shown?.clientAuthentication === 'required' &&
    shown.certificateChain === tls.certificateChain &&
    shown.trustedCertificates === tls.trustedCertificates &&
    otherControllersOf(config).length > 0
  );
}

/** `undefined` if the stores cannot be used. */
function credentialsOf(context: NodeContext, config: KafkaConfig, listenerName: string) {
  try {
    return { ...securityAt(context, config, listenerName), login: saslCredentialsOf(config, listenerName) };
  } catch (error) {
    if (error instanceof ToolError) return undefined;
    throw error;
  }
}

async function refusalAt(
  { runtime }: NodeContext,
  { tls, sasl }: ConnectionSecurity,
  peer: HostAndPort,
): Promise<string | undefined> {
  using client = new NetworkClient(runtime, silentLogger, {
    clientId: 'odradek-install',
    connectTimeoutMs: CONNECT_MS,
    waitsForLookUps: true,
    refusalDelayMs: ANSWER_MS,
    maxFrameBytes: FRAME_BYTES_MAX,
    tls: tls && (() => tls),
    sasl,
  });
  try {
    const { errorCode } = await client.send(peer, DESCRIBE_ACLS, NO_ACLS, { timeoutMs: ANSWER_MS });
    if (errorCode !== Errors.CLUSTER_AUTHORIZATION_FAILED) return undefined;
    return `${formatHostAndPort(peer)} denies this node its rights, because it runs without the node's user in super.users`;
  } catch (error) {
    if (error instanceof KafkaError) return error.message;
    throw error;
  }
}

/** A value that was set while the cluster ran counts more than the file. */
async function overriddenKeys(
  context: NodeContext,
  installed: KafkaConfig,
  changes: readonly KeyChange[],
): Promise<Finding[]> {
  const id = `${installed.nodeId}`;
  const options = { from: interBrokerListenerOf(installed), keys: changes.map(({ key }) => key) };
  const described = await askOwnBroker(context, installed, client =>
    describeConfigs(client, ConfigType.broker, [id], options),
  );
  return (described?.get(id) ?? []).flatMap((entry): Finding[] => {
    const scope = [id, ''].find(name => isOwn(ConfigType.broker, name, entry));
    if (scope === undefined || changes.some(({ key, after }) => key === entry.name && after === entry.value))
      return [];
    const message =
      `the cluster has its own value of ${entry.name}, which overrides the file. To change it: ` +
      `odradek config set broker ${scope || 'all'} ${entry.name}=VALUE`;
    return [{ check: 'peers', isWarning: true, message }];
  });
}

/** Resolves to `undefined` if the broker does not answer, which must not keep a bundle from mending it. */
async function askOwnBroker<T>(
  context: NodeContext,
  installed: KafkaConfig,
  ask: (client: ClusterClient) => Promise<T>,
): Promise<T | undefined> {
  let client: ClusterClient | undefined;
  try {
    const security = interBrokerSecurity(context, installed);
    client = new ClusterClient(context.runtime, silentLogger, [interBrokerListenerOf(installed)], security, {
      retryTimeoutMs: CONNECT_MS,
    });
    return await ask(client);
  } catch (error) {
    if (!(error instanceof KafkaError || error instanceof ToolError)) throw error;
    context.complain(`Warning: the change is not compared with the running brokers: ${error.message}`);
    return undefined;
  } finally {
    client?.close();
  }
}
