import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../src/base/logger.ts';
import { buildMessageSet } from '../../../src/record/message-set-builder.ts';
import { type ManualRuntime, NOW_MS } from '../../support/manual-runtime.ts';
import {
  batchOf,
  closeManager,
  DIRECTORY,
  LOG_CONFIG,
  LOG_DIR,
  openLog,
  openManager,
  TP,
} from './log-fixture.ts';

const FIRST = `${'0'.repeat(20)}.log`;
const OTHER = { topic: 'payments', partition: 0 };

const oldMessages = (magic: 0 | 1): Buffer =>
  buildMessageSet(
    [0, 1].map(offset => ({ offset, timestamp: NOW_MS, key: null, value: Buffer.from('old') })),
    { magic },
  ).bytes;

/** Two partitions of two segments each, after a clean stop. */
async function twoPartitions(): Promise<ManualRuntime> {
  const opened = await openLog();
  const { manager, runtime } = opened;
  for (const log of [opened.log, manager.getOrCreateLog(OTHER)]) {
    for (let i = 0; i < 2; i++) log.appendAsLeader(batchOf({ timestamp: NOW_MS }), 0);
    runtime.turn();
    log.roll();
    log.appendAsLeader(batchOf({ timestamp: NOW_MS }), 0);
    runtime.turn();
  }
  await closeManager(opened);
  return runtime;
}

describe('a segment of messages in the format v0 or v1', () => {
  it.each([0, 1] as const)('keeps its partition from being served, and no other (v%i)', async magic => {
    const runtime = await twoPartitions();
    runtime.disk.setContent(`${DIRECTORY}/${FIRST}`, oldMessages(magic));
    const before = runtime.disk.paths().filter(path => path.startsWith(DIRECTORY));
    const logger = new MemoryLogger();
    const manager = await openManager(runtime, LOG_CONFIG, { logDirs: [LOG_DIR, '/other'] }, logger);
    expect(manager.getLog(TP)).toBeUndefined();
    expect(manager.getLog(OTHER)?.logEndOffset).toBe(3);
    expect(() => manager.getOrCreateLog(TP)).toThrow(
      `${DIRECTORY}/${FIRST} holds messages of the format v${magic}`,
    );
    const errors = logger.entries.filter(({ level }) => level === 'error');
    expect(errors.map(({ fields }) => fields['directory'])).toEqual([DIRECTORY]);
    expect(errors[0]!.fields['reason']).toContain('copy the topic to a new one');
    expect(runtime.disk.paths().filter(path => path.startsWith(DIRECTORY))).toEqual(before);
    expect(manager.hasOfflineLogDirs).toBe(false);
  });

  it('that is found later keeps no other log from its retention', async () => {
    const runtime = await twoPartitions();
    const logger = new MemoryLogger();
    const config = { ...LOG_CONFIG, retentionMs: 1000 };
    const manager = await openManager(runtime, config, {}, logger);
    for (const log of manager.allLogs) log.updateHighWatermark(log.logEndOffset);
    runtime.disk.setContent(`${DIRECTORY}/${FIRST}`, oldMessages(1));
    runtime.disk.removeFileSync(`${DIRECTORY}/${FIRST.replace('.log', '.timeindex')}`);
    runtime.disk.setContent(`${DIRECTORY}/${FIRST.replace('.log', '.index')}`, Buffer.alloc(3));
    runtime.advance(5000);
    expect(await manager.cleanupLogs()).toBe(2);
    const errors = logger.entries.filter(({ level }) => level === 'error');
    expect(errors.map(({ fields }) => fields['log'])).toEqual([DIRECTORY]);
  });
});
