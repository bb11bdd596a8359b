import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { HEARTBEAT } from '../../../../src/common/protocol/messages/12-heartbeat.ts';
import { framed } from '../../../support/wire/frames.ts';
import { WireClient, type WireOptions } from '../../../support/wire/wire-client.ts';

async function connected(options?: WireOptions): Promise<{ client: WireClient; peer: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const [[peer], client] = await Promise.all([once(server, 'connection'), WireClient.open(port, options)]);
  onTestFinished(() => {
    client.close();
    peer.destroy();
    server.close();
  });
  return { client, peer };
}

/** An answer to Heartbeat v0. */
const answer = (correlationId: number, errorCode: number, ...more: number[]) =>
  framed(Buffer.from([0, 0, 0, correlationId, 0, errorCode, ...more]));

test('requests that overlap get their own answers, even if the connection closes right after them', async () => {
  const { client, peer } = await connected();
  const answers = Promise.all([1, 2, 3].map(() => client.trySend(HEARTBEAT, 0, {})));
  peer.end(Buffer.concat([answer(1, 25), answer(2, 27)]));
  expect(await answers).toEqual([
    expect.objectContaining({ errorCode: 25 }),
    expect.objectContaining({ errorCode: 27 }),
    undefined,
  ]);
});

test('a closed connection is told apart from silence', async () => {
  const [silent, closing] = [await connected({ patienceMs: 1 }), await connected()];
  await expect(silent.client.trySend(HEARTBEAT, 0, {})).rejects.toMatchObject({ kind: 'silence' });
  closing.peer.destroy();
  await expect(closing.client.send(HEARTBEAT, 0, {})).rejects.toMatchObject({ kind: 'closed' });
});

test.each([
  ['belongs to another request', answer(2, 0)],
  ['1 bytes follow HeartbeatResponse v0', answer(1, 0, 0)],
])('a wrong answer is an error: %s', async (message, bytes) => {
  const { client, peer } = await connected();
  peer.write(bytes);
  await expect(client.send(HEARTBEAT, 0, {})).rejects.toThrow(message);
});
