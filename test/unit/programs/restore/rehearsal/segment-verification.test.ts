import * as fc from 'fast-check';
import { beforeEach, expect, test } from 'vitest';
import { checkedBatchesOf } from '../../../../../src/programs/restore/source/segment-batches.ts';
import {
  type VerificationOptions,
  verifySegments,
} from '../../../../../src/programs/restore/rehearsal/segment-verification.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
  RECORD_COUNT_POSITION,
  RecordBatch,
} from '../../../../../src/common/record/record-batch.ts';
import { transactionMarkerBatch } from '../../../../../src/common/record/transaction-marker.ts';
import type { RemoteSegment } from '../../../../../src/broker/tiered/remote-segment.ts';
import { entry, NOW_MS, piece } from '../../../broker/backup/backup-samples.ts';
import { SampleTier } from '../tiered-samples.ts';

const TAIL = entry([piece(20, 35)]);
const SECOND_LOST = [{ partition: 'orders-0', from: 10, to: 20 }];
let tier: SampleTier;

beforeEach(async () => {
  tier = new SampleTier();
  await tier.add(0, 10);
});

/** `meanwhile` runs between the plan and its verification. */
async function verify(
  meanwhile = async (): Promise<unknown> => undefined,
  more: Partial<VerificationOptions> = {},
) {
  const { source, plan } = await tier.plan(TAIL);
  await meanwhile();
  const options = { isFull: true, random: tier.random, onProgress: () => {}, ...more };
  return {
    ...(await verifySegments(source, [plan], options)),
    corrupt: [...source.corrupt],
    lost: source.lost,
  };
}

function flip(at: number) {
  return (bytes: Buffer): Buffer => {
    bytes[at < 0 ? bytes.length + at : at]! ^= 1;
    return bytes;
  };
}

test('whole segments pass, and the progress reaches their size', async () => {
  const { sizeInBytes } = await tier.add(10, 20);
  const progress: number[] = [];
  expect(await verify(undefined, { onProgress: (done, total) => progress.push(done / total) })).toEqual({
    readSegments: 2,
    readBytes: 2 * sizeInBytes,
    unreadSegments: 0,
    unreadBytes: 0,
    corrupt: [],
    lost: [],
  });
  expect(progress).toEqual([0.5, 1]);
});

test.each([
  ['a record', '.log', flip(-2), 'the checksum of a batch is wrong'],
  ['an offset', '.log', flip(7), 'out of order'],
  ['a length', '.log', flip(9), 'does not fit into the segment'],
  ['a leader epoch', '.log', flip(15), 'the wrong leader epoch'],
  ['an index', '.indexes', flip(0), 'index is wrong'],
  ['the size of the indexes', '.indexes', (bytes: Buffer) => Buffer.concat([bytes, bytes]), '.indexes'],
])('a change of %s is named with the offsets of its segment', async (_, ending, edit, message) => {
  await tier.change(await tier.add(10, 20), ending, edit);
  expect(await verify()).toMatchObject({ corrupt: [expect.stringContaining(message)], lost: SECOND_LOST });
});

test.each([
  ['offsets', { offsets: Buffer.from([0, 0, 0, 1, 0, 0, 0, 5]) }],
  ['times', { times: Buffer.alloc(5) }],
  ['leaderEpochs', { leaderEpochs: Buffer.from('nonsense') }],
])("an index '%s' that was stored wrongly is found in spite of its checksum", async (kind, indexes) => {
  await tier.add(10, 20, { indexes });
  expect((await verify()).corrupt).toEqual([expect.stringContaining(`the index '${kind}'`)]);
});

test('an aborted transaction that the index lacks is found', async () => {
  const producer = { producerId: 7, producerEpoch: 0 };
  const builder = new RecordBatchBuilder({
    ...producer,
    baseOffset: 18,
    baseSequence: 0,
    isTransactional: true,
  });
  builder.append({ timestamp: NOW_MS, key: null, value: null });
  const outcome = { ...producer, coordinatorEpoch: 0, isCommit: false, transactionVersion: 0 };
  const marker = new RecordBatch(transactionMarkerBatch(outcome, NOW_MS));
  marker.setBaseOffset(19);
  await tier.add(10, 20, { log: Buffer.concat([builder.build(), marker.bytes]) });
  expect((await verify()).corrupt).toEqual([expect.stringContaining("the index 'transactions'")]);
});

test('a segment that goes during the verification is lost, unless the cluster has deleted its records', async () => {
  const gone = async (isExpired: boolean) => {
    const segment = await tier.add(10, 20);
    return (await verify(() => tier.layout.remove(segment), { hasExpired: async () => isExpired })).lost;
  };
  expect([await gone(false), await gone(true)]).toEqual([SECOND_LOST, []]);
});

