import { resolve } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { isLoopback } from '../../../common/config/listeners.ts';

/** The file of `--oidc-config`. */
export interface SignOnConfig {
  readonly issuer: URL;
  readonly clientId: string;
  /** `undefined` for a public client. */
  readonly clientSecret: string | undefined;
  /** Whether the secret goes into the body of a request, in place of its header. */
  readonly postsSecret: boolean;
  readonly scope: string;
  /** The API that the token is for (RFC 8707). */
  readonly resource: string | undefined;
  /** Further parameters of the address to which a browser is sent. */
  readonly parameters: Readonly<Record<string, string>>;
  /** The token that the brokers get. */
  readonly token: 'access_token' | 'id_token';
  readonly userClaim: string;
  /** The `ssl.*` values for connections to the provider. */
  readonly tlsValues: ReadonlyMap<string, string>;
}

const KEYS = [
  ...['issuer', 'client.id', 'client.secret', 'client.authentication'],
  ...['scope', 'resource', 'token', 'user.claim'],
];
const PARAMETER = 'parameter.';

/** `path` names the file in errors, and `directory` is the base of relative paths in it. Throws `ToolError`. */
export function parseSignOnConfig(
  path: string,
  directory: string,
  properties: ReadonlyMap<string, string>,
): SignOnConfig {
  const given = [...properties].filter(([, value]) => value !== '');
  const values = new Map(given);
  const startingWith = (prefix: string) => given.filter(([key]) => key.startsWith(prefix));
  const unknown = given.find(([key]) => !KEYS.includes(key) && !/^(parameter|ssl)\../.test(key));
  if (unknown !== undefined) {
    const known = `${KEYS.join(', ')}, parameter.NAME and ssl.*`;
    throw new ToolError(`${path}: ${unknown[0]} is unknown. The keys are ${known}`);
  }
  const needed = (key: string): string => {
    if (!values.has(key)) throw new ToolError(`${path}: ${key} is missing`);
    return values.get(key)!;
  };
  const choice = <const T extends string>(key: string, ...choices: T[]): T => {
    const value = (values.get(key) ?? choices[0]) as T;
    if (!choices.includes(value)) throw new ToolError(`${path}: ${key} must be ${choices.join(' or ')}`);
    return value;
  };
  return {
    issuer: issuerOf(path, needed('issuer')),
    clientId: needed('client.id'),
    clientSecret: values.get('client.secret'),
    postsSecret:
      choice('client.authentication', 'client_secret_basic', 'client_secret_post') === 'client_secret_post',
    scope: [...new Set(['openid', ...(values.get('scope')?.split(/\s+/) ?? [])])].join(' '),
    resource: values.get('resource'),
    parameters: Object.fromEntries(
      startingWith(PARAMETER).map(([key, value]) => [key.slice(PARAMETER.length), value]),
    ),
    token: choice('token', 'access_token', 'id_token'),
    userClaim: values.get('user.claim') ?? 'sub',
    tlsValues: new Map(
      startingWith('ssl.').map(([key, value]) => [
        key,
        key.endsWith('.location') ? resolve(directory, value) : value,
      ]),
    ),
  };
}

function issuerOf(path: string, text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isLocal = url?.protocol === 'http:' && isLoopback(url.hostname.replace(/^\[|\]$/g, ''));
  if ((url?.protocol === 'https:' || isLocal) && url.href === url.origin + url.pathname) return url;
  throw new ToolError(
    `${path}: write issuer as https://login.example/realms/staff. Only a provider on this machine may have http://`,
  );
}
