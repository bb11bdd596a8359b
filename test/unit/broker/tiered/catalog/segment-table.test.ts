import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finishedSegmentRecords } from '../../../../../src/broker/tiered/catalog/catalog-records.ts';
import { PartitionDeletion } from '../../../../../src/broker/tiered/catalog/segment-catalog.ts';
import { PartitionEntry } from '../../../../../src/broker/tiered/catalog/segment-table.ts';
import { SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { ORDERS, segmentOf } from '../../../../support/tier/catalog-fixture.ts';

const ALLOWED = ['none>0', '0>1', '0>2', '1>2', '2>3'];

test('records in any order and number lead only through the allowed states, and earlier views never change', async () => {
  const step = fc.record({ number: fc.nat(7), state: fc.constantFrom(0, 0, 1, 2, 3), looks: fc.boolean() });
  // Pairs of segments share a start offset, as those of two leaders may.
  const segments = Array.from({ length: 8 }, (_, number) =>
    segmentOf(ORDERS, number, { startOffset: number >> 1 }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), steps => {
      const entry = new PartitionEntry(ORDERS);
      const model = new Map<string, number>();
      const seen: [view: object, text: string][] = [];
      for (const { number, state, looks } of steps) {
        const { id } = segments[number]!;
        if (state === 0) entry.apply({ ...segments[number]!, type: 'segment' });
        else entry.apply(entry.updates([id], state as SegmentState, 1, 0)[0]!);
        if (ALLOWED.includes(`${model.get(id) ?? 'none'}>${state}`)) model.set(id, state);
        if (model.get(id) === 3) model.delete(id);
        if (looks) seen.push([entry.view, JSON.stringify(entry.view)]);
      }
      expect(entry.isLive).toBe(model.size > 0);
      const shown = entry.view.segments;
      expect(shown.map(({ id, state }) => [id, state]).sort()).toEqual([...model].sort());
      expect(shown.map(each => each.startOffset)).toEqual(shown.map(each => each.startOffset).sort());
      expect(seen.filter(([view, text]) => JSON.stringify(view) !== text)).toEqual([]);
    }),
  );
});

test('the view stays the same object until a record changes something', () => {
  const entry = new PartitionEntry(ORDERS);
  const records = finishedSegmentRecords(segmentOf(ORDERS, 0));
  for (const record of records) entry.apply(record);
  const { view } = entry;
  for (const record of records) entry.apply(record);
  expect(entry.view).toBe(view);
  expect(view.segments).toEqual([segmentOf(ORDERS, 0, { state: SegmentState.COPY_FINISHED })]);
});

test('an update repeats the custom metadata, without which a plug-in would not find the objects', () => {
  const entry = new PartitionEntry(ORDERS);
  const segment = segmentOf(ORDERS, 0, { customMetadata: Buffer.from('key') });
  for (const record of finishedSegmentRecords(segment)) entry.apply(record);
  expect(entry.updates([segment.id], SegmentState.DELETE_STARTED, 1, 0)).toMatchObject([
    { customMetadata: segment.customMetadata },
  ]);
});

test('a partition loses its segments only when a marked deletion finishes', () => {
  const entry = new PartitionEntry(ORDERS);
  entry.apply({ ...segmentOf(ORDERS, 0), type: 'segment' });
  const after = (state: PartitionDeletion) => {
    entry.apply({ type: 'deletion', partition: ORDERS, state, brokerId: 1, changedMs: 0 });
    return [entry.view.deletion, entry.view.segments.length, entry.isLive];
  };
  const { MARKED, STARTED, FINISHED } = PartitionDeletion;
  expect(after(FINISHED)).toEqual([undefined, 1, true]);
  expect(after(MARKED)).toEqual([MARKED, 1, true]);
  expect(after(STARTED)).toEqual([STARTED, 1, true]);
  expect(after(MARKED)).toEqual([STARTED, 1, true]);
  expect(after(FINISHED)).toEqual([FINISHED, 0, false]);
  expect(after(STARTED)).toEqual([FINISHED, 0, false]);
});
