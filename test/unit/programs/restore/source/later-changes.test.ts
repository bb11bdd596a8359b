import { expect, test } from 'vitest';
import { BackupFolder, backupName } from '../../../../../src/broker/backup/format/backup-folder.ts';
import { entryKey, type PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import {
  deletedSegments,
  withLaterCopies,
} from '../../../../../src/programs/restore/source/later-changes.ts';
import { writeNote } from '../../../../../src/broker/tiered/layout/deletion-notes.ts';
import { entry, NOW_MS, piece, TOPIC_ID } from '../../../broker/backup/backup-samples.ts';
import { PARTITION, SampleTier } from '../tiered-samples.ts';

function surveyOf(only: PartitionEntry) {
  return { objects: [], manifests: [], corrupt: [], entries: new Map([[entryKey(only), only]]) };
}

test('an earlier state takes the new copy of a lost segment, and none of the later records', async () => {
  const tier = new SampleTier();
  const [lost, again, later] = [await tier.add(0, 20), await tier.add(0, 20), await tier.add(20, 50)];
  await tier.layout.remove(lost);
  const survey = withLaterCopies(
    surveyOf(entry([piece(20, 35)], { segmentIds: [lost.id] })),
    surveyOf(entry([piece(50, 60)], { segmentIds: [again.id, later.id] })),
  );
  const { plan, range } = await tier.plan(undefined, { survey, isEarlier: true });
  expect([range, plan.segments.map(({ id }) => id)]).toEqual([[0, 20, 35], [again.id]]);
});

test('a partition without an entry gets no segment back that its cluster had deleted by then', async () => {
  const tier = new SampleTier();
  const folder = new BackupFolder(tier.store, '', backupName('own', TOPIC_ID));
  const deleters = [
    { backup: folder.name, afterPoint: 1 },
    { backup: folder.name, afterPoint: 2 },
    { backup: backupName('other', TOPIC_ID), afterPoint: 1 },
  ];
  for (const [index, deleter] of deleters.entries()) {
    const segment = await tier.add(10 * index, 10 * index + 10);
    await writeNote(tier.store, '', deleter, { partition: PARTITION, segment });
  }
  for (const sequence of [1, 2])
    await tier.store.put(`${folder.name}/points/${sequence}-0-${NOW_MS + sequence}-1`, Buffer.alloc(0));
  const startAt = async (untilMs?: number) =>
    (await tier.plan(undefined, { deleted: await deletedSegments(folder, '', untilMs) })).range[0];
  expect([await startAt(NOW_MS + 1), await startAt(NOW_MS + 2), await startAt()]).toEqual([0, 10, 20]);
});
