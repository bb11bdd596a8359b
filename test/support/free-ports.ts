import { createServer, type Server } from 'node:net';
import { randomInt } from 'node:crypto';

const HOST = '127.0.0.1';
/**
 * Below the ports that systems give to outgoing connections: one of these may sit on a free port at any time, also on that
 * of a node that is down, which could not start again. `fetch` and browsers refuse 10080 and some lower ports.
 */
const [FIRST_PORT, END_PORT] = [10_100, 32_000];

/** What this process was given: a port stays free only until somebody listens there. */
const given = new Set<number>();

/**
 * TCP ports of 127.0.0.1 that were free a moment ago, none of which this process has been given before. The same holds
 * for the port that lies `offset` above each.
 */
export async function freePorts(count: number, offset = 0): Promise<number[]> {
  const ports: number[] = [];
  const servers: Server[] = [];
  while (ports.length < count) {
    const port = randomInt(FIRST_PORT, END_PORT - offset);
    const wanted = [...new Set([port, port + offset])];
    // Checks mask ports in the output of tools, where a round number is more often a rate or a size.
    if (wanted.some(each => given.has(each) || each % 100 === 0 || each % 1024 === 0)) continue;
    const bound = (await Promise.all(wanted.map(listen))).filter(server => server !== undefined);
    servers.push(...bound);
    if (bound.length < wanted.length) continue;
    for (const each of wanted) given.add(each);
    ports.push(port);
  }
  await Promise.all(servers.map(server => new Promise(resolve => server.close(resolve))));
  return ports;
}

export async function freePort(): Promise<number> {
  const [port] = await freePorts(1);
  return port!;
}

/** Undefined if the port is taken. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE' || error.code === 'EACCES') resolve(undefined);
      else reject(error);
    });
    server.listen(port, HOST, () => resolve(server));
  });
}
