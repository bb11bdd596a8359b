import { expect, test } from 'vitest';
import { DELETION_SEGMENTS_MAX } from '../../../../../src/broker/log/retention-run.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { steppingBudget } from '../../../../support/runtime/stepping-budget.ts';
import { batchOf, LOG_CONFIG, LOG_DIR, openManager, TP } from '../log-fixture.ts';

/** Forty logs that begin at offset 1, on a machine that needs 1 ms for each step of a loop. */
async function slowManager() {
  const runtime = new ManualRuntime();
  runtime.turns = steppingBudget(runtime, 1);
  const manager = await openManager(runtime);
  const logs = Array.from({ length: 40 }, (_, index) =>
    manager.getOrCreateLog({ topic: `t${index}`, partition: 0 }),
  );
  for (const log of logs) log.appendAsLeader(batchOf(), 0);
  await runtime.settle();
  for (const log of logs) {
    log.updateHighWatermark(1);
    log.maybeIncrementLogStartOffset(1, 'test');
  }
  return { runtime, manager, logs };
}

const promisesSettled = () => new Promise(resolve => setImmediate(resolve));

test.each([0, 1, 39])(
  'a checkpoint of several turns keeps no offset of log %i, which is created anew meanwhile',
  async index => {
    const { runtime, manager, logs } = await slowManager();
    const path = `${LOG_DIR}/log-start-offset-checkpoint`;
    void manager.checkpointStartOffsets(new Set([LOG_DIR]));
    await promisesSettled();
    expect(runtime.disk.paths()).not.toContain(path);
    const { topicPartition } = logs[index]!;
    manager.asyncDelete(topicPartition);
    manager.getOrCreateLog(topicPartition);
    await runtime.settle();
    const entries = String(runtime.disk.contentOf(path)).match(/^t\d+ 0 1$/gm);
    expect(entries).toHaveLength(39);
    expect(entries).not.toContain(`t${index} 0 1`);
  },
);

test('changing or describing one topic visits no log of another', async () => {
  const { manager, logs } = await slowManager();
  const [own, ...others] = logs;
  for (const log of others) Object.defineProperty(log, 'topicPartition', { get: () => expect.unreachable() });
  manager.updateTopicConfig('t0', { ...LOG_CONFIG, retentionMs: 5 });
  expect(own!.config.retentionMs).toBe(5);
  const [directory] = await manager.describeLogDirs([own!.topicPartition]);
  expect(directory!.logs).toHaveLength(1);
});

test('retention deletes the segments of one long log over several turns', async () => {
  const runtime = new ManualRuntime();
  const manager = await openManager(runtime);
  const log = manager.getOrCreateLog(TP, undefined, { ...LOG_CONFIG, retentionBytes: 0 });
  for (let count = 0; count < DELETION_SEGMENTS_MAX + 5; count++) {
    log.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    log.roll();
  }
  await runtime.settle();
  log.updateHighWatermark(log.logEndOffset);
  const deleted = manager.cleanupLogs();
  await promisesSettled();
  expect(log.segments.size).toBe(6);
  await runtime.settle();
  expect(await deleted).toBe(DELETION_SEGMENTS_MAX + 5);
  expect(log.logStartOffset).toBe(log.logEndOffset);
});
