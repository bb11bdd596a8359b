import { expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, LOG_CONFIG, openLog, openManager } from '../log-fixture.ts';

it('a long recovery logs its progress', async () => {
  const before = new ManualRuntime();
  const manager = await openManager(before);
  for (const partition of [0, 1, 2])
    manager.getOrCreateLog({ topic: 'orders', partition }).appendAsLeader(batchOf(), 0);
  await before.settle();
  before.disk.crash('keep');
  const runtime = new ManualRuntime({ disk: before.disk });
  let nowMs = 0;
  runtime.clock.monotonicMs = () => nowMs;
  runtime.disk.fault = (operation, path) => {
    if (operation === 'read' && path.includes('orders-0') && path.endsWith('.log')) nowMs = 6000;
    return undefined;
  };
  const logger = new MemoryLogger();
  await openManager(runtime, LOG_CONFIG, {}, logger);
  expect(logger.entries.filter(({ message }) => message.startsWith('recovering'))).toMatchObject([
    { fields: { logsLeft: 2, recoveredBytes: batchOf().length } },
  ]);
});

it('a log with many files is loaded over several turns', async () => {
  const opened = await openLog();
  await closeManager(opened);
  const { disk, timers } = opened.runtime;
  for (let i = 0; i < 500; i++) disk.openSync(`${DIRECTORY}/${i}.log.deleted`, 'write').closeSync();
  let removed = 0;
  let removedInFirstTurn = 0;
  disk.fault = (operation, path) => {
    if (operation === 'remove' && path.endsWith('.deleted') && removed++ === 0)
      timers.soon(() => {
        removedInFirstTurn = removed;
      });
    return undefined;
  };
  await openManager(opened.runtime);
  expect(removed).toBe(500);
  expect(removedInFirstTurn).toBeGreaterThan(0);
  expect(removedInFirstTurn).toBeLessThan(500);
});
