import { describe, expect, it } from 'vitest';
import { runInTurns } from '../../../../src/broker/log/segment/read-steps.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { batchOf, openLog } from './log-fixture.ts';

/** A log with the offsets 0 to 8 in three segments, of which those below 7 are committed. */
async function filled() {
  const { log, runtime } = await openLog();
  const { disk } = runtime;
  for (let offset = 0; offset < 9; offset++) {
    if (offset === 3 || offset === 6) log.roll();
    log.appendAsLeader(batchOf({ valueBytes: 4000, timestamp: NOW_MS }), 0);
    await runtime.settle();
  }
  log.updateHighWatermark(7);
  const namesOf = (end: string) =>
    disk
      .readDirectorySync(log.directory)
      .map(({ name }) => name)
      .filter(name => name.endsWith(end))
      .sort();
  const bytesOf = (end: string) =>
    Buffer.concat(namesOf(end).map(name => disk.readFileSync(`${log.directory}/${name}`)));
  const cut = async (offset: number, isWanted = () => true) => {
    const run = async () => runInTurns(log.truncationSteps(offset, isWanted, true), 0);
    const outcome = run().catch(error => error.code);
    await runtime.settle();
    return outcome;
  };
  return { log, disk, namesOf, bytesOf, cut };
}

describe('a truncation that keeps committed records', () => {
  it('sets aside every byte that it cuts', async () => {
    const { namesOf, bytesOf, cut } = await filled();
    const before = bytesOf('.log');
    expect(await cut(4)).toBe(true);
    expect(namesOf('.bytes')).toEqual(['lost-4-1.bytes', 'lost-6-1.bytes']);
    expect(Buffer.concat([bytesOf('.log'), bytesOf('.bytes')]).equals(before)).toBe(true);
  });

  it('sets no deleted records aside, also if no segment stays', async () => {
    const { log, namesOf, cut } = await filled();
    log.maybeIncrementLogStartOffset(5, 'test');
    await log.deleteOldSegments();
    await cut(1);
    expect([log.logEndOffset, namesOf('.bytes')]).toEqual([1, ['lost-5-1.bytes', 'lost-6-1.bytes']]);
  });

  it('sets nothing aside at the high watermark', async () => {
    const { namesOf, cut } = await filled();
    expect([await cut(7), namesOf('.bytes')]).toEqual([true, []]);
  });

  it('waits for room', async () => {
    const { log, disk, namesOf, cut } = await filled();
    disk.capacityBytes = disk.usedBytes + 10_000;
    expect(await cut(1)).toBe(Errors.KAFKA_STORAGE_ERROR);
    expect([log.logEndOffset, log.isOffline, namesOf('.bytes')]).toEqual([9, false, []]);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    expect([await cut(1), namesOf('.bytes').length]).toEqual([true, 3]);
  });

  it('leaves no copy if the leader changes meanwhile', async () => {
    const { log, namesOf, cut } = await filled();
    expect(await cut(1, () => namesOf('.bytes').length < 2)).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
    expect([log.logEndOffset, namesOf('.bytes')]).toEqual([9, []]);
  });
});
