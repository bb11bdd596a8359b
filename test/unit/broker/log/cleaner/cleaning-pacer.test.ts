import { expect, test } from 'vitest';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { KIB, ManualPaging, MIB, type Transfer } from '../disk/paced-volume.ts';
import { appendKeyed, openCompacted } from './cleaner-fixture.ts';

const BATCHES = 30;

/** A log whose first segment has 3 MB of different keys outside the page cache. Its cleaning has just begun. */
async function dirtyLog() {
  const runtime = new ManualRuntime();
  const paging = new ManualPaging();
  Object.assign(runtime.disk, { parallelOperations: 16, pagingAt: () => paging });
  const opened = await openCompacted({ segmentBytes: BATCHES * 101 * KIB, maxMessageBytes: MIB }, runtime);
  for (let key = 0; key <= BATCHES; key++) appendKeyed(opened, [[`${key}`, 'x'.repeat(100 * KIB)]]);
  await paging.drain(() => runtime.settle());
  const { log } = opened;
  const original = log.segments.first!;
  await runtime.pass(1_000);
  const cleanedPath = `${original.log.path}.cleaned`;
  const hasCopy = () => runtime.disk.statSync(cleanedPath) !== undefined;
  /** Ends the loads, and returns them. */
  const endLoads = async (): Promise<Transfer[]> => {
    const loads: Transfer[] = [];
    for (; paging.running[0]?.isWrite === false; await runtime.pass(10)) {
      loads.push(paging.running.shift()!);
      loads.at(-1)!.end();
    }
    return loads;
  };
  return { runtime, paging, log, original, cleanedPath, hasCopy, endLoads };
}

const bytesOf = (transfers: readonly Transfer[]) => transfers.reduce((sum, { length }) => sum + length, 0);

test("the cleaner waits until the directory's queue has loaded its source, and has written its copy back", async () => {
  const { runtime, paging, log, original, cleanedPath, hasCopy, endLoads } = await dirtyLog();
  await runtime.pass(100);
  expect(hasCopy()).toBe(false);
  const loads = await endLoads();
  expect(new Set(loads.map(({ path }) => path))).toEqual(new Set([original.log.path]));
  expect(bytesOf(loads)).toBe(3 * MIB);

  await runtime.pass(100);
  expect(hasCopy()).toBe(true);
  expect(log.segments.first).toBe(original);
  const writeBacks = await paging.drain(() => runtime.pass(10));
  expect(new Set(writeBacks.map(({ path }) => path))).toEqual(new Set([cleanedPath]));
  expect(original.writtenBytes - bytesOf(writeBacks)).toBeLessThan(64 * KIB);
  expect(log.segments.first).not.toBe(original);
  expect(log.segments.first!.writtenBytes).toBe(original.writtenBytes);
});

test('a copy whose write-back has failed replaces nothing (S8)', async () => {
  const { runtime, paging, log, original, endLoads } = await dirtyLog();
  const { path } = original.log;
  await endLoads();
  paging.running.shift()!.end(Object.assign(new Error('EIO'), { code: 'EIO' }));
  await paging.drain(() => runtime.pass(10));
  expect(log.isOffline).toBe(true);
  expect(original.replaced).toBe(false);
  expect(runtime.disk.statSync(path)?.size).toBe(original.writtenBytes);
});
