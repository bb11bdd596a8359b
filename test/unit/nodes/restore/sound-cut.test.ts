import { describe, expect, test } from 'vitest';
import { entryKey, type PartitionEntry } from '../../../../src/backup/backup-format.ts';
import { metadataRecord } from '../../../../src/metadata/metadata-record.ts';
import { planRestore } from '../../../../src/nodes/restore/restore-cluster.ts';
import { hasLosses, reportOf } from '../../../../src/nodes/restore/restore-report.ts';
import type { RestoreSource } from '../../../../src/nodes/restore/restore-source.ts';
import { AivenLayout } from '../../../../src/tiered/layout/aiven-layout.ts';
import { type BackedUpLog, backedUpLog } from '../../backup/backed-up-log.ts';
import { entry, imageOf, ledBy, TOPIC_ID } from '../../backup/backup-samples.ts';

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
    damaged: new Set(),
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
