import { type Logger, silentLogger } from '../../common/base/logger.ts';
import { SOFTWARE } from '../../common/client/connection/client-connection.ts';
import { NetworkClient } from '../../common/client/connection/network-client.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import { API_VERSIONS } from '../../common/protocol/messages/18-api-versions.ts';
import type { Runtime, TlsSettings } from '../../common/runtime/runtime.ts';
import type { NodeIdentity } from './node-identity.ts';

export interface AdvertisedAddress extends HostAndPort {
  readonly listenerName: string;
  /** The TLS settings of the listener; `undefined` if it has no TLS. */
  readonly tls?: TlsSettings | undefined;
}

const TIMEOUT_MS = 5_000;
const MAX_FRAME_BYTES = 1024 * 1024;

const ADVICE =
  'clients are sent to this address whatever address they began with: set advertised.listeners to one that they can ' +
  'reach. If this machine alone cannot reach it, all is well';

/**
 * Connects to the addresses that this broker advertises, as clients will, and logs a warning for each one that does not
 * lead back to this broker. Wrong addresses are the most common configuration error, and otherwise only show as client
 * timeouts. Never rejects.
 */
export async function checkAdvertisedListeners(
  runtime: Runtime,
  logger: Logger,
  { nodeId, clusterId }: NodeIdentity,
  addresses: readonly AdvertisedAddress[],
): Promise<void> {
  await Promise.all(
    addresses.map(async ({ listenerName, host, port, tls }) => {
      // The listener may not trust the certificate of its own broker.
      if (tls?.clientAuthentication === 'required') return;
      const client = new NetworkClient(runtime, silentLogger, {
        clientId: `broker-${nodeId}-self-check`,
        connectTimeoutMs: TIMEOUT_MS,
        maxFrameBytes: MAX_FRAME_BYTES,
        tls: tls === undefined ? undefined : () => ofItself(tls),
      });
      const problem = await problemOf(client, { host, port }, clusterId, nodeId);
      client.close();
      if (problem === undefined) return;
      logger.warn('this broker does not find itself at an address that it advertises', {
        listener: listenerName,
        address: `${host}:${port}`,
        problem,
        advice: ADVICE,
      });
    }),
  );
}

/** Returns settings that trust the listener's own certificate. Its host name has been checked when it was read. */
function ofItself(tls: TlsSettings): TlsSettings {
  const { certificateChain: trustedCertificates } = tls;
  const anonymous = { privateKey: undefined, certificateChain: undefined };
  return { ...tls, ...anonymous, trustedCertificates, checksServerName: false };
}

/**
 * From version 5 on ApiVersions can ask for a node by its id (KIP-1242). With older versions the check only shows that
 * some broker answers.
 */
async function problemOf(
  client: NetworkClient,
  address: HostAndPort,
  clusterId: string,
  nodeId: number,
): Promise<string | undefined> {
  try {
    const { errorCode } = await client.send(
      address,
      API_VERSIONS,
      { ...SOFTWARE, clusterId, nodeId },
      { timeoutMs: TIMEOUT_MS },
    );
    if (errorCode === Errors.NONE) return undefined;
    if (errorCode === Errors.REBOOTSTRAP_REQUIRED) return 'another node or another cluster answers there';
    return `what answers there says ${errorName(errorCode)}`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
