import type { HostAndPort } from '../../../common/config/listeners.ts';

/**
 * The host to bind for a configured address. As in Java, `0.0.0.0` means all interfaces, like the empty host: IPv4 and
 * IPv6, or IPv4 alone on a machine without IPv6. It stays IPv4 if one of the node's `listeners` has an IPv6 address
 * with the same port.
 */
export function listeningHost({ host, port }: HostAndPort, listeners: readonly HostAndPort[] = []): string {
  if (host !== '0.0.0.0') return host;
  return port !== 0 && listeners.some(other => other.port === port && other.host.includes(':')) ? host : '';
}
