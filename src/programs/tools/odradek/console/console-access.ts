import { dirname, resolve } from 'node:path';
import { providerProxiesOf } from '../../../../common/config/http-proxies.ts';
import {
  type ConsoleSettings,
  PASSWORD_MECHANISMS,
  TOKEN_MECHANISM,
} from '../../../console/console-settings.ts';
import type { IdentityProvider } from '../../../console/sign-on/identity-provider.ts';
import { parseSignOnConfig } from '../../../console/sign-on/sign-on-config.ts';
import type { TlsSettings } from '../../../../common/runtime/runtime.ts';
import { readListenerTls, TlsProblem } from '../../../../common/security/tls/listener-tls.ts';
import { connectionSecurity, readProperties, resolvedProperties } from '../../frame/command-config.ts';
import { readTextFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';

/** How the console reaches the brokers. Where users log in, a login among the properties only reads the schemas. */
export function brokerAccess(
  context: ToolContext,
  origin: string,
  properties: ReadonlyMap<string, string>,
  { login, oidcConfig }: { readonly login: boolean; readonly oidcConfig: string | undefined },
): Pick<ConsoleSettings, 'security' | 'mechanisms' | 'ownLogin'> {
  const option = oidcConfig === undefined ? '--login' : '--oidc-config';
  if (!login && oidcConfig === undefined) {
    return { security: connectionSecurity(context, origin, properties), mechanisms: [] };
  }
  const protocol = properties.get('security.protocol')?.toUpperCase() ?? 'SASL_PLAINTEXT';
  if (protocol !== 'SASL_PLAINTEXT' && protocol !== 'SASL_SSL') {
    throw new ToolError(`${origin}: for ${option}, security.protocol must be SASL_SSL or SASL_PLAINTEXT`);
  }
  const possible = oidcConfig === undefined ? PASSWORD_MECHANISMS : [TOKEN_MECHANISM];
  const mechanisms = properties.get('sasl.mechanism')?.split(/\s*,\s*/) ?? possible;
  if (!mechanisms.every(each => possible.includes(each))) {
    throw new ToolError(`${origin}: for ${option}, sasl.mechanism must be of ${possible.join(', ')}`);
  }
  const transport = new Map([...properties, ['security.protocol', protocol.replace('SASL_', '')]]);
  const security = connectionSecurity(context, origin, transport);
  if (!properties.has('sasl.jaas.config')) return { security, mechanisms };
  const own = new Map([...properties, ['security.protocol', protocol], ['sasl.mechanism', mechanisms[0]!]]);
  try {
    return { security, mechanisms, ownLogin: connectionSecurity(context, origin, own) };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    context.complain(`The console cannot read schemas with its own login: ${error.message}`);
    return { security, mechanisms };
  }
}

/** The provider that the file of `--oidc-config` names. A console without one does not load `openid-client`. */
export async function identityProvider(context: ToolContext, path: string): Promise<IdentityProvider> {
  const directory = dirname(resolve(context.workingDirectory, path));
  const properties = resolvedProperties(context, path, readProperties(context, path), () => true);
  const config = parseSignOnConfig(path, directory, properties);
  const { IdentityProvider } = await import('../../../console/sign-on/identity-provider.ts');
  return new IdentityProvider(
    context.runtime,
    config,
    providerProxiesOf(name => context.environment[name]),
  );
}

/** A server's own TLS, from two PEM files; `undefined` if neither is given. */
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
  const owner = `the server, with ${tlsCertificate} and ${tlsKey},`;
  try {
    const input = { owner, isServer: true, host: undefined, values, nowMs: clock.wallMs() };
    return readListenerTls(input, path => disk.readFileSync(path)).settings;
  } catch (error) {
    throw error instanceof TlsProblem ? new ToolError(error.message) : error;
  }
}
