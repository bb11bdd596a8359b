import { expect, onTestFinished, test } from 'vitest';
import { LogRecovery } from '../../../../../src/broker/log/recovery/log-recovery.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { patch } from '../../../../support/faults/patch.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';
import { batch } from '../../replication/replication-fixture.ts';
import { openLog } from '../log-fixture.ts';

test('a recovery that is about to cut synced records leaves the log unopened, and its files whole', async () => {
  const replica = await Replica.open();
  replica.append([batch(), batch(), batch()]);
  await replica.until(replica.log.flush());
  await replica.until(replica.log.manifest.write());
  replica.flip(1, 30);
  const before = replica.bytes;
  const { disk } = replica.runtime;
  replica.runtime.die();
  disk.crash('keep');

  // The defect: a recovery truncates at every bad range.
  onTestFinished(patch(LogRecovery, 'judge', () => () => 'truncate'));
  const logger = new MemoryLogger();
  const opened = openLog({}, new ManualRuntime({ disk }), { hasCopies: () => true }, logger);

  await expect(opened).rejects.toMatchObject({ code: Errors.KAFKA_STORAGE_ERROR });
  expect(logger.entries.filter(({ level }) => level === 'error')).toMatchObject([
    { fields: { error: { invariant: 'S4' } } },
  ]);
  expect(replica.bytes).toEqual(before);
});
