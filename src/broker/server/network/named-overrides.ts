import type { Logger } from '../../../common/base/logger.ts';
import { canonicalAddress, canonicalPeer } from '../../../common/base/text/ip-address.ts';
import type { Network } from '../../../common/runtime/runtime.ts';

type Overrides = ReadonlyMap<string, number>;

/**
 * Replaces the host names in `max.connections.per.ip.overrides` by their addresses. An entry for an address counts more
 * than one for its name. Returns `undefined` if there are no names.
 */
export function lookUpOverrides(
  network: Network,
  logger: Logger,
  overrides: Overrides,
): Promise<Overrides> | undefined {
  const named = [...overrides].filter(([host]) => canonicalAddress(host) === undefined);
  if (named.length === 0) return undefined;
  const found = named.map(async ([host, limit]) => {
    try {
      const addresses = (await network.lookUp?.(host)) ?? [];
      return addresses.map(address => [canonicalPeer(address), limit] as const);
    } catch (error) {
      const message =
        'a host of max.connections.per.ip.overrides is not found, and gets the general limit: give its IP address';
      logger.warn(message, { host, reason: (error as Error).message });
      return [];
    }
  });
  return Promise.all(found).then(entries => new Map([...entries.flat(), ...overrides]));
}
