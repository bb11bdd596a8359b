import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { LogManager } from '../../../../../src/broker/log/directories/log-manager.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { Socket } from '../../../../../src/common/runtime/runtime.ts';
import { batchOf, LOG_CONFIG, readAll, TP } from '../log-fixture.ts';

const BATCH_BYTES = batchOf({ valueBytes: 20_001 }).length;

it.each([false, true])('a peer reads what was sent before a truncation; restart: %s', async restarts => {
  const runtime = new NodeRuntime();
  const folder = mkdtempSync(join(tmpdir(), 'odradek-cut-'));
  const open = async () => {
    const options = { logDirs: [folder], defaultConfig: LOG_CONFIG, tailCacheBytes: 0 };
    const manager = new LogManager(runtime, silentLogger, options);
    await manager.startup();
    return { manager, log: manager.getOrCreateLog(TP) };
  };
  let { manager, log } = await open();
  let accept!: (socket: Socket) => void;
  const accepted = new Promise<Socket>(resolve => {
    accept = resolve;
  });
  const server = await runtime.network.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, accept);
  const peer = connect(server.port, '127.0.0.1').pause();
  onTestFinished(async () => {
    peer.destroy();
    await Promise.all([server.close(), manager.shutdown(1)]);
    rmSync(folder, { recursive: true });
  });
  const socket = await accepted;
  socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
  for (const text of 'abcdefgh') log.appendAsLeader(batchOf({ text, valueBytes: 20_001 }), 0);
  await log.flush();
  log.updateHighWatermark(log.logEndOffset);
  const sent = readFileSync(log.segments.active.log.path);
  const slice = log.read(0, sent.length, 'highWatermark', true).slices[0]!;
  // A disk that counts as slow sends copies.
  const records = await slice.loadForSocket!();
  await new Promise<void>(resolve => socket.writeWithFiles!([records], resolve));
  socket.end();
  if (restarts) {
    await manager.shutdown(1);
    ({ manager, log } = await open());
  }
  log.truncateTo(7);
  log.appendAsLeader(batchOf({ text: 'new', valueBytes: 20_001 }), 1);
  await log.flush();
  const chunks: Buffer[] = [];
  peer.on('data', (chunk: Buffer) => chunks.push(chunk)).resume();
  await once(peer, 'close');
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
  expect((await readAll(log)).map(({ text }) => text)).toEqual([...'abcdefg', 'new']);
  expect(readFileSync(log.segments.active.log.path).length).toBe(8 * BATCH_BYTES);
});
