import { expect, test } from 'vitest';
import { rollMarkName } from '../../../../../src/broker/log/format/log-file-names.ts';
import { writeFactsNow } from '../../../../../src/broker/log/state/log-manifest.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

test.each([
  ['is from an old copy if a later closed segment has none', [0], false, 5],
  ['is from an old copy beside an old manifest too', [0], true, 5],
  ['shows a lost end if no later segment was synced', [0, 2], false, 1],
])('the roll mark of a shorter segment %s', async (_, marked, hasManifest, endOffset) => {
  const config = { cleanupPolicy: new Set(['compact' as const]) };
  const before = await openLog(config);
  for (const offset of [0, 2, 4]) {
    if (offset > 0) before.log.roll(offset);
    const batch = batchOf();
    batch.writeBigInt64BE(BigInt(offset), 0);
    batch.writeInt32BE(0, 12);
    before.log.appendAsFollower(batch);
    await before.runtime.settle();
  }
  await closeManager(before);
  const disk = before.runtime.disk.clone();
  for (const path of disk.paths()) if (/manifest|-checkpoint|shutdown/.test(path)) disk.removeFileSync(path);
  if (hasManifest)
    writeFactsNow(disk, DIRECTORY, { syncedOffset: 0, segments: [{ baseOffset: 0 }, { baseOffset: 2 }] });
  for (const offset of marked)
    disk.replaceFileSync(`${DIRECTORY}/${rollMarkName(offset, 999)}`, Buffer.alloc(0));

  const { log } = await openLog(config, new ManualRuntime({ disk }));

  expect(log.logEndOffset).toBe(endOffset);
});
