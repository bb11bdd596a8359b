import { resolve } from 'node:path';
import { silentLogger } from '../../base/logger.ts';
import { SaslLogin } from '../../client/connection/sasl-login.ts';
import { parseSaslCredentials, type SaslCredentials } from '../../config/sasl-config.ts';
import type { TlsSettings } from '../../runtime/runtime.ts';
import { readListenerTls, TLS_FILE_KEYS, TlsProblem } from '../../security/tls/listener-tls.ts';
import { readPropertiesFile } from '../../nodes/configuration-files.ts';
import { type ToolContext, ToolError } from './tool-context.ts';
import type { ConnectionSecurity } from '../../client/cluster/cluster-client.ts';

const SECURITY_PROTOCOLS: readonly string[] = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];

/** Reads a properties file of Kafka's clients. Throws {@link ToolError}. */
export function readClientProperties(context: ToolContext, path: string): Map<string, string> {
  return new Map(readPropertiesFile(context, path).entries.map(({ key, value }) => [key, value.trim()]));
}

/** The settings for connections among the properties of a client. `path` names them in errors. */
export function connectionSecurity(
  context: ToolContext,
  path: string,
  properties: ReadonlyMap<string, string>,
): ConnectionSecurity {
  const values = new Map([['ssl.endpoint.identification.algorithm', 'https']]);
  for (const [key, text] of properties) {
    if (text === '') values.delete(key);
    else values.set(key, TLS_FILE_KEYS.includes(key) ? resolve(context.workingDirectory, text) : text);
  }
  const protocol = values.get('security.protocol')?.toUpperCase() ?? 'PLAINTEXT';
  if (!SECURITY_PROTOCOLS.includes(protocol)) {
    throw new ToolError(`${path}: security.protocol must be one of ${SECURITY_PROTOCOLS.join(', ')}`);
  }
  const credentials = protocol.startsWith('SASL_') ? credentialsOf(context, path, values) : undefined;
  return {
    tls: protocol.endsWith('SSL') ? tlsSettingsOf(context, path, values) : undefined,
    sasl: credentials && new SaslLogin(context.runtime, silentLogger, credentials),
  };
}

/** The keys among the properties of a client that do not concern connections with the given `security`. */
export function unusedByConnections(
  properties: ReadonlyMap<string, string>,
  { tls, sasl }: ConnectionSecurity,
): string[] {
  return [...properties.keys()].filter(key => {
    if (key.startsWith('sasl.')) return sasl === undefined;
    if (key.startsWith('ssl.')) return tls === undefined;
    // Most files have the addresses. The command line replaces them, as in Kafka's tools.
    return key !== 'security.protocol' && key !== 'bootstrap.servers';
  });
}

function tlsSettingsOf(
  { runtime }: ToolContext,
  path: string,
  values: ReadonlyMap<string, string>,
): TlsSettings {
  const { disk, clock } = runtime;
  try {
    const input = { owner: path, isServer: false, host: undefined, values, nowMs: clock.wallMs() };
    return readListenerTls(input, file => disk.readFileSync(file)).settings;
  } catch (error) {
    if (error instanceof TlsProblem) throw new ToolError(error.message);
    throw error;
  }
}

function credentialsOf(
  { workingDirectory }: ToolContext,
  path: string,
  values: ReadonlyMap<string, string>,
): SaslCredentials {
  const parsed = parseSaslCredentials(
    values.get('sasl.mechanism') ?? 'GSSAPI',
    values.get('sasl.jaas.config'),
    values,
    file => resolve(workingDirectory, file),
  );
  if (!parsed.ok) throw new ToolError(`${path}: ${parsed.problem}`);
  return parsed.value;
}
