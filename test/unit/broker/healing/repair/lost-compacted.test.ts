import { describe, expect, test } from 'vitest';
import { localLogOf } from '../../../../support/logs/local-log-of.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { COMPACT, keyedBatch, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { LOG_DIR } from '../../log/log-fixture.ts';
import { rangesOf } from '../corruption/corruption-fixture.ts';
import { Replica, uncheckedSource } from './repair-fixture.ts';

const LARGE = 'v'.repeat(1100);
const CLEANER_CHECKPOINT = `${LOG_DIR}/cleaner-offset-checkpoint`;

function fillDisk({ runtime: { disk } }: Replica, files: RegExp): void {
  disk.fault = (operation, path) =>
    ['write', 'replace'].includes(operation) && files.test(path) ? { code: 'ENOSPC' } : undefined;
}

/** The keys a to e at the offsets 0, 2, 4, 6 and 8, each in its own segment. Compaction leaves a gap behind each. */
async function filled(isCleaned = true): Promise<Replica> {
  const replica = await Replica.open(COMPACT);
  for (const key of 'abcde') {
    replica.log.roll();
    replica.append([keyedBatch([[key, LARGE]]), keyedBatch([['', key]])]);
  }
  await replica.until(replica.log.flush());
  if (isCleaned) replica.opened.manager.startCleanup();
  await replica.pass(60_000);
  return replica;
}

async function without(files: RegExp, stop: 'stop' | 'kill' = 'stop', options = {}): Promise<Replica> {
  const before = await filled();
  const remove = () => {
    for (const path of before.filesLike(files)) before.runtime.disk.removeFileSync(path);
  };
  return before.restart(stop, remove, undefined, options);
}

const messagesOf = ({ logger }: Replica) => logger.entries.map(each => each.message).join();
const keysOf = async ({ log }: Replica) => (await readCommitted(log)).map(each => each.key).join('');

test.each([
  ['stop', true],
  ['kill', true],
  ['stop', false],
] as const)(
  'a lost segment is found after a %s, and copied (source compacted: %s)',
  async (stop, isCleaned) => {
    const own = await without(/002\./, stop);
    expect(rangesOf(own.log)).toEqual(['missing 1..4']);
    await own.repairFrom((await filled(isCleaned)).source);
    expect(await keysOf(own)).toBe('abcde');
    expect(messagesOf(own)).toContain('repaired from a verified copy');
  },
);

test('a repair does not inherit the segment that its first source has lost', async () => {
  const [own, lacking, whole] = await Promise.all([filled(), without(/002\./), filled()]);
  own.flip(2);
  await own.repairFrom(lacking.source, { ...whole.source, name: 'broker 3' });
  expect(await keysOf(own)).toBe('abcde');
});

test.each([
  [/002\./, /002\./, 'acde'],
  [/00[24]\./, /004\./, 'abde'],
  [/00[24]\./, /00[46]\./, 'abde'],
])('replicas without %s and %s report the loss, and serve %s', async (first, second, keys) => {
  const [own, other] = await Promise.all([without(first), without(second)]);
  await own.repairFrom(other.source);
  await other.repairFrom(own.source);
  for (const replica of [own, other]) {
    await replica.pass(5_000);
    expect(await keysOf(replica)).toBe(keys);
  }
  expect(messagesOf(own)).toContain('no other copy');
});

test('the oldest segment is copied back if it is removed under a running broker', async () => {
  const own = await filled();
  for (const path of own.filesLike(/000\./)) own.runtime.disk.removeFileSync(path);
  own.log.deleteOldSegments();
  await own.repairFrom((await filled()).source);
  expect(await keysOf(await own.restart('stop'))).toBe('abcde');
});

