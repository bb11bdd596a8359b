import { silentLogger } from '../../../common/base/logger.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import { API_VERSIONS } from '../../../common/protocol/messages/18-api-versions.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';

const TIMEOUT_MS = 3_000;
const ANSWER_BYTES_MAX = 64 * 1024;

/**
 * Whether a node answers at an address that a network policy should have closed to this pod. Kubernetes accepts a
 * policy even if nothing enforces it. A connection alone proves nothing: the proxy of a service mesh accepts them all.
 */
export async function isAnswering(runtime: Runtime, address: HostAndPort): Promise<boolean> {
  using client = new NetworkClient(runtime, silentLogger, {
    clientId: 'odradek-rollout',
    connectTimeoutMs: TIMEOUT_MS,
    maxFrameBytes: ANSWER_BYTES_MAX,
  });
  try {
    await client.send(
      address,
      API_VERSIONS,
      { clientSoftwareName: 'odradek', clientSoftwareVersion: '0' },
      { timeoutMs: TIMEOUT_MS },
    );
    return true;
  } catch (error) {
    if (error instanceof KafkaError) return false;
    throw error;
  }
}
