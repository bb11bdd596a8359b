import { expect, test } from 'vitest';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';
import { batchOf, DIRECTORY, LOG_CONFIG, openLog, openManager, TP } from '../log-fixture.ts';

const CONFIG = { cleanupPolicy: new Set(['compact'] as const) };
const FIRST = `${DIRECTORY}/${'0'.repeat(20)}.log`;

/** Three unsynced segments of two batches each. The disk is a copy in which the first one has lost a batch. */
async function shortened() {
  const whole = await Replica.open(CONFIG);
  for (let offset = 0; offset < 6; offset++) {
    if (offset === 2 || offset === 4) whole.log.roll();
    whole.log.appendAsLeader(batchOf(), 0);
    whole.log.writes.writeStaged();
  }
  const disk = whole.runtime.disk.clone();
  disk.setContent(FIRST, disk.contentOf(FIRST).subarray(0, batchOf().length));
  const marks = disk.paths().filter(path => path.endsWith('.rolled.deleted'));
  expect(marks).toHaveLength(2);
  return { whole, disk, marks };
}

test.each(['', '-12-34.5'])('a roll mark with "%s" behind its size shows a lost end', async text => {
  const { disk, marks } = await shortened();
  if (text !== '') for (const path of marks) disk.renameSync(path, path.replace('.rolled', `${text}.rolled`));
  const moving = disk.clone();
  moving.renameSync(DIRECTORY, `${DIRECTORY}.1a-future`);
  expect((await openLog(CONFIG, new ManualRuntime({ disk }))).log.logEndOffset).toBe(1);
  const manager = await openManager(new ManualRuntime({ disk: moving }), { ...LOG_CONFIG, ...CONFIG });
  expect(manager.getLog(TP, true)!.logEndOffset).toBe(1);
});

test('the lost end of a segment is copied from another replica', async () => {
  const { whole, disk } = await shortened();
  const own = await Replica.open(CONFIG, new ManualRuntime({ disk }));
  expect(own.log.corruption.unsyncedFrom).toBe(1);
  await own.repairFrom(whole.source);
  expect(own.bytes).toEqual(whole.bytes);
});

test('the mark that an earlier copy of a folder has left beside a compacted segment truncates nothing', async () => {
  const before = await Replica.open(CONFIG);
  for (const baseOffset of [0, 2]) {
    before.log.appendAsFollower(batchOf({ baseOffset, partitionLeaderEpoch: 0 }));
    before.log.roll(baseOffset + 2);
  }
  const { disk } = before.runtime;
  const copied = await before.restart('stop', () => {
    disk.setContent(FIRST.replace('log', '9999.rolled.deleted'), Buffer.alloc(0));
    for (const path of disk.paths())
      if (/offset-checkpoint|cleanshutdown/.test(path)) disk.removeFileSync(path);
  });
  expect([copied.log.logEndOffset, copied.log.corruption.all]).toEqual([4, []]);
});
