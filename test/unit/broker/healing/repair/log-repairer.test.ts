import { describe, expect, test } from 'vitest';
import { BLOCKED_AFTER_MS } from '../../../../../src/broker/healing/repair/log-repairer.ts';
import { InvariantError } from '../../../../../src/common/base/assert.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import type { CrashMode } from '../../../../support/runtime/memory-disk.ts';
import { batchOf, bytesOf, markerOf, readAll } from '../../log/log-fixture.ts';
import { Replica, uncheckedSource } from './repair-fixture.ts';

/** Offsets 0 to 79 in batches of two, in three segments. */
const BATCHES = Array.from({ length: 40 }, (_, index) =>
  batchOf({ count: 2, text: `v${index}`, valueBytes: 20 }),
);
const SIZE = BATCHES[0]!.length;

async function filled(batches = BATCHES): Promise<Replica> {
  const replica = await Replica.open();
  replica.append(batches.slice(0, 20), 0);
  replica.append(batches.slice(20), 3);
  await replica.until(replica.log.flush());
  return replica;
}

const pair = (): Promise<[Replica, Replica]> => Promise.all([filled(), filled()]);

describe('a corrupt batch', () => {
  test.each([
    ['base offset', 7],
    ['length', 11],
    ['leader epoch', 15],
    ['magic', 16],
    ['checksum', 18],
    ['records', 70],
  ])('with a flipped bit in its %s is repaired, and its bytes are set aside', async (_, at) => {
    const [own, other] = await pair();
    own.flip(10, at);
    const corrupt = own.bytes.subarray(5 * SIZE, 6 * SIZE);

    await own.repairFrom(other.source);

    expect(own.bytes).toEqual(other.bytes);
    expect(own.log.corruption.all).toEqual([]);
    expect(await readAll(own.log)).toEqual(await readAll(other.log));
    const [aside] = own.filesLike(/aside-10-/);
    expect(own.runtime.disk.contentOf(aside!).subarray(0, SIZE)).toEqual(corrupt);
    const act = own.logger.entries.find(({ fields }) => fields.healing === 'repair');
    expect(act?.fields).toMatchObject({ firstOffset: 10, source: 'broker 2', setAside: aside });
  });

  test('stays in its file, and the log is stopped, if the repair breaks an invariant', async () => {
    const [own, other] = await pair();
    own.flip(10);
    const corrupt = own.bytes;
    own.log.repairs.replaceLogFile = () => {
      throw new InvariantError('repair', 'injected');
    };
    await own.repairFrom(other.source);
    expect(own.log.isOffline).toBe(true);
    expect(own.bytes).toEqual(corrupt);

    const again = await own.restart('stop');
    await again.repairFrom(other.source);
    expect(again.bytes).toEqual(other.bytes);
  });

  test('in the active segment is repaired while records are appended', async () => {
    const [own, other] = await pair();
    own.flip(76);
    const read: typeof other.source.read = offset => {
      for (const replica of [own, other]) replica.append([batchOf()], 3);
      return other.source.read(offset);
    };
    await own.repairFrom({ ...other.source, read });
    for (const replica of [own, other]) replica.append([batchOf()], 3);
    expect(own.bytes).toEqual(other.bytes);
    expect(await readAll(own.log)).toEqual(await readAll(other.log));
  });

  test('that the disk cannot read is repaired, and the directory stays online', async () => {
    const [own, other] = await pair();
    const segment = own.log.segments.first!;
    const handle = Object.getPrototypeOf(own.runtime.disk.openSync(segment.log.path, 'read'));
    const { readSync } = handle;
    handle.readSync = function (
      this: { path: string; disk: unknown },
      ...args: [Buffer, number, number, number]
    ) {
      if (this.disk === own.runtime.disk && this.path === segment.log.path && !segment.deleted)
        throw Object.assign(new Error('EIO'), { code: 'EIO' });
      return readSync.apply(this, args);
    };
    own.log.assignTopicId('AAAAAAAAAAAAAAAAAAAAAg' as never);
    await own.repairFrom(other.source).finally(() => {
      handle.readSync = readSync;
    });
    expect(segment.deleted).toBe(true);
    expect(own.log.isOffline).toBe(false);
    expect(await readAll(own.log)).toEqual(await readAll(other.log));
  });
});

