import { expect, test } from 'vitest';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { inRisingOrder } from '../../../../../../src/programs/tools/odradek/records/rising-order.ts';

const { timers } = new NodeRuntime();
const line = (partition: number, offset: number) => Buffer.from(JSON.stringify({ partition, offset }));

test('no line of an input that is newest first is passed on, also if the lines come one by one', async () => {
  const groups = inRisingOrder(timers, [[line(0, 2)], [line(1, 7)], [line(0, 1)]]);
  await expect(groups.next()).rejects.toThrow(/line 3 .* offset 1 follows offset 2 .* Nothing was written/);
});

test('rising lines pass, and a later fall says how far the input was written', async () => {
  const groups = inRisingOrder(timers, [[line(0, 5)], [line(1, 0), line(0, 6)], [line(0, 1)]]);
  expect((await groups.next()).value).toEqual([line(0, 5), line(1, 0), line(0, 6)]);
  await expect(groups.next()).rejects.toThrow('written up to line 3');
});

test('falling lines pass while each has a key of its own', async () => {
  const keyed = (...keys: string[]) =>
    keys.map((key, slot) => [Buffer.from(JSON.stringify({ offset: 9 - slot, key }))]);
  expect((await inRisingOrder(timers, keyed('a', 'b', 'c')).next()).value).toEqual(
    keyed('a', 'b', 'c').flat(),
  );
  await expect(inRisingOrder(timers, keyed('a', 'b', 'a')).next()).rejects.toThrow('Nothing was written');
});

test('a single line is passed on at the end of the input', async () => {
  expect((await inRisingOrder(timers, [[line(0, 5)]]).next()).value).toEqual([line(0, 5)]);
});

test('empty lines count against the memory of the lines that wait', async () => {
  const empty = new Array<Buffer>(700_000).fill(Buffer.alloc(0));
  const { value } = await inRisingOrder(timers, [[line(0, 5)], empty, [line(1, 0)]]).next();
  expect(value?.length).toBe(1 + empty.length);
});
