import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { DescriptorBudget } from '../../../../src/log/disk/descriptor-budget.ts';
import { NodeDisk } from '../../../../src/runtime/node/node-disk.ts';
import type { DiskFile } from '../../../../src/runtime/runtime.ts';
import { SimRandom } from '../../../simulation/sim-random.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';
import { batchOf, bytesOf, closeManager, LOG_CONFIG, openManager } from '../log-fixture.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const BUDGET = 3;

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-budget-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function textOf(file: DiskFile): string {
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0, bytes.length, 0);
  return bytes.toString();
}

test('an open file stays the same file through parking, renames and removals that overlap', async () => {
  const random = new SimRandom(SEED);
  const folder = newFolder();
  const budget = new DescriptorBudget(new NodeDisk(), BUDGET, () => {});
  const texts = new Map<DiskFile, string>();
  const directory = () => join(folder, random.pick(['a', 'ab', 'b']));
  const name = () => join(directory(), random.pick(['x', 'xy', 'y', 'z']));
  const adopt = (file: DiskFile, text: string) => {
    file.writeSync([Buffer.from(text)], 0);
    texts.set(file, text);
  };
  const actions: ((step: number) => unknown)[] = [
    () => mkdirSync(directory()),
    step => adopt(budget.openSync(name(), 'create'), `file ${step}`),
    async step => adopt(await budget.open(name(), 'create'), `file ${step}`),
    () => budget.renameSync(name(), name()),
    () => budget.rename(name(), name()),
    () => budget.renameSync(directory(), directory()),
    () => budget.rename(directory(), directory()),
    () => budget.removeFileSync(name()),
    () => budget.removeTree(random.below(8) === 0 ? directory() : name()),
  ];
  let running: Promise<unknown>[] = [];
  let parkedMax = 0;
  for (let step = 0; step < 3000; step++) {
    // Many actions fail, because a name is missing or taken.
    running.push((async () => random.pick(actions)(step))().catch(() => {}));
    if (random.below(3) === 0) {
      await Promise.all(running);
      running = [];
    }
    parkedMax = Math.max(parkedMax, budget.parked.size);
    for (const [file, text] of texts) {
      if (random.below(3) === 0) expect(textOf(file), `seed ${SEED}, step ${step}`).toBe(text);
      if (random.below(60) === 0 && texts.delete(file)) file.closeSync();
    }
  }
  await Promise.all(running);
  for (const file of texts.keys()) await file.close();
  expect(parkedMax).toBeGreaterThan(0);
  expect(budget.holders.size + budget.parked.size).toBe(0);
});

describe('a file keeps its descriptor if its path is in doubt', () => {
  function budgetOfOne() {
    const folder = newFolder();
    const at = (name: string) => join(folder, name);
    const disk = new NodeDisk();
    const budget = new DescriptorBudget(disk, 1, () => {});
    mkdirSync(at('old'));
    for (const name of ['a', 'other']) writeFileSync(at(name), name);
    const expectText = (file: DiskFile, text: string) => {
      budget.openSync(at('other'), 'read').closeSync();
      expect(textOf(file)).toBe(text);
      file.closeSync();
    };
    return { at, disk, budget, expectText };
  }

  test('when it is renamed again before the end of a rename is known', async () => {
    const { at, disk, budget, expectText } = budgetOfOne();
    const file = budget.openSync(at('a'), 'read');
    vi.spyOn(disk, 'rename').mockImplementation(async (from, to) => renameSync(from, to));
    const renamed = budget.rename(at('a'), at('b'));
    budget.renameSync(at('b'), at('c'));
    await renamed;
    expectText(file, 'a');
  });

  test('when it moves into a directory that is being renamed', async () => {
    const { at, disk, budget, expectText } = budgetOfOne();
    const file = budget.openSync(at('a'), 'read');
    vi.spyOn(disk, 'rename').mockImplementation((from, to) =>
      Promise.resolve().then(() => renameSync(from, to)),
    );
    const renamed = budget.rename(at('old'), at('new'));
    budget.renameSync(at('a'), at('old/a'));
    await renamed;
    expectText(file, 'a');
  });

  test('when its path is renamed while it is being opened', async () => {
    const { at, disk, budget, expectText } = budgetOfOne();
    vi.spyOn(disk, 'open').mockImplementation((path, mode) =>
      Promise.resolve().then(() => disk.openSync(path, mode)),
    );
    const opened = budget.open(at('a'), 'read');
    budget.renameSync(at('a'), at('b'));
    writeFileSync(at('a'), 'the next a');
    expectText(await opened, 'the next a');
  });
});

test('a parked file that has vanished is an error, and is not created again', () => {
  const folder = newFolder();
  const budget = new DescriptorBudget(new NodeDisk(), 1, () => {});
  const [first, second] = ['first', 'second'].map(name => budget.openSync(join(folder, name), 'write'));
  rmSync(first!.path);
  expect(() => first!.writeSync([Buffer.from('x')], 0)).toThrow('ENOENT');
  for (const file of [first, second]) file!.closeSync();
});

describe('logs with fewer descriptors than partitions', () => {
  const PARTITIONS = 60;

  test.each(['synchronous', 'pooled'] as const)(
    'are written (%s), synced, rolled and read all at once',
    async writeMode => {
      const runtime = new ManualRuntime();
      const options = { maxOpenFiles: 4, maxDescriptors: 12, tailCacheBytes: 0, writeMode };
      const manager = await openManager(runtime, { ...LOG_CONFIG, flushMessages: 1 }, options);
      const logs = Array.from({ length: PARTITIONS }, (_, partition) =>
        manager.getOrCreateLog({ topic: 'wide', partition }),
      );
      const batches = logs.map((_, partition) => batchOf({ text: `of ${partition}` }));
      for (const [partition, log] of logs.entries()) log.appendAsLeader(batches[partition]!, 0);
      while (logs.some(log => log.logEndOffset === 0)) await runtime.settle();
      for (const log of logs) log.roll();
      const read = await Promise.all(logs.map(log => bytesOf(log.read(0, 1000, 'logEnd', true))));
      expect(read.map(String)).toEqual(
        logs.map((_, partition) => expect.stringContaining(`of ${partition}`)),
      );
      await closeManager({ runtime, manager });
      // The checkpoints of the log directory are not files of a log.
      expect(runtime.disk.maxOpenHandles).toBeLessThanOrEqual(options.maxDescriptors + 2);
    },
  );
});