test('three replicas with corruption in three places of one segment all end whole', async () => {
  const replicas = await Promise.all([filled(), filled(), filled()]);
  const whole = replicas[0].bytes;
  for (const [slot, replica] of replicas.entries()) {
    replica.flip(4 + 2 * slot, [11, 70, 7][slot]);
    await replica.scrub();
  }
  for (const replica of replicas.toReversed())
    await replica.repairFrom(...replicas.filter(each => each !== replica).map(each => each.source));
  expect(replicas.map(each => each.bytes)).toEqual([whole, whole, whole]);
});

test('a range of which no source has all is repaired in parts', async () => {
  const [own, first, second] = await Promise.all([filled(), filled(), filled()]);
  const whole = own.bytes;
  const { path, position } = own.placeOf(4);
  own.runtime.disk.corrupt(path, position, Buffer.alloc(6 * SIZE));
  first.flip(12);
  second.flip(6);
  await own.repairFrom(uncheckedSource(first.bytes), uncheckedSource(second.bytes));
  expect(own.bytes).toEqual(whole);
});

describe('a copy is refused, and the log stays as it is,', () => {
  const flipped = (bytes: Buffer, at: number): Buffer => {
    const copy = Buffer.from(bytes);
    copy[5 * SIZE + at]! ^= 1;
    return copy;
  };
  test.each([
    ['with a wrong checksum', (bytes: Buffer) => flipped(bytes, 80), /is corrupt/],
    ['with a wrong base offset', (bytes: Buffer) => flipped(bytes, 6), /is corrupt/],
    ['of another leader epoch', (bytes: Buffer) => flipped(bytes, 15), /leader epoch 1, not 0/],
    [
      'that ends below the corruption',
      (bytes: Buffer) => bytes.subarray(0, 5 * SIZE),
      /does not have offset 10/,
    ],
  ])('%s', async (_, change, reason) => {
    const own = await filled();
    const whole = own.bytes;
    own.flip(10);
    const corrupt = own.bytes;
    await own.repairFrom(uncheckedSource(change(whole), whole));
    expect(own.bytes).toEqual(corrupt);
    expect(own.reasons).toMatch(reason);
  });

  test('if it skips the batch, or has other records in the same epoch', async () => {
    const [own, other] = await Promise.all([filled(), filled(BATCHES.with(5, batchOf({ count: 2 })))]);
    const without = Buffer.concat([own.bytes.subarray(0, 5 * SIZE), own.bytes.subarray(6 * SIZE)]);
    own.flip(10);
    const corrupt = own.bytes;
    await own.repairFrom(uncheckedSource(without), other.source);
    expect(own.bytes).toEqual(corrupt);
    expect(own.reasons.match(/not those that were corrupt/g)).toHaveLength(2);
  });
});

test('lost segments come back in their size, and no byte is written twice', async () => {
  const many = Array.from({ length: 4 }, () => BATCHES).flat();
  const [before, other] = await Promise.all([filled(many), filled(many)]);
  const own = await before.restart('stop', () => {
    for (const path of before.filesLike(/\.log$/).slice(1, -1)) before.runtime.disk.removeFileSync(path);
  });
  const written: string[] = [];
  own.runtime.disk.fault = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.repair.deleted')) written.push(path.split('.repair')[0]!);
    return undefined;
  };
  await own.repairFrom(other.source);
  expect([own.bytes, written]).toEqual([other.bytes, other.filesLike(/\.log$/).slice(0, -1)]);
  expect(await readAll((await own.restart('kill')).log)).toEqual(await readAll(other.log));
});

test('lost segments become a gap as far as every source has responded that it lacks them', async () => {
  const many = [...BATCHES, ...BATCHES];
  const before = await filled(many);
  const { disk } = before.runtime;
  const paths = before.filesLike(/\.log$/);
  const left = Buffer.concat(
    paths.filter((_, slot) => slot !== 1 && slot !== 3).map(path => disk.contentOf(path)),
  );
  const own = await before.restart('stop', () => {
    for (const path of paths.slice(1, 4)) disk.removeFileSync(path);
  });
  const away = { name: 'broker 2', read: () => Promise.reject(new Error('it is not running')) };
  await own.repairFrom(uncheckedSource(left), away);
  expect(own.log.corruption.all).toHaveLength(1);
  own.sources.pop();
  await own.pass(10_000);
  const again = await own.restart('kill');
  await again.scrub();
  expect([again.bytes.equals(left), again.log.corruption.all]).toEqual([true, []]);
  expect(await readAll(again.log)).toHaveLength(2 * [...batchesOf(left)].length);
});

