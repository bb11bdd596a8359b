import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import {
  COMPACT,
  keyedBatch,
  type KeyValue,
  lastOf,
  readCommitted,
} from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { Replica, uncheckedSource } from './repair-fixture.ts';

const write = fc.record({
  /** 0 writes without a transaction. */
  producerId: fc.constantFrom(0, 0, 1, 2),
  records: fc.array(fc.tuple(fc.constantFrom(...'abcdefgh'), fc.constantFrom(true, true, false)), {
    minLength: 1,
    maxLength: 3,
  }),
  end: fc.constantFrom('commit', 'abort', undefined),
  /** The replicas that are cleaned after this write. */
  cleaned: fc.constantFrom<number[]>([], [], [], [0], [1], [0, 1]),
});

async function clean(replica: Replica): Promise<void> {
  replica.log.roll();
  await replica.runtime.pass(70_000);
}

test('a repair from a replica with other cleanings never changes the last value of a key', async () => {
  const outcomes = { same: 0, otherwise: 0 };
  const property = fc.property(
    fc.array(write, { minLength: 8, maxLength: 20 }),
    fc.nat(),
    fc.boolean(),
    fc.constantFrom('whole', 'silent', 'corrupt'),
    async (writes, place, isZeroed, source) => {
      const replicas = await Promise.all([Replica.open(COMPACT), Replica.open(COMPACT)]);
      const [own, other] = replicas;
      const append = (batch: Buffer): void => replicas.forEach(replica => void replica.append([batch]));
      for (const replica of replicas) replica.opened.manager.startCleanup();
      let sequence = 0;
      for (const { producerId, records, end, cleaned } of writes) {
        const keyed = records.map(
          ([key, hasValue], slot): KeyValue => [key, hasValue ? `${sequence}.${slot}` : null],
        );
        const producer = { producerId, producerEpoch: 0, baseSequence: sequence++, isTransactional: true };
        append(keyedBatch(keyed, producerId === 0 ? {} : producer));
        if (producerId !== 0 && end !== undefined) append(markerOf(producerId, 0, end === 'commit'));
        for (const slot of cleaned) await clean(replicas[slot]!);
      }
      for (const batch of [markerOf(1, 0, true), markerOf(2, 0, false), keyedBatch([['end', 'x']])])
        append(batch);
      await own.until(own.log.flush());
      const expected = lastOf(await readCommitted(own.log));
      const whole = own.bytes;
      const batches = [...batchesOf(whole)];
      const { baseOffset, sizeInBytes } = batches[place % (batches.length - 1)]!;
      const { path, position } = own.placeOf(baseOffset);
      if (isZeroed) own.runtime.disk.corrupt(path, position, Buffer.alloc(sizeInBytes));
      else own.flip(baseOffset, 30);

      if (source === 'corrupt') {
        const theirs = [...batchesOf(other.bytes)];
        other.flip(theirs[(place >> 8) % theirs.length]!.baseOffset, 30);
        await other.scrub();
      }
      await own.repairFrom(source === 'silent' ? uncheckedSource(other.bytes) : other.source);
      if (source === 'corrupt' && own.log.corruption.all.length > 0) return;

      expect([own.reasons, own.log.corruption.all]).toEqual(['', []]);
      outcomes[own.bytes.equals(whole) ? 'same' : 'otherwise']++;
      // A follower derives its transactions from the batches alone.
      const follower = await Replica.open(COMPACT);
      follower.log.appendAsFollower(own.bytes);
      follower.runtime.turn();
      follower.log.updateHighWatermark(follower.log.logEndOffset);
      expect(follower.log.lastStableOffset).toBe(own.log.logEndOffset);
      expect(lastOf(await readCommitted(follower.log))).toEqual(expected);
      for (let round = 0; round < 3; round++) {
        expect(lastOf(await readCommitted(own.log))).toEqual(expected);
        own.append([keyedBatch([['end', 'x']])]);
        await clean(own);
      }
    },
  );
  await fc.assert(property, { numRuns: 60 });
  expect(outcomes.otherwise).toBeGreaterThan(0);
});
