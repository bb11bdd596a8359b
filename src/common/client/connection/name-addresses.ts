import type { HostAndPort } from '../../config/listeners.ts';
import type { Network } from '../../runtime/runtime.ts';

/**
 * The addresses of a name that may belong to different nodes: those in the family of `one`. As in Apache Kafka's
 * clients, an IPv6 address beside an IPv4 address is taken for a second way to the same nodes.
 */
export function sameFamily(one: string, addresses: readonly string[]): string[] {
  return addresses.filter(each => each.includes(':') === one.includes(':'));
}

/**
 * The nodes that an address of the configuration may stand for: one for each IP address if its name has several, and
 * else the address itself, also if the look-up fails. Certificates and Kerberos principals are still those of the name.
 */
export async function candidatesOf(network: Network, address: HostAndPort): Promise<HostAndPort[]> {
  const all = (await network.lookUp?.(address.host).catch(() => undefined)) ?? [];
  const hosts = all.length > 1 ? sameFamily(all[0]!, all).sort() : [];
  const { port, serverName = address.host } = address;
  return hosts.length > 1 ? hosts.map(host => ({ host, port, serverName })) : [address];
}