test('the oldest segment is copied back if it is removed after a crash that follows its compaction', async () => {
  const before = await filled(false);
  before.log.updateConfig({ ...before.log.config, fileDeleteDelayMs: 60_000 });
  before.opened.manager.startCleanup();
  await before.pass(40_000);
  expect(before.filesLike(/000\.log.*deleted/)).toHaveLength(1);
  const own = await before.restart('kill', () =>
    before.runtime.disk.removeFileSync(before.filesLike(/000\.log$/)[0]!),
  );
  await own.repairFrom((await filled()).source);
  expect(await keysOf(own)).toBe('abcde');
});

test('the oldest segment is copied back after a crash at any step of the startup that misses it', async () => {
  for (let steps = 0, left = -1; left < 0; steps++) {
    const before = await filled(false);
    const { disk } = before.runtime;
    localLogOf(before.log).manifest.replacing = [0];
    await before.until(before.log.manifest.write());
    left = steps;
    const lose = (): void => {
      for (const path of before.filesLike(/000\./)) disk.removeFileSync(path);
      disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
    };
    (await before.restart('kill', lose).catch(() => undefined))?.runtime.die();
    disk.crash('keep');
    const own = await Replica.open(COMPACT, new ManualRuntime({ disk }));
    expect(rangesOf(own.log), `after ${steps} steps`).toEqual(['missing 0..2']);
  }
});

test('a log stays closed until the disk has room to record the loss of its oldest segment', async () => {
  const before = await filled(false);
  const { disk } = before.runtime;
  localLogOf(before.log).manifest.replacing = [0];
  await before.until(before.log.manifest.write());
  const start = before.restart('kill', () => {
    for (const path of before.filesLike(/000\./)) disk.removeFileSync(path);
    fillDisk(before, /manifest/);
  });
  await expect(start).rejects.toThrow('free some space, and restart the broker');
  disk.crash('keep');
  const own = await Replica.open(COMPACT, new ManualRuntime({ disk }));
  expect(rangesOf(own.log)).toEqual(['missing 0..2']);
});

test.each([
  ['stop', true, 'abcde'],
  ['kill', true, 'abcde'],
  ['stop', false, 'bcde'],
] as const)(
  'an only replica that lacks its oldest segment after a %s (backup: %s) serves %s',
  async (stop, isBackedUp, keys) => {
    const own = await without(/000\./, stop, { isOnlyReplica: () => true, isBackedUp: () => isBackedUp });
    if (isBackedUp) await own.repairFrom(uncheckedSource((await filled()).bytes));
    expect(await keysOf(own)).toBe(keys);
  },
);

test('all segments are copied back if the log has rolled since their removal', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const { disk } = before.runtime;
  const [manifest] = before.filesLike(/manifest/);
  const [old, lost] = [Buffer.from(disk.contentOf(manifest!)), before.filesLike(/\.log$/)];
  for (const replica of [before, other]) {
    replica.log.roll();
    replica.append([keyedBatch([['f', '1']])]);
  }
  const own = await before.restart('kill', () => {
    for (const path of lost) disk.removeFileSync(path);
    disk.setContent(manifest!, old);
  });
  await own.repairFrom(other.source);
  own.log.updateHighWatermark(own.log.logEndOffset);
  expect(await keysOf(own)).toBe('abcdef');
});

test('segments from before a compaction, which the manifest does not list, revive no deleted key', async () => {
  const files = /\/\d{20}\./;
  const before = await Replica.open({ ...COMPACT, deleteRetentionMs: 1, minCleanableDirtyRatio: 0 });
  const { disk } = before.runtime;
  const writeAndClean = async (replica: Replica, key: string): Promise<void> => {
    replica.append([keyedBatch([[key, LARGE]])]);
    replica.log.roll();
    await replica.pass(60_000);
  };
  before.append([keyedBatch([['x', 'secret']]), keyedBatch([['x', null]])]);
  await writeAndClean(before, 'a');
  const copy = before.filesLike(files).map(path => [path, Buffer.from(disk.contentOf(path))] as const);
  before.opened.manager.startCleanup();
  await before.pass(60_000);
  const own = await before.restart('stop', () => {
    for (const path of before.filesLike(files)) disk.removeFileSync(path);
    for (const [path, bytes] of copy) disk.setContent(path, bytes);
  });
  own.opened.manager.startCleanup();
  for (const key of 'bcd') await writeAndClean(own, key);
  expect(await keysOf(own)).toBe('abcd');
});