test('a sample reads some large segments, each time others, and counts the rest', async () => {
  const { source, plan } = await tier.plan(TAIL);
  const segments = Array.from({ length: 10 }, (_, id) => ({
    ...plan.segments[0]!,
    id: `${id}`,
    sizeInBytes: 2 ** 30,
  }));
  const lookedUp: RemoteSegment[] = [];
  tier.layout.findLost = async all => {
    lookedUp.push(...all);
    return new Map();
  };
  const options = { isFull: false, random: tier.random, onProgress: () => {} };
  expect(await verifySegments(source, [{ ...plan, segments }], options)).toMatchObject({
    readSegments: 3,
    unreadSegments: 7,
    unreadBytes: 7 * 2 ** 30,
  });
  expect(lookedUp).toEqual(segments);
  await verifySegments(source, [{ ...plan, segments }], options);
  // The objects of these segments do not exist, so each one that is read is named.
  expect(source.corrupt.size).toBeGreaterThan(3);
});

test('batches that are larger than one read, or lie across two, are read whole', async () => {
  for (const megabytes of [1.5, 4.5]) {
    const segment = await tier.add(10, 13, { value: 'x'.repeat(megabytes * 2 ** 20) });
    const offsets = [];
    for await (const batch of checkedBatchesOf(tier.layout, segment)) offsets.push(batch.baseOffset);
    expect(offsets).toEqual([10, 11, 12]);
  }
});

test('with gaps, empty batches and epochs, a segment is read whole, or up to its corrupt offset or epoch', async () => {
  const shape = fc.record({
    gap: fc.constantFrom(0, 0, 2, 9),
    span: fc.integer({ min: 1, max: 3 }),
    isEmpty: fc.boolean(),
    startsEpoch: fc.boolean(),
  });
  const corruption = fc.record({
    slot: fc.nat(),
    field: fc.constantFrom('none', 'offset', 'epoch'),
    by: fc.constantFrom(-12, -3, -1, 1, 3, 12),
  });
  await fc.assert(
    fc.property(
      fc.array(shape, { minLength: 1, maxLength: 6 }),
      corruption,
      async (shapes, { slot, field, by }) => {
        const epochs = [{ epoch: 20, startOffset: 0 }];
        let end = 20;
        const batches = shapes.map(({ gap, span, isEmpty, startsEpoch }) => {
          const baseOffset = end + gap;
          end = baseOffset + span;
          if (startsEpoch) epochs.push({ epoch: 20 + epochs.length, startOffset: baseOffset });
          const builder = new RecordBatchBuilder({ baseOffset, partitionLeaderEpoch: epochs.at(-1)!.epoch });
          builder.append({ timestamp: NOW_MS, key: null, value: null });
          const batch = new RecordBatch(builder.build(end - 1));
          return isEmpty ? emptied(batch) : batch;
        });
        const bases = batches.map(({ baseOffset }) => baseOffset);
        const at = slot % batches.length;
        const corrupt = batches[at]!;
        if (field === 'epoch') corrupt.setPartitionLeaderEpoch(corrupt.partitionLeaderEpoch + by);
        if (field === 'offset') {
          fc.pre(by < -shapes[at]!.gap || by > (shapes[at + 1]?.gap ?? 0));
          corrupt.setBaseOffset(Number(corrupt.baseOffset) + by);
        }
        const segment = await tier.add(20, end, {
          epochs,
          log: Buffer.concat(batches.map(({ bytes }) => bytes)),
        });
        const read: unknown[] = [];
        const reading = (async () => {
          for await (const batch of checkedBatchesOf(tier.layout, segment)) read.push(batch.baseOffset);
        })();
        if (field === 'none') await reading;
        else await expect(reading).rejects.toMatchObject({ failure: 'corrupt' });
        expect({ none: [bases.length], epoch: [at], offset: [at - 1, at] }[field]).toContain(read.length);
        expect(read).toEqual(bases.slice(0, read.length));
      },
    ),
    { numRuns: 200 },
  );
});

/** The header of `batch` without its records, as compaction leaves it for a producer's last batch. */
function emptied(batch: RecordBatch): RecordBatch {
  const empty = new RecordBatch(batch.bytes.subarray(0, RECORD_BATCH_OVERHEAD));
  empty.buffer.writeInt32BE(RECORD_BATCH_OVERHEAD - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
  empty.buffer.writeInt32BE(0, RECORD_COUNT_POSITION);
  empty.updateCrc();
  return empty;
}
