import { addressBytes } from '../base/text/ip-address.ts';
import type { HttpProxy } from '../runtime/runtime.ts';
import { javaPropertiesOf } from './java-properties.ts';

export interface NamedProxy extends HttpProxy {
  /** The variable that names the proxy, for messages. */
  readonly variable: string;
}

/** The proxies of the environment. */
export interface HttpProxies {
  readonly http: NamedProxy | undefined;
  readonly https: NamedProxy | undefined;
  /** The entries of NO_PROXY, in lower case. */
  readonly exceptions: readonly string[];
  /** The variables that are ignored, because they have no usable URL. */
  readonly unusable: readonly string[];
}

/** This machine, and the addresses at which clouds give a machine its credentials. */
const NEVER_PROXIED = [
  'localhost',
  '127.0.0.0/8',
  '0.0.0.0',
  '::1',
  '::',
  '169.254.0.0/16',
  'fe80::/10',
  'fd00:ec2::/32',
];

/** Reads `https_proxy`, `http_proxy` and `no_proxy`. As in curl, a name in lower case goes before one in upper case. */
export function httpProxiesOf(valueIn: (variable: string) => string | undefined): HttpProxies {
  const spellingOf = (name: string): string => (valueIn(name) === undefined ? name.toUpperCase() : name);
  const unusable: string[] = [];
  const [http, https] = ['http_proxy', 'https_proxy'].map(spellingOf).map(variable => {
    const value = valueIn(variable);
    if (value === undefined) return undefined;
    const proxy = parseProxy(value);
    if (proxy === undefined) unusable.push(variable);
    return proxy && { ...proxy, variable };
  });
  const exceptions =
    valueIn(spellingOf('no_proxy'))
      ?.toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  return { http, https, exceptions, unusable };
}

/** The proxies for an identity provider. `-Dhttps.proxyHost`, which Apache Kafka uses, overrides a variable. */
export function providerProxiesOf(valueIn: (variable: string) => string | undefined): HttpProxies {
  const properties = javaPropertiesOf(valueIn);
  const ofJava = new Map<string, string>();
  for (const [scheme, port] of Object.entries({ http: 80, https: 443 })) {
    const host = properties.get(`${scheme}.proxyHost`);
    if (host) ofJava.set(`${scheme}_proxy`, `${host}:${properties.get(`${scheme}.proxyPort`) ?? port}`);
  }
  const proxies = httpProxiesOf(name => ofJava.get(name) ?? (valueIn(name) || undefined));
  const direct =
    properties
      .get('http.nonProxyHosts')
      ?.toLowerCase()
      .match(/[^|\s"']+/g) ?? [];
  return { ...proxies, exceptions: [...proxies.exceptions, ...direct] };
}

/** The proxy for a request to `url`; `undefined` if the request goes there directly. */
export function proxyFor(proxies: HttpProxies, url: string): NamedProxy | undefined {
  const isSecure = url.startsWith('https:');
  const proxy = isSecure ? proxies.https : proxies.http;
  if (proxy === undefined) return undefined;
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$|\.$/g, '');
  const isExcepted = (entry: string): boolean => matches(entry, host, port || (isSecure ? '443' : '80'));
  return NEVER_PROXIED.some(isExcepted) || proxies.exceptions.some(isExcepted) ? undefined : proxy;
}

function parseProxy(value: string): HttpProxy | undefined {
  const text = value.includes('://') ? value : `http://${value}`;
  if (!/^https?:/i.test(text) || !URL.canParse(text)) return undefined;
  const { origin, username, password } = new URL(text);
  // The parser has percent-encoded all other bytes. A lone % stands for itself.
  const login = `${username}:${password}`.replace(/%([\da-f]{2})/gi, (_, hex) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return {
    url: origin,
    authorization: login === ':' ? undefined : `Basic ${Buffer.from(login, 'latin1').toString('base64')}`,
  };
}

/** An entry is a prefix with `*`, a range of addresses, or an address or a domain with an optional port. */
function matches(entry: string, host: string, port: string): boolean {
  if (entry.endsWith('*')) return host.startsWith(entry.slice(0, -1));
  const [, name = entry, wantedPort = port] =
    /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
  if (wantedPort !== port) return false;
  const address = bitsOf(host);
  if (address === undefined) return `.${host}`.endsWith(`.${name.replace(/^\*?\.|\.$/g, '')}`);
  const [, start = '', length] = /^([^/]*)(?:\/(\d+))?$/.exec(name) ?? [];
  const range = bitsOf(start);
  return (
    range?.length === address.length && address.startsWith(range.slice(0, Number(length ?? range.length)))
  );
}

/** The binary digits of an IP address; `undefined` for a name. An IPv4 address within an IPv6 address counts as IPv4. */
function bitsOf(host: string): string | undefined {
  try {
    const digits = [...addressBytes(host)].map(byte => byte.toString(2).padStart(8, '0'));
    return digits.join('').replace(/^0{80}1{16}/, '');
  } catch {
    return undefined;
  }
}