test('a copy from Apache Kafka revives no deleted key if the cleaner checkpoint is removed', async () => {
  const before = await Replica.open({ ...COMPACT, deleteRetentionMs: 1, minCleanableDirtyRatio: 0 });
  const { disk } = before.runtime;
  before.append([keyedBatch([['x', 'secret']])]);
  before.log.roll();
  before.append([keyedBatch([['x', null]]), keyedBatch([['a', '1']])]);
  before.log.roll();
  // The checkpoint is about newer files, in which the value was compacted away.
  before.log.compaction.cleanerCheckpoint = 2;
  const own = await before.restart('stop', () => {
    for (const path of [...before.filesLike(/manifest/), CLEANER_CHECKPOINT]) disk.removeFileSync(path);
  });
  own.opened.manager.startCleanup();
  for (const key of 'bc') {
    own.append([keyedBatch([[key, LARGE]])]);
    own.log.roll();
    await own.pass(60_000);
  }
  expect(await keysOf(own)).toBe('abc');
});

describe.each([/removal-|cleaner-offset/, /removal-|manifest/, /removal-|manifest|cleaner-offset/])(
  'a log from which Apache Kafka has removed a tombstone, without %s',
  files => {
    /** The log has lost its oldest segment, where the other replica still has the deleted value. */
    async function adopt(fullFor?: RegExp): Promise<[Replica, Replica]> {
      const config = { ...COMPACT, segmentBytes: 1300, deleteRetentionMs: 1, minCleanableDirtyRatio: 0 };
      const [before, other] = await Promise.all([Replica.open(config), Replica.open(config)]);
      const { disk } = before.runtime;
      before.opened.manager.startCleanup();
      for (const records of [
        [keyedBatch([['x', 'secret']]), keyedBatch([['a', LARGE]])],
        [keyedBatch([['x', null]]), keyedBatch([['b', LARGE]])],
        [keyedBatch([['c', LARGE]])],
        [keyedBatch([['d', LARGE]])],
      ])
        for (const replica of [before, other]) {
          replica.append(records);
          replica.log.roll();
          await replica.pass(60_000);
        }
      expect(await keysOf(before)).toBe('abcd');
      const adopted = await before.restart('stop', () => {
        for (const path of disk.paths()) if (files.test(path)) disk.removeFileSync(path);
        if (fullFor) fillDisk(before, fullFor);
      });
      disk.fault = undefined;
      const own = await adopted.restart('stop', () =>
        disk.removeFileSync(adopted.filesLike(/000\.log$/)[0]!),
      );
      return [own, other];
    }

    async function expectDeleted(own: Replica): Promise<void> {
      const records = await readCommitted(own.log);
      expect(records.findLast(({ key }) => key === 'x')?.value ?? null).toBeNull();
      expect((await keysOf(own)).replaceAll('x', '')).toBe('abcd');
    }

    test.each([undefined, /removal-|manifest/])(
      'revives no key in a repair (no room for %s at first)',
      async fullFor => {
        const [own, other] = await adopt(fullFor);
        await own.repairFrom(other.source);
        await expectDeleted(own);
      },
    );

    test('waits for a source that fails between the value and its tombstone', async () => {
      const [own, other] = await adopt();
      const { name, read } = other.source;
      await own.repairFrom({
        name,
        read: offset => (offset < 2 ? read(offset) : Promise.reject(new Error('down'))),
      });
      expect(own.log.corruption.all).toHaveLength(1);
      own.sources = [other.source];
      await own.pass(60_000);
      await expectDeleted(own);
    });
  },
);

