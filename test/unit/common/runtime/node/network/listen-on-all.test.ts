import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { listenOnAll } from '../../../../../../src/common/runtime/node/network/listen-on-all.ts';

/** Linux may lack IPv6, and macOS has only one loopback address of IPv4. */
const SECOND = process.platform === 'linux' ? '127.0.0.2' : '::1';
/** Reserved for documentation, so no machine can bind it. */
const FOREIGN = '192.0.2.1';

async function listen(addresses: string[], wanted = 0) {
  const { servers, port } = await listenOnAll(
    { host: 'name', port: wanted },
    createServer,
    async () => addresses,
  );
  onTestFinished(() => {
    for (const server of servers) server.close();
  });
  return { port, bound: servers.map(server => server.address() as AddressInfo) };
}

test('a name is bound at each of its local addresses, with one port', async () => {
  const { port, bound } = await listen([FOREIGN, SECOND, '127.0.0.1', SECOND]);
  expect(bound).toMatchObject([
    { address: SECOND, port },
    { address: '127.0.0.1', port },
  ]);
});

test('a name without a local address is an error', async () => {
  await expect(listen([FOREIGN])).rejects.toThrow('EADDRNOTAVAIL');
});

test('a port that is in use at one address is an error, and stays free at the others', async () => {
  const { port } = await listen(['127.0.0.1']);
  await expect(listen([SECOND, '127.0.0.1'], port)).rejects.toThrow('EADDRINUSE');
  await listen([SECOND], port);
});
