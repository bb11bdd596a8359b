import { describe, expect, test } from 'vitest';
import { MANIFEST } from '../../../../../src/broker/log/format/log-file-names.ts';
import { parseFacts } from '../../../../../src/broker/log/state/log-manifest.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { COMPACT, keyedBatch, readKeyed } from '../../log/cleaner/cleaner-fixture.ts';
import { DIRECTORY } from '../../log/log-fixture.ts';
import { Replica } from '../repair/repair-fixture.ts';
import { FIRST_FILE, flip, rangesOf } from './corruption-fixture.ts';

const MANIFEST_FILE = `${DIRECTORY}/${MANIFEST}`;
/** The batches have two records each, so gaps lie on both sides of 80, before 96 and at the end. */
const OFFSETS = [0, 2, 80, 96, 98];
const SIZE = batchAt(0).length;
const MOVED = ['offset 4..96'];

function batchAt(baseOffset: number, value = 'x'): Buffer {
  const keys = [baseOffset, baseOffset + 1].map(offset => `${offset}`.padStart(3));
  return keyedBatch(
    keys.map(key => [key, value] as const),
    { baseOffset, partitionLeaderEpoch: 0 },
  );
}

async function append(replica: Replica, offsets: readonly number[], value?: string): Promise<void> {
  const { log, runtime } = replica;
  log.appendAsFollower(Buffer.concat(offsets.map(offset => batchAt(offset, value))));
  await runtime.settle();
  log.updateHighWatermark(log.logEndOffset);
}

async function withGaps(config: Partial<LogConfig> = COMPACT): Promise<Replica> {
  const replica = await Replica.open(config);
  await append(replica, OFFSETS);
  return replica;
}

/** Flips one bit of the base offset of a batch. By default 80 becomes 64, or 64 becomes 80. */
function move({ runtime }: Replica, slot = 2, bit = 4): void {
  flip(runtime, slot * SIZE + 7, bit);
}

async function scrubbed(replica: Replica): Promise<string[]> {
  await replica.scrub();
  return rangesOf(replica.log);
}

async function compact(replica: Replica): Promise<void> {
  replica.log.roll();
  replica.opened.manager.startCleanup();
  await replica.pass(40_000);
}

describe('a batch that has moved within a gap is found', () => {
  test.each([0, 1, 2, 3, 4, 6])('and located after a flip of bit %i', async bit => {
    const replica = await withGaps();
    expect(await scrubbed(replica)).toEqual([]);
    move(replica, 2, bit);
    expect(await scrubbed(replica)).toEqual(MOVED);
    const answer = await replica.until(readKeyed(replica.log, 80).catch(String));
    expect(answer).toContain('offsets 4 to 95 are corrupt');
  });

  test('once, and stays corrupt until its offset is right again', async () => {
    const replica = await withGaps();
    move(replica);
    await replica.scrub();
    await append(replica, [120]);
    await replica.pass(10_000);
    expect([await scrubbed(replica), replica.acts('damage').length]).toEqual([MOVED, 1]);
    move(replica);
    expect(await scrubbed(replica)).toEqual([]);
  });

  test('together with another one, as corruption of the whole segment', async () => {
    const replica = await withGaps();
    move(replica);
    await append(replica, [144, 200]);
    move(replica, 5);
    expect(await scrubbed(replica)).toEqual(['offset 0..202']);
  });

  test.each(['stop', 'kill'] as const)('after a %s and further appends', async stop => {
    const before = await withGaps();
    await before.until(before.log.manifest.write());
    const replica = await before.restart(stop, () => move(before));
    await append(replica, [120]);
    expect(await scrubbed(replica)).toEqual(MOVED);
  });

  test('in a segment that the cleaner has written', async () => {
    const replica = await Replica.open(COMPACT);
    replica.append(['a', 'b', 'b', 'c'].map(key => keyedBatch([[key, 'x']])));
    await compact(replica);
    const restarted = await replica.restart('kill', () => replica.flip(2, 7, 3));
    expect(await scrubbed(restarted)).toEqual(['offset 1..3']);
  });

  test('by the cleaner, which leaves the segment as it is', async () => {
    const replica = await withGaps();
    const { first } = replica.log.segments;
    move(replica);
    await compact(replica);
    expect(replica.log.segments.first).toBe(first);
    expect([rangesOf(replica.log), replica.log.corruption.all[0]!.foundBy]).toEqual([MOVED, 'cleaner']);
  });

  test('in files without a manifest, after a first check', async () => {
    const before = await withGaps();
    const learner = await before.restart('stop', () => before.runtime.disk.removeFileSync(MANIFEST_FILE));
    expect(await scrubbed(learner)).toEqual([]);
    learner.opened.manager.startCleanup();
    await learner.pass(120_000);
    expect(await scrubbed(await learner.restart('kill', () => move(learner)))).toEqual(MOVED);
  });

  test('in a truncated segment, after a first check', async () => {
    const replica = await withGaps();
    replica.log.truncateTo(98);
    await append(replica, [110]);
    expect(await scrubbed(replica)).toEqual([]);
    move(replica);
    expect(await scrubbed(replica)).toEqual(MOVED);
  });
});

describe('the repair of a moved batch', () => {
  test.each([
    ['a compacted log', COMPACT],
    ['a log that has only copied its gaps', {}],
  ])('copies %s', async (_, config) => {
    const [own, other] = [await withGaps(config), await withGaps(config)];
    move(own);
    await own.repairFrom(other.source);
    expect([await scrubbed(own), own.bytes]).toEqual([[], other.bytes]);
    move(own);
    expect(await scrubbed(own)).toEqual(MOVED);
  });

  test('does not keep it behind its true copy', async () => {
    const [own, other] = [await Replica.open(), await Replica.open()];
    for (const replica of [own, other]) {
      await append(replica, [0, 2]);
      replica.log.roll(100);
      await append(replica, [100]);
    }
    move(own, 1);
    await own.repairFrom(other.source);
    expect([await scrubbed(own), own.bytes]).toEqual([[], other.bytes]);
  });

  test('says why it cannot be done without a source', async () => {
    const replica = await withGaps();
    move(replica);
    await replica.repairFrom();
    expect(replica.reasons).toContain('a batch has moved within a gap');
  });
});

test('a checksum of other batches of the same size raises no alarm, and is learned anew', async () => {
  const before = await withGaps();
  const other = Buffer.concat([0, 2, 40, 96, 98].map(offset => batchAt(offset, 'y')));
  const replica = await before.restart('stop', () => before.runtime.disk.corrupt(FIRST_FILE, 0, other));
  expect(await scrubbed(replica)).toEqual([]);
  move(replica);
  expect(await scrubbed(replica)).toEqual(MOVED);
});

test('the manifest of a log without gaps has no checksum of offsets', async () => {
  const replica = await Replica.open();
  await append(replica, [0, 2]);
  await replica.until(replica.log.manifest.write());
  const [segment] = parseFacts(replica.runtime.disk.contentOf(MANIFEST_FILE))!.segments;
  expect([segment!.baseOffset, segment!.offsetSum]).toEqual([0, undefined]);
});
