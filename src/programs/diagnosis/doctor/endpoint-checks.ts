import { silentLogger } from '../../../common/base/logger.ts';
import { REFUSAL_DELAY_MS } from '../../../common/client/cluster/cluster-client.ts';
import { SOFTWARE } from '../../../common/client/connection/client-connection.ts';
import {
  type HostAndPort,
  NetworkClient,
  type VersionRange,
} from '../../../common/client/connection/network-client.ts';
import {
  type ConnectionFailure,
  failureOf,
  isOfCertificate,
} from '../../../common/client/connection/connection-error.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { METADATA } from '../../../common/protocol/messages/03-metadata.ts';
import { SASL_HANDSHAKE } from '../../../common/protocol/messages/17-sasl-handshake.ts';
import { API_VERSIONS, ApiVersionsRequest } from '../../../common/protocol/messages/18-api-versions.ts';
import type { Runtime, TlsSettings } from '../../../common/runtime/runtime.ts';
import { UntrustedPeerError } from '../../../common/runtime/tls-failure.ts';
import { type Finding, messageOf } from './finding.ts';

const TIMEOUT_MS = 5_000;
const LOGIN_OPTIONS = { timeoutMs: TIMEOUT_MS + REFUSAL_DELAY_MS, minVersion: 1 };
const MAX_FRAME_BYTES = 100 * 1024 * 1024;

/** TLS settings for probing whether a listener uses TLS at all. */
const ANY_TLS: TlsSettings = {
  privateKey: undefined,
  certificateChain: undefined,
  trustedCertificates: undefined,
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.3',
  cipherSuites: undefined,
  clientAuthentication: 'none',
  checksServerName: false,
};

export interface Examination {
  readonly findings: readonly Finding[];
  /** The API versions at the address; `undefined` if a client cannot use the address. */
  readonly versions: ReadonlyMap<number, VersionRange> | undefined;
}

/** Runs the steps by which a client connects to an address, and stops at the first step that fails. */
export async function examine(
  runtime: Runtime,
  address: HostAndPort,
  security: ConnectionSecurity,
): Promise<Examination> {
  const findings: Finding[] = [];
  const target = `${address.host}:${address.port}`;
  const steps = [checkName, checkReachable, checkTls, checkProtocol, checkLogin];
  for (const step of steps) {
    const finding = await step(runtime, address, security);
    if (finding === undefined) continue;
    findings.push({ ...finding, target });
    if (finding.result === 'failed') return { findings, versions: undefined };
  }
  return { findings, versions: await versionsOf(runtime, address, security) };
}

type Step = (
  runtime: Runtime,
  address: HostAndPort,
  security: ConnectionSecurity,
) => Promise<Omit<Finding, 'target'> | undefined>;

const checkName: Step = async ({ network }, { host }) => {
  if (network.lookUp === undefined) return undefined;
  try {
    const addresses = await network.lookUp(host);
    const detail =
      addresses.length === 1 && addresses[0] === host ? 'is an IP address' : `is ${addresses.join(', ')}`;
    return { check: 'name', result: 'ok', detail };
  } catch (error) {
    return {
      check: 'name',
      result: 'failed',
      detail: messageOf(error),
      failure: 'unresolved',
      advice:
        NETWORK_ADVICE.get((error as { readonly code?: unknown }).code) ??
        `This machine does not know the name ${host}. Correct it, add it to the DNS or to /etc/hosts; if a broker advertises ` +
          'it, set its advertised.listeners to a name that clients know.',
    };
  }
};

/** Advice for a connection that cannot be opened, by the system's error code. */
const NETWORK_ADVICE: ReadonlyMap<unknown, string> = new Map([
  [
    'ECONNREFUSED',
    'The machine answers that nobody listens there: is the broker running, and is the port right?',
  ],
  ['EAI_AGAIN', 'The name servers of this machine give no answer: check them, and /etc/resolv.conf.'],
  ['ETIMEDOUT', 'Nothing answers: a firewall drops the packets, or the address leads nowhere from here.'],
  ['EHOSTUNREACH', 'There is no way to this address from here: is it one of an inner network?'],
  ['ENETUNREACH', 'There is no way to this address from here: is it one of an inner network?'],
]);

const checkReachable: Step = async ({ network, clock }, { host, port }) => {
  const begunMs = clock.monotonicMs();
  try {
    const socket = await network.connect({ host, port, timeoutMs: TIMEOUT_MS });
    socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
    socket.destroy();
    const detail = `accepts connections after ${Math.round(clock.monotonicMs() - begunMs)} ms`;
    return { check: 'reachable', result: 'ok', detail };
  } catch (error) {
    const advice = NETWORK_ADVICE.get((error as { readonly code?: unknown }).code);
    return {
      check: 'reachable',
      result: 'failed',
      detail: messageOf(error),
      failure: failureOf(error),
      advice,
    };
  }
};

const checkTls: Step = async ({ network }, { host, port }, { tls }) => {
  if (tls === undefined) return undefined;
  try {
    const socket = await network.connect({ host, port, timeoutMs: TIMEOUT_MS, tls });
    socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
    socket.destroy();
    return { check: 'tls', result: 'ok', detail: 'the certificate is trusted, and is for this name' };
  } catch (error) {
    const failure = failureOf(error);
    const [detail, advice] =
      error instanceof UntrustedPeerError
        ? [error.fault, `${error.advice}.`]
        : [messageOf(error), tlsAdvice(failure, host)];
    return { check: 'tls', result: 'failed', detail, failure, advice };
  }
};