test('transactions across lost segments keep their outcomes', async () => {
  const history = Array.from({ length: 100 }, (_, slot) =>
    slot % 10 === 9
      ? markerOf(7, 0, slot % 20 === 9)
      : batchOf({ producerId: 7, producerEpoch: 0, baseSequence: slot, isTransactional: true }),
  );
  const [before, other] = await Promise.all([filled(history), filled(history)]);
  const own = await before.restart('stop', () => {
    for (const log of before.filesLike(/\.log$/).slice(1, -1))
      for (const path of before.filesLike(new RegExp(log.slice(0, -3))))
        before.runtime.disk.removeFileSync(path);
  });
  await own.repairFrom(other.source);
  const aborts = (each: Replica) => each.until(each.log.queries.collectAbortedTxns(0, 100));
  expect(await aborts(await own.restart('kill'))).toEqual(await aborts(other));
  expect(await aborts(other)).toHaveLength(5);
});

test.each<CrashMode>(['keep', 'lose'])(
  'a crash (%s) at any step leaves no lost segment unnoticed',
  async mode => {
    const many = [...BATCHES, ...BATCHES.slice(20)];
    const other = await filled(many);
    for (let steps = 0, left = -1; left < 0; steps += 3) {
      const before = await filled(many);
      const { disk } = before.runtime;
      const own = await before.restart('stop', () => {
        for (const path of before.filesLike(/\.log$/).slice(1, -1)) disk.removeFileSync(path);
      });
      await own.scrub();
      left = steps;
      disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
      own.sources = [other.source];
      own.repairer.start();
      await own.runtime.pass(1);
      own.runtime.die();
      disk.crash(mode);
      const again = await Replica.open({}, new ManualRuntime({ disk }));
      await again.repairFrom(other.source);
      expect(again.bytes.equals(other.bytes), `after ${steps} steps`).toBe(true);
    }
  },
);

test.each([
  ['is removed if it has no valid batch', Buffer.alloc(90, 2), false],
  ['stays if it has a valid batch', Buffer.concat([Buffer.alloc(90, 2), BATCHES[0]!]), true],
])('a range without offsets %s', async (_, stray, stays) => {
  const [before, other] = await pair();
  const { disk } = before.runtime;
  const { path } = before.placeOf(0);
  const own = await before.restart('stop', () =>
    disk.setContent(path, Buffer.concat([disk.contentOf(path), stray])),
  );
  await own.repairFrom(other.source);
  expect([own.bytes.includes(stray), own.open.length > 0]).toEqual([stays, stays]);
});

test('records are not called lost while a source is unavailable', async () => {
  const own = await filled();
  own.flip(10);
  const away = { name: 'broker 2', read: () => Promise.reject(new Error('it is not running')) };
  await own.repairFrom(away, uncheckedSource(own.bytes));
  await own.pass(BLOCKED_AFTER_MS);
  expect(own.open).toMatchObject([
    { state: 'blocked', advice: expect.stringMatching(/^A copy may still exist/) },
  ]);
});

test('without a copy the operator is told the offsets, and a later copy is taken', async () => {
  const [own, other] = await pair();
  own.flip(10);
  await own.repairFrom();
  const evidence = { partition: 0, firstOffset: 10, lastOffset: 11 };
  expect(own.open).toMatchObject([{ state: 'working', evidence }]);
  await own.pass(BLOCKED_AFTER_MS);
  expect(own.open).toMatchObject([
    { state: 'blocked', evidence, advice: expect.stringContaining('offset 12') },
  ]);

  own.sources = [other.source];
  await own.pass(40_000);
  expect(own.bytes).toEqual(other.bytes);
  expect(own.open).toEqual([]);
});

