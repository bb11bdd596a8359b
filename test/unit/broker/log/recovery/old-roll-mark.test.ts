import { expect, test } from 'vitest';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import { Replica } from '../../log-features/repair/repair-fixture.ts';
import { batchOf, DIRECTORY, openLog, openManager, LOG_CONFIG, TP } from '../log-fixture.ts';

function runtimeOn(disk: MemoryDisk, identity: string | undefined) {
  const open = disk.openSync.bind(disk);
  disk.openSync = (path, mode) => Object.assign(open(path, mode), { identity });
  return new ManualRuntime({ disk });
}

const CONFIG = { cleanupPolicy: new Set(['compact'] as const) };
const openOn = (disk: MemoryDisk, identity: string | undefined) => openLog(CONFIG, runtimeOn(disk, identity));

test.each([
  ['truncates nothing if the file is another one', '12-34.5', '12-67.8', 6],
  ['shows a lost end if the file is the same', '12-34.5', '12-34.5', 1],
  ['shows a lost end if it names no file', undefined, '12-34.5', 1],
  ['shows a lost end if the file has no identity', '12-34.5', undefined, 1],
])('the roll mark of a shorter segment %s', async (_, atRoll, atStartup, endOffset) => {
  for (const hasLaterMark of [false, true]) {
    const { log, runtime } = await openOn(new MemoryDisk(), atRoll);
    for (let offset = 0; offset < 6; offset++) {
      if (offset === 2 || offset === 4) log.roll();
      log.appendAsLeader(batchOf(), 0);
      log.local.writeStaged();
    }
    const disk = runtime.disk.clone();
    const marks = disk.paths().filter(path => path.endsWith('.rolled.deleted'));
    expect(marks).toHaveLength(2);
    if (!hasLaterMark) disk.removeFileSync(marks[1]!);
    const first = `${DIRECTORY}/${'0'.repeat(20)}.log`;
    disk.setContent(first, disk.contentOf(first).subarray(0, batchOf().length));

    if (endOffset === 6) {
      const { log: adopted } = await Replica.open(CONFIG, runtimeOn(disk.clone(), atStartup));
      expect(adopted.damage.all, 'without a manifest, the gap counts as compaction').toEqual([]);
    }
    const moving = disk.clone();
    moving.renameSync(DIRECTORY, `${DIRECTORY}.1a-future`);

    expect((await openOn(disk, atStartup)).log.logEndOffset).toBe(endOffset);
    const manager = await openManager(runtimeOn(moving, atStartup), { ...LOG_CONFIG, ...CONFIG });
    expect(manager.getLog(TP, true)!.logEndOffset, 'a future log believes every mark').toBe(1);
  }
});

test.each([
  ['compact', 1],
  ['compact', 0],
  ['delete', 1],
  ['delete', 0],
] as const)(
  'a copy of a crashed %s log, with %d of 2 batches in a segment, is repaired',
  async (policy, kept) => {
    const config = { cleanupPolicy: new Set([policy]) };
    const whole = await Replica.open(config, runtimeOn(new MemoryDisk(), '12-34.5'));
    for (let offset = 0; offset < 6; offset++) {
      if (offset === 2 || offset === 4) whole.log.roll();
      whole.log.appendAsLeader(batchOf(), 0);
      whole.log.local.writeStaged();
      if (offset > 0 || policy === 'delete') continue;
      // With this fact, the manifest alone shows no loss.
      whole.log.local.manifest.onGapCopied();
      await whole.runtime.settle();
    }
    const disk = whole.runtime.disk.clone();
    await whole.runtime.settle();
    whole.log.updateHighWatermark(6);
    const { path } = whole.placeOf(2);
    disk.setContent(path, disk.contentOf(path).subarray(0, kept * batchOf().length));

    // A kill before the first startup has recorded the loss.
    const early = disk.clone();
    let killed: MemoryDisk | undefined;
    early.fault = (operation, file) => {
      if (/write|replace|rename/.test(operation) && file.includes('manifest')) killed ??= early.clone();
      return undefined;
    };
    await Replica.open(config, runtimeOn(early, '12-67.8'));
    const { log } = await Replica.open(config, runtimeOn(killed!, '12-67.8'));
    expect(log.damage.all).toMatchObject([{ firstOffset: 2 + kept, endOffset: 4 }]);

    const copy = await (await Replica.open(config, runtimeOn(disk, '12-67.8'))).restart('kill');
    expect(copy.log.damage.all).toMatchObject([{ firstOffset: 2 + kept, endOffset: 4, isUnsynced: false }]);
    copy.log.updateHighWatermark(6);
    await copy.repairFrom(whole.source);
    await copy.pass(5_000);
    expect(copy.bytes).toEqual(whole.bytes);
  },
);
