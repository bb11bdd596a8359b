import { describe, expect, test } from 'vitest';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import type { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { finished, rangesOf } from '../../healing/corruption/corruption-fixture.ts';
import { batchOf, DIRECTORY, markerOf } from '../../log/log-fixture.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';
import { FakeTier } from './fake-tier.ts';

const INDEX = `${DIRECTORY}/00000000000000000003.txnindex`;
const CONFIG = { remoteStorageEnable: true, localRetentionBytes: 1, fileDeleteDelayMs: 0 };

/** Segments at 0, 3 and 5. The transaction at offset 0 is committed; that at offsets 2 and 3 is aborted. */
async function filled(tier = new FakeTier()): Promise<Replica> {
  const replica = await Replica.open(CONFIG, undefined, { hasTier: true, remoteOf: tier.of });
  const write = (baseSequence: number) =>
    batchOf({ producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true, timestamp: NOW_MS });
  replica.append([write(0), markerOf(7, 0, true), write(1)]);
  replica.log.roll();
  replica.append([write(2), markerOf(7, 0, false)]);
  replica.log.roll();
  await replica.until(replica.log.flush());
  return replica;
}

const copyOf = ({ log, runtime }: Replica, baseOffset: number) =>
  finished(runtime, tierOf(log).openUpload(baseOffset));

test.each([
  ['checksum', 70],
  ['offset', 7],
  ['epoch', 15],
])('a segment that was just written is not copied with a wrong %s', async (kind, at) => {
  const own = await filled();
  own.flip(1, at);
  await expect(copyOf(own, 0)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
  await own.pass(2_000);
  expect(rangesOf(own.log)).toEqual([`${kind} 1..2`]);
});

describe.each(['is local', 'is only in the tier'])('if the segment before %s, a transaction index', place => {
  const changes: [string, (disk: MemoryDisk) => void][] = [
    ['is missing', disk => disk.removeFileSync(INDEX)],
    ['has another producer', disk => disk.corrupt(INDEX, 9, Buffer.of(6))],
    ['has a first offset that is too high', disk => disk.corrupt(INDEX, 17, Buffer.of(3))],
    ['has a first offset that is too low', disk => disk.corrupt(INDEX, 17, Buffer.of(0))],
  ];

  test.each(changes)('that %s is put right before its copy', async (_, change) => {
    const tier = new FakeTier();
    const before = await filled(tier);
    if (place !== 'is local') {
      await before.until(tier.copy(before.log, 3));
      await before.until(before.opened.manager.cleanupLogs());
      expect(before.log.localLogStartOffset).toBe(3);
    }
    const { disk } = before.runtime;
    const right = Buffer.from(disk.contentOf(INDEX));
    const own = await before.restart('stop', () => change(disk), CONFIG, {
      hasTier: true,
      remoteOf: tier.of,
    });
    expect((await copyOf(own, 3))!.indexes.transactions).toEqual(right);
  });
});

test('an index that cannot be read is rebuilt for its copy, also with repairs switched off', async () => {
  const before = await filled();
  const { disk } = before.runtime;
  const right = Buffer.from(disk.contentOf(INDEX));
  const options = { hasTier: true, mayRepair: () => false };
  const own = await before.restart('stop', () => disk.corrupt(INDEX, 0, Buffer.of(9)), CONFIG, options);
  expect((await copyOf(own, 3))!.indexes.transactions).toEqual(right);
});
