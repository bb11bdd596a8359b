import { once } from 'node:events';
import * as net from 'node:net';
import { constants } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { acceptHandles } from '../../../../../../src/common/runtime/node/network/accept-handles.ts';

async function listening() {
  const server = net.createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return server;
}

test('a connection reads into the given buffer, sends without delay, and gets no second socket', async () => {
  const server = await listening();
  const buffer = Buffer.allocUnsafeSlow(16);
  const events: string[] = [];
  const noDelay = vi.spyOn(net.Socket.prototype, 'setNoDelay');
  onTestFinished(() => noDelay.mockRestore());
  server.on('connection', () => events.push('a socket of Node'));
  acceptHandles(server, buffer, socket =>
    socket.setHandlers({
      onData: chunk => events.push(chunk.buffer === buffer.buffer ? String(chunk) : 'other memory'),
      onDrain() {},
      onClose: () => events.push('closed'),
    }),
  );
  net.connect((server.address() as net.AddressInfo).port, '127.0.0.1').end('hello');
  await expect.poll(() => events).toEqual(['hello', 'closed']);
  expect(noDelay).toHaveBeenCalledWith(true);
});

test('a failed accept is an error of the server', async () => {
  const server = await listening();
  const onSocket = vi.fn();
  acceptHandles(server, Buffer.alloc(16), onSocket);
  const failure = once(server, 'error');
  const { _handle: handle } = server as unknown as { _handle: { onconnection(status: number): void } };
  handle.onconnection(-constants.errno.EMFILE);
  expect(await failure).toMatchObject([{ code: 'EMFILE' }]);
  expect(onSocket).not.toHaveBeenCalled();
});
