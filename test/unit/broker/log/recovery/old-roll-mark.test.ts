import { expect, test } from 'vitest';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import { batchOf, DIRECTORY, openLog } from '../log-fixture.ts';

function openOn(disk: MemoryDisk, identity: string | undefined) {
  const open = disk.openSync.bind(disk);
  disk.openSync = (path, mode) => Object.assign(open(path, mode), { identity });
  return openLog({ cleanupPolicy: new Set(['compact']) }, new ManualRuntime({ disk }));
}

test.each([
  ['is ignored if the file is another one', '12-34.5', '12-67.8', 6],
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

    expect((await openOn(disk, atStartup)).log.logEndOffset).toBe(endOffset);
  }
});
