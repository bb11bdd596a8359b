import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { HostAndPort } from '../../config/listeners.ts';
import type { Network, TlsTrial, TlsTrialOptions } from '../../runtime/runtime.ts';
import { type ListenerTls, OWN_AUTHORITY, TlsProblem } from './listener-tls.ts';
import { isBetweenNodes, tlsInputOf } from './node-listeners.ts';

/** A failed handshake of a listener's stores with themselves. */
export interface HandshakeFinding {
  /** Names the listener, the cause and the remedy. */
  readonly message: string;
  /** Whether nodes connect to the listener, so that nodes with such stores cannot work together. */
  readonly separatesNodes: boolean;
  /** Whether the configuration is wrong. Otherwise other nodes may have other stores, with which all is well. */
  readonly isError: boolean;
}

/** Hands the stores to the network. Throws {@link TlsProblem} if they cannot be used at all. */
export async function checkStores(
  network: Network,
  owner: string,
  { settings, certificate }: ListenerTls,
  trial?: TlsTrialOptions,
): Promise<TlsTrial | undefined> {
  if (network.checkTls === undefined) throw new TlsProblem(owner, 'has TLS, which this network lacks');
  return network.checkTls(settings, trial).catch((error: Error) => {
    throw new TlsProblem(owner, `cannot use ${certificate?.origin ?? 'its stores'}: ${error.message}`);
  });
}

/**
 * Tries a handshake of a listener's stores with themselves, and judges the outcome by the use of the listener. Trust
 * counts only where nodes connect to each other: a listener for clients need not trust its own certificate. Throws
 * {@link TlsProblem} if the stores cannot be used at all.
 */
export async function checkHandshake(
  network: Network,
  config: KafkaConfig,
  listenerName: string,
  tls: ListenerTls,
): Promise<HandshakeFinding | undefined> {
  const { owner, isServer, host: advertised } = tlsInputOf(config, listenerName, 0);
  const isBroker = config.processRoles.has('broker');
  const isForQuorum = listenerName === config.controllerListenerNames[0];
  // A broker reaches its own controller by the advertised host, and other nodes by the list of voters.
  const asVoter = config.quorumVoters.find(({ nodeId }) => nodeId === config.nodeId);
  const host = isForQuorum && !isBroker ? (asVoter?.host ?? advertised) : advertised;
  const origin = tls.certificate?.origin;
  const trial = await checkStores(network, owner, tls, { serverName: host });
  const isForNodes = isBetweenNodes(config, listenerName);
  // A broker only connects to the listener of the controllers.
  const { failure, asServer, asClient, otherHost }: TlsTrial = isServer
    ? { ...trial }
    : { asClient: trial?.asClient };
  const refusal =
    [asServer, asClient].find(each => each?.isUnknownAuthority === false) ?? asServer ?? asClient;
  let text: string;
  if (failure !== undefined) {
    text = `fails in a handshake with ${origin}: ${failure}. Check that ssl.cipher.suites and ssl.enabled.protocols suit the type of its key`;
  } else if (isForNodes && refusal !== undefined) {
    text = `connects nodes, and refuses its own certificate in ${origin}: ${refusal.fault}. ${refusal.advice}`;
  } else if (isForNodes && otherHost !== undefined) {
    text = `connects nodes, and its certificate in ${origin} is not for ${host}. ${otherHostAdvice(tls)}`;
  } else {
    return undefined;
  }
  // The only node of a cluster connects to its own controller, and to no broker.
  const isAlone = isBroker && isOnlyVoter(config);
  const separatesNodes = isForNodes && (isForQuorum || !isAlone);
  const isCertain = isAlone || failure !== undefined || refusal?.isUnknownAuthority === false;
  return { message: `${owner} ${text}`, separatesNodes, isError: separatesNodes && isCertain };
}

/** Says what to do about a certificate that is not for the advertised host. */
export function otherHostAdvice({ certificate }: ListenerTls): string {
  const isOwn = certificate?.chain.some(({ subject }) => OWN_AUTHORITY.test(subject));
  return `Add that host to its subjectAltName${isOwn ? " with 'odradek security renew'" : ''}, or correct advertised.listeners`;
}

/** Returns a message if the listener trusts only expired certificates, so that it can connect to no other node. */
export function trustsNobody(listenerName: string, { expiredTrust }: ListenerTls): string | undefined {
  return expiredTrust?.isAll
    ? `the listener ${listenerName} can trust no node: ${expiredTrust.text}`
    : undefined;
}

/** The rest of a sentence about a listener for which {@link lacksClientTrust} holds. */
export const NO_CLIENT_TRUST =
  'refuses all client certificates, because it has no trust store. Set ssl.truststore.location to the certificate of the authority of your clients';

/** Whether a listener asks for client certificates, and trusts none. */
export function lacksClientTrust({ settings }: ListenerTls): boolean {
  return settings.clientAuthentication !== 'none' && settings.trustedCertificates === undefined;
}

/** Whether the file names no other controller than this node. */
function isOnlyVoter(config: KafkaConfig): boolean {
  const { nodeId, quorumVoters, controllerListeners, advertisedControllerListeners } = config;
  if (!config.processRoles.has('controller')) return false;
  if (quorumVoters.length > 0) return quorumVoters.every(voter => voter.nodeId === nodeId);
  const isOwn = ({ host, port }: HostAndPort): boolean =>
    [...controllerListeners, ...advertisedControllerListeners].some(
      own => own.port === port && [own.host, 'localhost', '127.0.0.1'].includes(host),
    );
  return config.quorumBootstrapServers.every(isOwn);
}