function tlsAdvice(failure: ConnectionFailure, host: string): string {
  if (failure === 'certificate-for-other-name') {
    return `Connect by a name that the certificate is for, or issue one for ${host} (subjectAltName).`;
  }
  if (failure === 'own-certificate-refused') {
    return 'The broker wants a certificate from clients that it trusts: set ssl.keystore.location.';
  }
  return 'If the listener has no TLS, set security.protocol to PLAINTEXT or SASL_PLAINTEXT.';
}

/** ApiVersions is answered before a login. */
const checkProtocol: Step = async (runtime, address, { tls }) => {
  try {
    const apis = await versionsOf(runtime, address, { tls });
    if (apis.has(ApiKeys.METADATA))
      return { check: 'protocol', result: 'ok', detail: "speaks Kafka's protocol" };
    return {
      check: 'protocol',
      result: 'failed',
      detail: 'is the listener of a controller, which serves no clients',
      advice: "Use the port of a broker's listener, not of one in controller.listener.names.",
    };
  } catch (error) {
    const failure = failureOf(error);
    // A listener with TLS ends a plain connection at once, so a second wait for a silent one would tell nothing.
    if (tls === undefined && failure !== 'silent' && (await speaksTls(runtime, address))) {
      return {
        check: 'protocol',
        result: 'failed',
        detail: 'the listener uses TLS, and this client does not',
        advice:
          'Give a file with security.protocol=SSL (or SASL_SSL) and ssl.truststore.location: --command-config FILE.',
      };
    }
    // With TLS 1.3 a listener refuses a client without a certificate only after the handshake.
    const advice =
      failure === 'own-certificate-refused'
        ? tlsAdvice(failure, address.host)
        : "What listens there does not speak Kafka's protocol, or is not ready yet.";
    return { check: 'protocol', result: 'failed', detail: messageOf(error), failure, advice };
  }
};

async function speaksTls({ network }: Runtime, { host, port }: HostAndPort): Promise<boolean> {
  try {
    const socket = await network.connect({ host, port, timeoutMs: TIMEOUT_MS, tls: ANY_TLS });
    socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
    socket.destroy();
    return true;
  } catch (error) {
    // An untrusted certificate still shows that the listener uses TLS.
    return isOfCertificate(failureOf(error));
  }
}

const checkLogin: Step = async (runtime, address, security) => {
  const { tls, sasl } = security;
  try {
    await asking(runtime, security, client => client.send(address, METADATA, { topics: [] }, LOGIN_OPTIONS));
    return sasl === undefined
      ? undefined
      : { check: 'login', result: 'ok', detail: 'the broker accepts the login' };
  } catch (error) {
    const mechanisms = sasl === undefined ? await mechanismsOf(runtime, address, tls) : undefined;
    if (mechanisms === undefined) {
      const failure = failureOf(error);
      return {
        check: 'login',
        result: 'failed',
        detail: messageOf(error),
        failure,
        advice: sasl && loginAdvice(sasl.mechanism, failure),
      };
    }
    const protocol = tls === undefined ? 'SASL_PLAINTEXT' : 'SASL_SSL';
    return {
      check: 'login',
      result: 'failed',
      detail: 'the listener asks for a login, and this client has none',
      advice:
        `Give a file with security.protocol=${protocol}, sasl.mechanism (${mechanisms.join(' or ')}) and sasl.jaas.config: ` +
        '--command-config FILE.',
    };
  }
};

function loginAdvice(mechanism: string, failure: ConnectionFailure): string {
  if (mechanism !== 'GSSAPI') {
    return 'Check sasl.mechanism, the user and the password in sasl.jaas.config. The log of the broker says more.';
  }
  if (failure === 'no-ticket') return 'The cause is on this machine or at the KDC, and not at the broker.';
  const check = "`odradek config check` on the broker's machine tests its principal, key version and clock.";
  return failure === 'closed'
    ? `A broker closes the connection if a ticket is not valid yet: is its clock behind that of the KDC? ${check}`
    : check;
}

/** The mechanisms by which clients log in; `undefined` if the listener asks for no login. */
async function mechanismsOf(
  runtime: Runtime,
  address: HostAndPort,
  tls: TlsSettings | undefined,
): Promise<readonly string[] | undefined> {
  try {
    const answer = await asking(runtime, { tls }, client =>
      client.send(address, SASL_HANDSHAKE, { mechanism: 'none' }, LOGIN_OPTIONS),
    );
    return answer.errorCode === Errors.UNSUPPORTED_SASL_MECHANISM ? answer.mechanisms : undefined;
  } catch {
    return undefined;
  }
}

async function versionsOf(
  runtime: Runtime,
  address: HostAndPort,
  security: ConnectionSecurity,
): Promise<ReadonlyMap<number, VersionRange>> {
  // The connection asks for them. Apache Kafka closes it at a second request before the login, so none is sent.
  const unsendable = { timeoutMs: TIMEOUT_MS, minVersion: ApiVersionsRequest.maxVersion + 1 };
  return asking(runtime, security, async client => {
    const error: unknown = await client.send(address, API_VERSIONS, SOFTWARE, unsendable).catch(each => each);
    const versions = client.versionsOf(address);
    if (versions === undefined) throw error;
    return versions;
  });
}

async function asking<T>(
  runtime: Runtime,
  { tls, sasl }: ConnectionSecurity,
  ask: (client: NetworkClient) => Promise<T>,
): Promise<T> {
  using client = new NetworkClient(runtime, silentLogger, {
    clientId: 'odradek-doctor',
    connectTimeoutMs: TIMEOUT_MS,
    waitsForLookUps: true,
    refusalDelayMs: REFUSAL_DELAY_MS,
    maxFrameBytes: MAX_FRAME_BYTES,
    tls: tls && (() => tls),
    sasl,
  });
  return await ask(client);
}