test.each([12, 11])(
  'the deletion of the records below offset %i ends the corruption of offsets 10 and 11',
  async start => {
    const [own, other] = await pair();
    own.flip(10, 11);
    own.log.maybeIncrementLogStartOffset(start, 'DeleteRecords');
    await own.repairFrom(...(start === 12 ? [] : [other.source]));
    expect(own.log.corruption.all).toEqual([]);
    expect(await readAll(own.log)).toEqual(await readAll(other.log, start));
  },
);

describe.each([12, 11])('corruption that is given up below offset %i', start => {
  test('does not become a gap when a crash follows', async () => {
    const [own, other] = await pair();
    own.flip(8, 70);
    own.flip(10, 11);
    own.log.maybeIncrementLogStartOffset(start, 'DeleteRecords');
    await own.repairFrom(other.source);
    expect(own.log.corruption.all).toEqual([]);
    own.runtime.die();
    own.runtime.disk.crash('lose');
    const again = await Replica.open({}, new ManualRuntime({ disk: own.runtime.disk }));
    expect(again.log.logStartOffset).toBe(start);
  });

  test('stays while the log start offset cannot be written', async () => {
    const [own, other] = await pair();
    own.flip(10, 11);
    own.log.maybeIncrementLogStartOffset(start, 'DeleteRecords');
    own.runtime.disk.fault = (operation, path) =>
      operation === 'write' && path.includes('log-start-offset') ? { code: 'ENOSPC' } : undefined;
    await own.repairFrom(other.source);
    expect(own.log.corruption.all).toHaveLength(1);
  });
});

describe('the advice holds:', () => {
  async function repaired(): Promise<[Replica, Replica, string]> {
    const [own, other] = await pair();
    own.flip(10);
    await own.repairFrom(other.source);
    return [own, other, own.acts('repair')[0]!.setAside as string];
  }

  test.each(['while the broker runs', 'while it is stopped'])(
    'corrupt bytes may be deleted %s',
    async when => {
      const [first, other, path] = await repaired();
      expect(path).toMatch(/^\/data\/orders-0\/aside-10-1\.bytes$/);
      const remove = () => first.runtime.disk.removeFileSync(path);
      if (when === 'while the broker runs') remove();
      const own = when === 'while the broker runs' ? first : await first.restart('stop', remove);
      own.flip(12);
      await own.repairFrom(other.source);
      expect([own.bytes, own.log.isOffline]).toEqual([other.bytes, false]);
      expect(own.filesLike(/aside-/)).toEqual([expect.stringContaining('aside-12-')]);
    },
  );

  test('corrupt bytes outlast retention and a start, and go with their directory', async () => {
    const [first, , path] = await repaired();
    const own = await first.restart('kill', undefined, { retentionMs: 1 });
    own.log.updateHighWatermark(80);
    expect(own.log.deleteOldSegments()).toBe(3);
    await own.runtime.pass(60_000);
    expect(own.filesLike(/aside-/)).toEqual([path]);
    own.opened.manager.asyncDelete(own.log.topicPartition);
    await own.runtime.pass(60_000);
    expect(own.filesLike(/./)).toEqual([]);
  });

  test('consumers can continue at the named offset, and a deletion up to it ends the corruption', async () => {
    const own = await filled();
    own.flip(10);
    await own.repairFrom();
    const advice = own.open[0]!.advice!;
    expect(await readAll(own.log, Number(/continue at offset (\d+)/.exec(advice)![1]))).toHaveLength(68);
    own.log.maybeIncrementLogStartOffset(Number(/records.sh with offset (\d+)/.exec(advice)![1]), 'test');
    await own.pass(3_000);
    expect([own.log.corruption.all, (await readAll(own.log)).length]).toEqual([[], 68]);
  });
});

test('nothing is repaired while the switch is off', async () => {
  const [own, other] = await pair();
  own.flip(10);
  own.isEnabled = false;
  await own.repairFrom(other.source);
  expect(own.open).toMatchObject([{ state: 'blocked', message: expect.stringContaining('switched off') }]);
  own.isEnabled = true;
  await own.pass(500);
  expect(own.bytes).toEqual(other.bytes);
});

