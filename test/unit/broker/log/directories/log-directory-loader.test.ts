import { expect, it } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { batchOf, LOG_CONFIG, openManager } from '../log-fixture.ts';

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
