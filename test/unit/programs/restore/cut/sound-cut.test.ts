import { describe, expect, test, vi } from 'vitest';
import { entryKey, type PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { planRestore } from '../../../../../src/programs/restore/restore-cluster.ts';
import {
  hasLosses,
  type RestoreReport,
  reportOf,
} from '../../../../../src/programs/restore/restore-report.ts';
import type { RestoreSource } from '../../../../../src/programs/restore/source/restore-source.ts';
import { AivenLayout } from '../../../../../src/broker/tiered/layout/aiven-layout.ts';
import { type BackedUpLog, backedUpLog } from '../../../broker/backup/backed-up-log.ts';
import { entry, imageOf, ledBy, TOPIC_ID } from '../../../broker/backup/backup-samples.ts';

const OTHER_ID = 'b3RoZXItb3RoZXItb3RoZQ';

interface Restore {
  /** The time of the backup of another partition. */
  readonly oldestMs?: number;
  readonly topic?: string;
  /** Changes the newest entry. */
  readonly change?: Partial<PartitionEntry>;
}

/** The report of a restore of the log, and the pieces that it takes. */
async function restore({ store, folder }: BackedUpLog, { oldestMs, topic = 'orders', change }: Restore = {}) {
  const survey = await folder.survey();
  const own = { ...[...survey.entries.values()][0]!, ...change };
  const other = entry([], { topicId: OTHER_ID, capturedMs: oldestMs ?? own.capturedMs });
  const image = imageOf([
    metadataRecord('TopicRecord', { name: topic, topicId: TOPIC_ID }),
    ledBy(1),
    metadataRecord('TopicRecord', { name: 'other', topicId: OTHER_ID }),
    ledBy(2, OTHER_ID),
  ]);
  const source: RestoreSource = {
    segments: new AivenLayout(store, '', 1024),
    folder,
    backups: [],
    survey: { ...survey, entries: new Map([own, other].map(each => [entryKey(each), each])) },
    image,
    newestMs: own.capturedMs,
    isEarlier: false,
    corrupt: new Set(),
    lost: [],
    deleted: new Set(),
    emptyUntil: new Map(),
  };
  const state = await planRestore(source, { skipsDamaged: false, onProgress: () => {} });
  const report = reportOf({ ...state, source, clusterId: 'new', samples: new Map(), sizeInBytes: 0 });
  const { pieces } = state.plans.find(({ partition }) => partition.topic === topic)!;
  return { report, pieces };
}

const OLD = 'old'.padEnd(1500, '.');

/** The value of `a` is replaced 15 s after `oldestMs`. The log is cleaned, and copied anew. */
async function replacedLate(isTransactional: boolean) {
  const site = await backedUpLog();
  const write = (value: string): void => {
    site[isTransactional ? 'writeInTransaction' : 'write'](['a', value]);
    if (isTransactional) site.endTransaction();
  };
  write(OLD);
  site.start();
  await site.pass(20);
  const oldestMs = site.runtime.clock.wallMs();
  await site.pass(15);
  write('new');
  await site.pass(90);
  expect((await site.entry()).pieces).toHaveLength(1);
  return { site, oldestMs };
}

function forgetEarlierRounds({ store }: BackedUpLog): void {
  const roundOf = (key: string): number => Number(key.split('-').at(-2));
  const manifests = store.keys().filter(key => key.includes('/manifests/'));
  for (const key of manifests.sort((a, b) => roundOf(b) - roundOf(a)).slice(1)) store.objects.delete(key);
}

describe.each([
  { undone: 'a transaction that the cut aborts', isTransactional: true, topic: 'orders', lastOffset: 1 },
  {
    undone: 'a commit of offsets that is taken back',
    isTransactional: false,
    topic: '__consumer_offsets',
    lastOffset: 0,
  },
])('a log that was compacted by $undone', ({ isTransactional, topic, lastOffset }) => {
  test.each([{}, { cleanedTo: -1 }])('is restored from an earlier round; its entry has %o', async change => {
    const { site, oldestMs } = await replacedLate(isTransactional);
    const { report, pieces } = await restore(site, { oldestMs, topic, change });
    expect(hasLosses(report)).toBe(false);
    expect(site.valuesIn(pieces)).toContain(OLD.slice(0, 10));
  });

  test.each([{}, { cleanedTo: -1 }])('is a loss without such a round; its entry has %o', async change => {
    const { site, oldestMs } = await replacedLate(isTransactional);
    forgetEarlierRounds(site);
    const { report } = await restore(site, { oldestMs, topic, change });
    const partition = `${topic}-0`;
    expect(report.overCompacted).toEqual([partition]);
    expect(report.lost).toEqual([{ partition, firstOffset: 0, lastOffset, reason: 'compacted' }]);
    expect(hasLosses(report)).toBe(true);
  });

  test('is restored as it is if the restore does not go back so far', async () => {
    const { site } = await replacedLate(isTransactional);
    const { report, pieces } = await restore(site, { topic });
    expect([hasLosses(report), site.valuesIn(pieces)]).toEqual([false, ['new']]);
  });
});

test('a log that was compacted by records beyond its entry is a loss', async () => {
  const { site } = await replacedLate(false);
  forgetEarlierRounds(site);
  expect((await restore(site)).report.overCompacted).toEqual([]);
  expect((await restore(site, { change: { cleanedTo: 3 } })).report.overCompacted).toEqual(['orders-0']);
});

test('a log that was compacted by a transaction that is open at its end is a loss', async () => {
  const site = await backedUpLog();
  site.writeInTransaction(['a', 'old']);
  site.endTransaction();
  await site.pass(20);
  site.writeInTransaction(['a', 'new']);
  site.start();
  await site.pass(1);
  expect((await restore(site, { change: { cleanedTo: 2 } })).report.overCompacted).toEqual([]);
  expect((await restore(site, { change: { cleanedTo: 3 } })).report.overCompacted).toEqual(['orders-0']);
});

describe('records that DeleteRecords has removed', () => {
  /** `a` is backed up and `b` is not when both are deleted, 10 s after `oldestMs`. */
  async function deleted(beforeRound: (site: BackedUpLog) => void = () => {}) {
    const site = await backedUpLog({ cleanupPolicy: new Set(['delete']) });
    site.write(['a', 'a']);
    site.start();
    await site.pass(5);
    site.write(['b', 'b']);
    const oldestMs = site.runtime.clock.wallMs();
    await site.pass(10);
    site.write(['c', 'c'], ['d', 'd']);
    site.log.maybeIncrementLogStartOffset(3, 'a test');
    beforeRound(site);
    site.log.deleteOldSegments();
    await site.pass(20);
    return { site, oldestMs };
  }
  const startOf = ({ logs }: RestoreReport) =>
    logs.find(({ partition }) => partition === 'orders-0')!.startOffset;

  test('come back if the restored time is before that', async () => {
    const { site, oldestMs } = await deleted();
    site.log.deleteOldSegments();
    expect(site.log.segments.first!.baseOffset).toBe(2);
    await site.pass(60);
    const { report, pieces } = await restore(site, { oldestMs });
    expect([startOf(report), site.valuesIn(pieces), hasLosses(report)]).toEqual([
      0,
      ['a', 'b', 'c', 'd'],
      false,
    ]);
  });

  test('come back with a new leader too', async () => {
    const { site, oldestMs } = await deleted(({ hosted }) => hosted.leaderEpoch++);
    expect(site.valuesIn((await restore(site, { oldestMs })).pieces)).toEqual(['a', 'b', 'c', 'd']);
  });

  test('stay deleted if the restored time is after that, and leave the backup after 150 s', async () => {
    const { site, oldestMs } = await deleted();
    expect(startOf((await restore(site, { oldestMs: oldestMs + 13_000 })).report)).toBe(3);
    await site.pass(150);
    expect(await site.entry()).toMatchObject({ earlierStarts: [], pieces: [{ endOffset: 4 }] });
  });

  test('are a loss if a full disk has not kept them for the backup', async () => {
    const { site, oldestMs } = await deleted(({ log }) =>
      vi.spyOn(log, 'isShortOfSpace', 'get').mockReturnValue(true),
    );
    const { report } = await restore(site, { oldestMs });
    expect(report.lost).toEqual([
      { partition: 'orders-0', firstOffset: 0, lastOffset: 1, reason: 'deleted' },
    ]);
    expect(hasLosses(report)).toBe(true);
  });

  test.each([
    { causes: ['request'], isNamed: true },
    { causes: ['other'], isNamed: true },
    { causes: ['tier-retention'], isNamed: false },
    { causes: ['request', 'tier-retention'], isNamed: true },
  ] as const)(
    'are named if the log is tiered, unless they are known to have expired: $causes',
    async ({ causes, isNamed }) => {
      const lost = isNamed
        ? [{ partition: 'orders-0', firstOffset: 0, lastOffset: causes.length - 1, reason: 'deleted' }]
        : [];
      const site = await backedUpLog({ cleanupPolicy: new Set(['delete']) });
      for (const cause of causes) site.write(['a', cause]);
      site.start();
      await site.pass(5);
      vi.spyOn(site.log, 'isTiered', 'get').mockReturnValue(true);
      const oldestMs = site.runtime.clock.wallMs();
      await site.pass(10);
      site.write(['b', 'b']);
      for (const [at, cause] of causes.entries())
        site.log.maybeIncrementLogStartOffset(at + 1, 'a test', cause);
      await site.pass(20);
      const { report } = await restore(site, { oldestMs });
      expect([startOf(report), report.lost]).toEqual([causes.length, lost]);
      const withRemotePart = await restore(site, {
        oldestMs,
        change: { baseOffset: causes.length + 1, pieces: [] },
      });
      expect(withRemotePart.report.lost.filter(each => each.reason === 'deleted')).toHaveLength(lost.length);
      expect((await restore(site, { oldestMs: oldestMs + 13_000 })).report.lost).toEqual([]);
    },
  );

  test('during a round are in its entry: the reason for their deletion may lie beyond its end', async () => {
    const site = await backedUpLog({ cleanupPolicy: new Set(['delete']) });
    site.write(['state', 'old']);
    const { log } = site;
    // The round has read the high watermark when it asks this.
    vi.spyOn(log, 'isTiered', 'get').mockImplementationOnce(() => {
      site.write(['state', 'new']);
      log.maybeIncrementLogStartOffset(1, 'a test');
      log.deleteOldSegments();
      return false;
    });
    site.start();
    await site.pass(1);
    expect(await site.entry()).toMatchObject({ logStartOffset: 0, endOffset: 1 });
    expect(await site.backedUp()).toEqual({ state: 'old' });
  });
});
