import { type ConsoleSettings, PASSWORD_MECHANISMS } from '../../../console/console-settings.ts';
import type { TlsSettings } from '../../../../common/runtime/runtime.ts';
import { readListenerTls, TlsProblem } from '../../../../common/security/tls/listener-tls.ts';
import { connectionSecurity } from '../../frame/command-config.ts';
import { readTextFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';

/** How the console reaches the brokers. With `login`, a user or password among the properties is not used. */
export function brokerAccess(
  context: ToolContext,
  origin: string,
  properties: ReadonlyMap<string, string>,
  login: boolean,
): Pick<ConsoleSettings, 'security' | 'mechanisms'> {
  if (!login) return { security: connectionSecurity(context, origin, properties), mechanisms: [] };
  const protocol = properties.get('security.protocol')?.toUpperCase() ?? 'SASL_PLAINTEXT';
  if (protocol !== 'SASL_PLAINTEXT' && protocol !== 'SASL_SSL') {
    throw new ToolError(`${origin}: for --login, security.protocol must be SASL_SSL or SASL_PLAINTEXT`);
  }
  const mechanisms = properties.get('sasl.mechanism')?.split(/\s*,\s*/) ?? PASSWORD_MECHANISMS;
  if (!mechanisms.every(each => PASSWORD_MECHANISMS.includes(each))) {
    throw new ToolError(
      `${origin}: for --login, sasl.mechanism must be of ${PASSWORD_MECHANISMS.join(', ')}`,
    );
  }
  const transport = new Map([...properties, ['security.protocol', protocol.replace('SASL_', '')]]);
  return { security: connectionSecurity(context, origin, transport), mechanisms };
}

/** The console's own TLS, from two PEM files; `undefined` if neither is given. */
export function consoleTls(
  context: ToolContext,
  {
    tlsCertificate,
    tlsKey,
  }: { readonly tlsCertificate: string | undefined; readonly tlsKey: string | undefined },
): TlsSettings | undefined {
  if (tlsCertificate === undefined && tlsKey === undefined) return undefined;
  if (tlsCertificate === undefined || tlsKey === undefined) {
    throw new ToolError('give both --tls-certificate and --tls-key');
  }
  const values = new Map([
    ['ssl.keystore.type', 'PEM'],
    ['ssl.keystore.certificate.chain', readTextFile(context, tlsCertificate)],
    ['ssl.keystore.key', readTextFile(context, tlsKey)],
  ]);
  const { clock, disk } = context.runtime;
  const owner = `the console, with ${tlsCertificate} and ${tlsKey},`;
  try {
    const input = { owner, isServer: true, host: undefined, values, nowMs: clock.wallMs() };
    return readListenerTls(input, path => disk.readFileSync(path)).settings;
  } catch (error) {
    throw error instanceof TlsProblem ? new ToolError(error.message) : error;
  }
}