test.each([0, 1])(
  'a log from Apache Kafka that loses its segment %i is repaired from Apache Kafka',
  async slot => {
    const before = await filled();
    const { disk } = before.runtime;
    const source = uncheckedSource(before.bytes);
    const adopted = await before.restart('stop', () => {
      for (const path of disk.paths()) if (/manifest|cleaner-offset/.test(path)) disk.removeFileSync(path);
    });
    const own = await adopted.restart('stop', () => disk.removeFileSync(adopted.filesLike(/\.log$/)[slot]!));
    await own.repairFrom(source);
    expect(await keysOf(own)).toBe('abcde');
  },
);

test('a corrupt removal checkpoint counts as removals up to the end of the log', async () => {
  const before = await filled();
  await before.until(before.log.removals.store(3, 0));
  const own = await before.restart('kill', () =>
    before.runtime.disk.setContent(before.filesLike(/removal-/)[0]!, Buffer.from('?')),
  );
  expect((await own.source.read(0)).removals?.endOffset).toBe(10);
});

test.each([
  ['missing', false],
  ['corrupt', false],
  ['missing', true],
])('a log whose manifest was %s notices a later loss (disk full at first: %s)', async (state, isFull) => {
  const before = await filled();
  const { disk } = before.runtime;
  const [path] = before.filesLike(/manifest/);
  const adopted = await before.restart('stop', () =>
    state === 'missing' ? disk.removeFileSync(path!) : disk.setContent(path!, Buffer.from('?')),
  );
  if (isFull) fillDisk(adopted, /manifest/);
  adopted.opened.manager.startCleanup();
  await adopted.pass(100);
  disk.fault = undefined;
  if (isFull) await adopted.pass(301_000);
  const own = await adopted.restart('kill', () => disk.removeFileSync(adopted.filesLike(/002\.log/)[0]!));
  expect(rangesOf(own.log)).toEqual(['missing 1..4']);
});

test('a copy from before the first manifest is compacted from its start', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => {
    for (const path of before.filesLike(/manifest|00[2468]\./)) before.runtime.disk.removeFileSync(path);
  });
  expect(own.log.compaction.cleanerCheckpoint).toBe(0);
});

test.each(['stop', 'kill'] as const)('the cleaner checkpoint outlasts a %s', async stop => {
  const own = await (await (await filled()).restart(stop)).restart(stop);
  expect(own.log.compaction.cleanerCheckpoint).toBe(8);
});

test('the loss is not accepted while a source is away', async () => {
  const [own, other] = await Promise.all([without(/002\./), without(/002\./)]);
  await own.repairFrom(other.source, { name: 'broker 3', read: () => Promise.reject(new Error('away')) });
  expect(rangesOf(own.log)).toEqual(['missing 1..4']);
});

test.each([/008\./, /00[468]\./, /\.log/])(
  'an only replica without %s keeps its end, and takes what the backup has',
  async files => {
    const other = await filled();
    const backup = other.bytes.subarray(0, -keyedBatch([['', 'e']]).length);
    const first = await without(files, 'stop', { isOnlyReplica: () => true });
    await first.repairFrom(uncheckedSource(backup));
    await first.pass(3_000);
    const own = await first.restart('kill');
    expect([own.log.logEndOffset, rangesOf(own.log)]).toEqual([10, []]);
    own.append([keyedBatch([['f', '1']])]);
    expect(await keysOf(own)).toBe('abcdef');
  },
);

test('a kill at any step of a cleaning shows no loss', async () => {
  for (let steps = 0, left = -1; left < 0; steps += 5) {
    const { runtime, opened } = await filled(false);
    left = steps;
    runtime.disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
    opened.manager.startCleanup();
    for (let turn = 0; turn < 3; turn++) await runtime.pass(20_000);
    runtime.die();
    runtime.disk.crash('keep');
    const own = await Replica.open(COMPACT, new ManualRuntime({ disk: runtime.disk }));
    expect([rangesOf(own.log), await keysOf(own)], `after ${steps} steps`).toEqual([[], 'abcde']);
  }
});
