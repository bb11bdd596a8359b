import { isIP } from 'node:net';

const LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;

/**
 * The name that a TLS client sends for a host (SNI), or `undefined` if it may send none. RFC 6066, section 3, forbids
 * IP addresses and a trailing dot. Java's servers end the handshake at any name that is not a host name by RFC 1123,
 * such as one with an underscore. The certificate is checked for the host in all cases.
 */
export function serverNameOf(host: string): string | undefined {
  const name = host.endsWith('.') ? host.slice(0, -1) : host;
  return isIP(name) === 0 && name.split('.').every(label => LABEL.test(label)) ? name : undefined;
}
