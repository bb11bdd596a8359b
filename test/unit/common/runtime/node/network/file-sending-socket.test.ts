import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import type { FileRange, Socket } from '../../../../../../src/common/runtime/runtime.ts';

const MIB = 1024 * 1024;
const IS_LINUX = process.platform === 'linux';
const { disk, network, pageCache } = new NodeRuntime();
const folder = mkdtempSync(join(tmpdir(), 'odradek-send-'));
/** Larger than the buffers of a connection. */
const content = Buffer.alloc(16 * MIB, randomBytes(100_003));
writeFileSync(join(folder, 'content'), content);
const file = disk.openSync(join(folder, 'content'), 'existing');

// The system may drop a file from its cache at any time. A read brings it back.
beforeEach(() => void readFileSync(file.path));

afterAll(() => {
  file.closeSync();
  rmSync(folder, { recursive: true });
});

/** A range of the file that counts how its bytes have left. */
function rangeOf(position: number, length: number, isCached = true) {
  const range = {
    length,
    sentBytes: 0,
    readBytes: 0,
    send(socket: number, offset: number): number {
      const count = isCached ? file.sendCached!(socket, position + offset, length - offset) : 0;
      range.sentBytes += count;
      return count;
    },
    async read(target: Buffer, offset: number): Promise<void> {
      range.readBytes += await file.read(target, 0, target.length, position + offset);
    },
  };
  return range;
}

/** An accepted socket, and its peer. The peer reads nothing until `readAll` is called. */
async function connection() {
  const events: string[] = [];
  let accept: (socket: Socket) => void;
  const accepted = new Promise<Socket>(resolve => {
    accept = resolve;
  });
  const server = await network.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, socket => {
    socket.setHandlers({
      onData() {},
      onDrain: () => events.push(`drained to ${socket.bufferedBytes}`),
      onClose: error => events.push(error === undefined ? 'closed' : `failed: ${error.message}`),
    });
    accept(socket);
  });
  const peer = connect(server.port, '127.0.0.1').pause();
  onTestFinished(() => {
    peer.destroy();
    return server.close();
  });
  async function readAll(): Promise<Buffer> {
    const chunks: Buffer[] = [];
    peer.on('data', (chunk: Buffer) => chunks.push(chunk)).resume();
    await once(peer, 'close');
    return Buffer.concat(chunks);
  }
  return { socket: await accepted, peer, events, readAll };
}

describe('a socket that sends files', () => {
  test('keeps the pages that its peer has not read from being dropped', async () => {
    const { socket, readAll } = await connection();
    await file.sync();
    readFileSync(file.path);
    const range = rangeOf(0, 20_000);
    socket.writeWithFiles!([range]);
    socket.end();
    if (range.sentBytes > 0) expect(pageCache!.drop(file.path, 100)).toBe(false);
    expect((await readAll()).equals(content.subarray(0, 20_000))).toBe(true);
  });

  test('keeps the order of chunks, ranges and callbacks for a peer that reads late, and ends behind them', async () => {
    const { socket, events, readAll } = await connection();
    const [a, b, c, d] = ['a', 'b', 'c', 'd'].map(text => Buffer.from(text)) as [
      Buffer,
      Buffer,
      Buffer,
      Buffer,
    ];
    const large = rangeOf(4097, 15 * MIB);
    socket.write([a]);
    socket.writeWithFiles!([b, large, rangeOf(0, 1), c], () => events.push('first'));
    socket.write([d], () => events.push('second'));
    socket.writeWithFiles!([rangeOf(5, 200_000, false)]);
    socket.end();
    expect(socket.bufferedBytes).toBeGreaterThan(MIB);
    expect(events).toEqual([]);
    const slice = (position: number, length: number) => content.subarray(position, position + length);
    const expected = Buffer.concat([a, b, slice(4097, 15 * MIB), slice(0, 1), c, d, slice(5, 200_000)]);
    expect((await readAll()).equals(expected)).toBe(true);
    await expect.poll(() => events).toEqual(['first', 'second', 'drained to 0', 'closed']);
    expect(large.sentBytes + large.readBytes).toBe(large.length);
    expect(large.sentBytes > large.readBytes).toBe(IS_LINUX);
  });

  test('sends a range only after the bytes that wait in the stream', async () => {
    const { socket, readAll } = await connection();
    socket.write([content]);
    socket.writeWithFiles!([rangeOf(7, MIB)]);
    socket.end();
    expect((await readAll()).equals(Buffer.concat([content, content.subarray(7, 7 + MIB)]))).toBe(true);
  });

  test('closes when a range cannot be read, and sends nothing behind it', async () => {
    const { socket, events, readAll } = await connection();
    const gone: FileRange = { length: MIB, send: () => 0, read: () => Promise.reject(new Error('gone')) };
    socket.writeWithFiles!([Buffer.from('before'), gone, Buffer.from('behind')], () =>
      events.push('written'),
    );
    expect((await readAll()).toString()).toBe('before');
    await expect.poll(() => events).toEqual(['failed: gone']);
  });

  test('stops when the peer leaves in the middle of a range', async () => {
    const { socket, peer, events } = await connection();
    const range = rangeOf(0, content.length);
    socket.writeWithFiles!([range], () => events.push('written'));
    await once(peer, 'readable');
    peer.resetAndDestroy();
    await expect.poll(() => events).toEqual([expect.stringMatching(/^(closed|failed)/)]);
    expect(range.sentBytes + range.readBytes).toBeLessThan(range.length);
  });
});