test('a full disk postpones the repair, and leaves no copy', async () => {
  const [own, other] = await pair();
  own.flip(10);
  own.runtime.disk.fault = (operation, path) =>
    operation === 'write' && path.endsWith('.repair.deleted') ? { code: 'ENOSPC' } : undefined;
  await own.repairFrom(other.source);
  expect(own.reasons).toContain('the disk is full');
  expect(own.filesLike(/\.repair/)).toEqual([]);
  own.runtime.disk.fault = undefined;
  await own.pass(3_000);
  expect(own.bytes).toEqual(other.bytes);
  expect(own.filesLike(/aside-/)).toHaveLength(1);
});

test('a disk that corrupts each repair gets fewer and fewer of them, and the operator is told', async () => {
  const [own, other] = await pair();
  own.flip(10);
  const { disk } = own.runtime;
  let copies = 0;
  disk.fault = (operation, path) => {
    if (operation !== 'sync' || !path.endsWith('.repair.deleted')) return undefined;
    copies++;
    disk.corrupt(path, 5 * SIZE + 70, Buffer.of(1));
    return undefined;
  };
  await own.repairFrom(other.source);
  for (let second = 0; second < 8; second++) await own.pass(1_000);
  expect(copies).toBeGreaterThan(2);
  expect(copies).toBeLessThan(8);
  expect(own.reasons).toContain('replace the disk');
});

test('a truncation during the copy ends the repair', async () => {
  const [own, other] = await pair();
  own.flip(10);
  own.runtime.disk.hangs = path => path.endsWith('.repair.deleted');
  await own.repairFrom(other.source);
  expect(own.runtime.disk.hanging).not.toEqual([]);
  for (const { log } of [own, other]) log.truncateTo(20);
  own.runtime.disk.release();
  for (const replica of [own, other]) await replica.pass(100);
  for (const replica of [own, other]) replica.append([batchOf({ text: 'new' })], 4);
  await own.pass(1_000);
  expect(own.bytes).toEqual(other.bytes);
});

test('a read that was planned before the repair gets no error and no old bytes', async () => {
  const [own, other] = await pair();
  own.flip(10);
  const planned = own.log.read(0, 2000, 'highWatermark', true);
  await own.repairFrom(other.source);
  expect([...batchesOf(await bytesOf(planned))]).toEqual([]);
});

test('a repair after a start keeps a producer whose records were deleted meanwhile', async () => {
  const [before, other] = await Promise.all([Replica.open(), Replica.open()]);
  const first = batchOf({
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 0,
    timestamp: before.runtime.clock.wallMs(),
  });
  for (const replica of [before, other]) replica.append([first, batchOf({}), batchOf({}), batchOf({})]);
  await before.until(before.opened.manager.checkpointHighWatermarks());
  before.flip(2);
  const own = await before.restart('kill');
  own.log.maybeIncrementLogStartOffset(1, 'test');
  await own.repairFrom(other.source);
  expect(own.bytes).toEqual(other.bytes);
  own.log.appendAsLeader(first, 0);
  expect(own.log.stagedEndOffset).toBe(4);
});

describe.each<[string, CrashMode]>([
  ['kill -9', 'keep'],
  ['a power failure', 'lose'],
  ['a power failure with torn writes', () => 0.6],
])('%s', (_, mode) => {
  test('at each step of a repair leaves the old bytes or the repaired ones', async () => {
    const other = await filled();
    const outcomes = new Set<string>();
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const own = await filled();
      own.flip(10);
      await own.scrub();
      await own.runtime.pass(60_000);
      const corrupt = own.bytes;
      const { disk } = own.runtime;
      let left = steps;
      // From this step on the disk changes no more.
      disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
      own.sources = [other.source];
      own.repairer.start();
      await own.runtime.pass(1);
      isDone = left >= 0;
      own.runtime.die();
      disk.crash(mode);

      const again = await Replica.open({}, new ManualRuntime({ disk }));
      const isRepaired = again.bytes.equals(other.bytes);
      expect(isRepaired || again.bytes.equals(corrupt), `after ${steps} steps`).toBe(true);
      expect(again.filesLike(/\.repair/)).toEqual([]);
      if (isRepaired) expect(await readAll(again.log)).toHaveLength(80);
      if (isRepaired) expect(disk.contentOf(again.filesLike(/aside-/)[0]!)).toHaveLength(SIZE);
      outcomes.add(`${isRepaired} ${isDone}`);
    }
    expect([...outcomes].sort()).toEqual(['false false', 'true false', 'true true']);
  });
});
