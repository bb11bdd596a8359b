import { expect, test } from 'vitest';
import { foreignProducerId } from '../../../../../src/common/record/foreign-producer.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { foreignMarker } from '../../../../../src/common/record/transaction-marker.ts';
import { outcomeOf } from '../../../../../src/programs/restore/cut/transaction-history.ts';
import {
  closingMarkers,
  restoredBatches,
} from '../../../../../src/programs/restore/topic/restored-batches.ts';
import { batchOf } from '../../../../support/schemas/schema-records.ts';

const MASKED = 2 ** 32;
const cut = { aborts: new Set([13]), commits: new Map([[2, 0]]) };
const rules = { cut, producerMask: 1, timeMs: 0, isDelayed: false };

const plain = (baseOffset: number, options = {}) =>
  new RecordBatch(batchOf([null], { baseOffset, ...options }));
const ofProducer = (offset: number, isTransactional: boolean) =>
  plain(offset, { producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional });

function end(offset: number, isCommit: boolean, producerId = 1): RecordBatch {
  const batch = new RecordBatch(foreignMarker({ producerId, producerEpoch: 0 }, isCommit, 0));
  batch.setBaseOffset(offset);
  return batch;
}

function outline(batch: RecordBatch): string {
  expect(batch.isValid()).toBe(true);
  const producer = batch.hasProducerId ? ` of ${Number(batch.producerId) - MASKED}` : '';
  return `${batch.baseOffset}-${batch.lastOffset} ${outcomeOf(batch) ?? batch.count}${producer}`;
}

async function restored(to: number, ...batches: RecordBatch[]): Promise<string[]> {
  async function* backedUp() {
    yield* batches;
  }
  const outlines = [];
  for await (const batch of restoredBatches(backedUp(), 0, to, rules)) outlines.push(outline(batch));
  return outlines;
}

test('gaps stay gaps, also those that an earlier release has filled with markers', async () => {
  expect(await restored(10, plain(3), end(5, true, -1), ofProducer(9, false))).toEqual(['3-3 1', '9-9 1']);
});

test('transactions keep their records and markers under another producer id, with the outcomes of the cut', async () => {
  const batches = [ofProducer(0, true), end(1, false), ofProducer(2, true), end(3, true), end(13, true)];
  expect(await restored(14, ...batches)).toEqual([
    '0-0 1 of 1',
    '1-1 abort of 1',
    '2-2 1 of 1',
    '3-3 commit of 1',
    '13-13 abort of 1',
  ]);
});

test('the last batch covers the offsets of lost records', async () => {
  expect(await restored(9, plain(0), plain(1))).toEqual(['0-0 1', '1-8 1']);
  expect(await restored(9, ofProducer(0, true), end(1, true))).toEqual(['0-0 1 of 1', '8-8 commit of 1']);
  expect(await restored(9)).toEqual([]);
});

test('an open transaction is committed only if the cut names its producer and epoch', () => {
  const open = [
    { producerId: MASKED + 1, producerEpoch: 0 },
    { producerId: MASKED + 2, producerEpoch: 0 },
    { producerId: MASKED + 2, producerEpoch: 1 },
  ];
  expect(closingMarkers(open, 7, rules).map(outline)).toEqual([
    '7-7 abort of 1',
    '8-8 commit of 2',
    '9-9 abort of 2',
  ]);
});

test("the copy of a copy never gets back the id of one of the cluster's own producers", () => {
  expect(foreignProducerId(foreignProducerId(5, 9), 9)).toBeGreaterThanOrEqual(MASKED);
});
