import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { type AddressInfo, isIP, type ListenOptions, type Server } from 'node:net';

/** The address belongs to another machine, is link-local, or is of a family that is switched off. */
const NOT_HERE = ['EADDRNOTAVAIL', 'EINVAL', 'EAFNOSUPPORT'];
const FREE_PORT_ATTEMPTS = 10;

async function addressesOf(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/**
 * Listens with one server on each of this machine's addresses that a name has, all at the same port. Node would bind
 * only the first, and clients differ in their choice: for `localhost`, Node may take `::1` and Java takes `127.0.0.1`.
 * Rejects if the port is in use at any address, because some clients would then reach the other program.
 */
export async function listenOnAll(
  options: ListenOptions,
  createServer: () => Server,
  lookUp = addressesOf,
): Promise<{ servers: Server[]; port: number }> {
  const { host } = options;
  const addresses = !host || isIP(host) !== 0 ? [host || undefined] : [...new Set(await lookUp(host))];
  for (let attempt = 1; ; attempt++) {
    try {
      return await bindEach(addresses, options, createServer);
    } catch (error) {
      // A port that is free at the first address may be in use at another.
      if (options.port !== 0 || codeOf(error) !== 'EADDRINUSE' || attempt === FREE_PORT_ATTEMPTS) throw error;
    }
  }
}

async function bindEach(
  addresses: readonly (string | undefined)[],
  options: ListenOptions,
  createServer: () => Server,
) {
  const servers: Server[] = [];
  let { port = 0 } = options;
  let firstError: unknown;
  for (const host of addresses) {
    try {
      const server = createServer();
      await once(server.listen({ ...options, host, port }), 'listening');
      servers.push(server);
      ({ port } = server.address() as AddressInfo);
    } catch (error) {
      firstError ??= error;
      if (NOT_HERE.includes(codeOf(error))) continue;
      for (const server of servers) server.close();
      throw error;
    }
  }
  if (servers.length === 0) throw firstError;
  return { servers, port };
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? '';
}
