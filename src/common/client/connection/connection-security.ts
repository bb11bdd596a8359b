import { resolve } from 'node:path';
import { providerProxiesOf } from '../../config/http-proxies.ts';
import { kerberosFileOf, readJaasFile } from '../../config/login/jaas-file.ts';
import type { Parsed } from '../../config/listeners.ts';
import { parseSaslCredentials } from '../../config/login/sasl-config.ts';
import type { Runtime, TlsSettings } from '../../runtime/runtime.ts';
import { readListenerTls, TLS_FILE_KEYS, TlsProblem } from '../../security/tls/listener-tls.ts';
import { CautiousLogin } from './cautious-login.ts';
import type { SaslLogin } from './sasl-login.ts';

/** The TLS settings and the login for connections to brokers. Both are left out for PLAINTEXT. */
export interface ConnectionSecurity {
  readonly tls?: TlsSettings | undefined;
  readonly sasl?: SaslLogin | undefined;
}

/** Where client properties come from. */
export interface PropertiesOrigin {
  /** Names the properties in a problem, such as the path of their file. */
  readonly name: string;
  /** The absolute directory against which relative paths in the properties are resolved. */
  readonly directory: string;
  /** The environment variables of a tool. Without `sasl.jaas.config`, `KAFKA_OPTS` may name a JAAS file. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** Whether a refused login ends the program. Otherwise the login is tried again after a pause. */
  readonly isCommand?: boolean;
}

const SECURITY_PROTOCOLS: readonly string[] = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];

/** Reads `security.protocol`, `ssl.*` and `sasl.*` of a Kafka client's properties, and the files that they name. */
export function parseConnectionSecurity(
  runtime: Runtime,
  properties: ReadonlyMap<string, string>,
  { name, directory, environment = {}, isCommand = false }: PropertiesOrigin,
): Parsed<ConnectionSecurity> {
  const values = new Map([['ssl.endpoint.identification.algorithm', 'https']]);
  for (const [key, text] of properties) {
    if (text === '') values.delete(key);
    else values.set(key, TLS_FILE_KEYS.includes(key) ? resolve(directory, text) : text);
  }
  const protocol = values.get('security.protocol')?.toUpperCase() ?? 'PLAINTEXT';
  if (!SECURITY_PROTOCOLS.includes(protocol)) {
    return {
      ok: false,
      problem: `${name}: security.protocol must be one of ${SECURITY_PROTOCOLS.join(', ')}`,
    };
  }
  let sasl: SaslLogin | undefined;
  if (protocol.startsWith('SASL_')) {
    const credentials = parseSaslCredentials(
      values.get('sasl.mechanism') ?? 'GSSAPI',
      values.get('sasl.jaas.config'),
      values,
      file => resolve(directory, file),
      readJaasFile({ environment, readFile: file => runtime.disk.readFileSync(file) }, directory),
      kerberosFileOf(environment, directory),
      providerProxiesOf(variable => environment[variable]),
    );
    if (!credentials.ok) return { ok: false, problem: `${name}: ${credentials.problem}` };
    sasl = new CautiousLogin(runtime, credentials.value, !isCommand);
  }
  if (!protocol.endsWith('SSL')) return { ok: true, value: { sasl } };
  try {
    const input = { owner: name, isServer: false, host: undefined, values, nowMs: runtime.clock.wallMs() };
    const { settings } = readListenerTls(input, file => runtime.disk.readFileSync(file));
    return { ok: true, value: { tls: settings, sasl } };
  } catch (error) {
    if (error instanceof TlsProblem) return { ok: false, problem: error.message };
    throw error;
  }
}
