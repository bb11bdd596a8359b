import { join } from 'node:path';
import { silentLogger } from '../../../common/base/logger.ts';
import { ClusterClient, REFUSAL_DELAY_MS } from '../../../common/client/cluster/cluster-client.ts';
import { parseBootstrapServers } from '../../../common/client/connection/bootstrap-servers.ts';
import { parseConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { resolveClientReferences } from '../../../common/config/properties/client-references.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';

/** The source's quotas and its log of requests know the mirror by this name. */
const CLIENT_ID = 'odradek-mirror';
const CONNECT_TIMEOUT_MS = 10_000;
/** Callers repeat a failed step with a new client, which reads the file again. */
const RETRY_TIMEOUT_MS = 2_000;
/** Apache Kafka takes no larger batch by default, whatever a topic allows. */
const FRAME_MAX_BYTES = 101 * 1024 * 1024;

/**
 * Reads the file of a mirror, and returns a client of its source. Only the file decides where a broker connects and how
 * it logs in, so no request and no metadata has an address or a secret. Throws INVALID_CONFIG.
 */
export function openSource({ runtime, nodeId, config }: MirrorBroker, name: string): ClusterClient {
  const directory = config().absolutePath(config().string('odradek.mirror.directory'));
  const path = join(directory, `${name}.properties`);
  const invalid = (text: string): KafkaError =>
    new KafkaError(Errors.INVALID_CONFIG, `broker ${nodeId}: ${text}`);
  let bytes: Buffer;
  try {
    bytes = runtime.disk.readFileSync(path);
  } catch (error) {
    const cause = (error as { code?: string }).code ?? String(error);
    throw invalid(
      `${path} cannot be read (${cause}). Each broker needs this file, with the source's bootstrap.servers`,
    );
  }
  const { entries, problems } = parsePropertiesFile(path, bytes);
  if (problems.length > 0) throw invalid(`${path}, line ${problems[0]!.line}: ${problems[0]!.message}`);
  const written = new Map(entries.map(({ key, value }) => [key, value.trim()]));
  const machine = {
    environment: config().machine?.environment ?? {},
    readFile: (file: string) => runtime.disk.readFileSync(file),
  };
  const resolved = resolveClientReferences(written, machine, directory);
  if (!resolved.ok) throw invalid(`${path}: ${resolved.problem}`);
  const properties = resolved.value;
  const servers = properties.get('bootstrap.servers');
  if (!servers) throw invalid(`${path} has no bootstrap.servers`);
  const bootstrap = parseBootstrapServers(servers);
  // A stray backslash can join the next line, with its password, to this value.
  if (!bootstrap.ok) throw invalid(`${path}: bootstrap.servers must be a list of host:port`);
  const security = parseConnectionSecurity(runtime, properties, { name: path, directory });
  if (!security.ok) throw invalid(security.problem);
  const { tls, sasl } = security.value;
  const connect = (): NetworkClient =>
    new NetworkClient(runtime, silentLogger, {
      clientId: CLIENT_ID,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      refusalDelayMs: REFUSAL_DELAY_MS,
      maxFrameBytes: FRAME_MAX_BYTES,
      tls: tls && (() => tls),
      sasl,
    });
  return new ClusterClient(
    runtime,
    silentLogger,
    bootstrap.value,
    {},
    { connect, retryTimeoutMs: RETRY_TIMEOUT_MS },
  );
}
