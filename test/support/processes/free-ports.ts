import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

const HOST = '127.0.0.1';
/**
 * Below the ports that systems give to outgoing connections: one of these may sit on a free port at any time, also on that
 * of a node that is down, which could not start again. `fetch` and browsers refuse 10080 and some lower ports.
 */
const [FIRST_PORT, END_PORT] = [10_100, 32_000];
/**
 * A port stays free only until somebody listens there, and tests run in several processes at once. So a process takes its
 * ports from blocks that it owns until it ends. It owns a block by listening on the block's first port.
 */
const BLOCK = 50;

/** The ports of the owned blocks that nobody has been given. */
const unused = new Set<number>();

/**
 * TCP ports of 127.0.0.1 that were free a moment ago, and that no test process is given again while this one runs. The same
 * holds for the port that lies `offset` above each.
 */
export async function freePorts(count: number, offset = 0): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = [...unused].find(each => unused.has(each + offset));
    if (port === undefined) {
      const block = FIRST_PORT + BLOCK * randomInt(Math.floor((END_PORT - FIRST_PORT - offset) / BLOCK));
      await own(block);
      await own(block + offset - (offset % BLOCK));
      continue;
    }
    const wanted = [...new Set([port, port + offset])];
    for (const each of wanted) unused.delete(each);
    if ((await Promise.all(wanted.map(isFree))).every(Boolean)) ports.push(port);
  }
  return ports;
}

export async function freePort(): Promise<number> {
  const [port] = await freePorts(1);
  return port!;
}

/** Does nothing if the block has an owner. */
async function own(block: number): Promise<void> {
  const server = await listen(block);
  if (server === undefined) return;
  server.unref().on('connection', socket => socket.destroy());
  // Checks mask ports in the output of tools, where a round number is more often a rate or a size.
  for (let port = block + 1; port < block + BLOCK; port++) if (port % 1024 !== 0) unused.add(port);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server !== undefined) await new Promise(resolve => server.close(resolve));
  return server !== undefined;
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
