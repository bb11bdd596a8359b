import { BackupRounds } from '../../../src/broker/backup/rounds/backup-rounds.ts';
import { CleanerHolds } from '../../../src/broker/backup/upload/cleaner-holds.ts';
import { CompactionCheck } from '../../../src/programs/restore/cut/compaction-check.ts';
import { OwnSegments } from '../../../src/programs/restore/source/own-segments.ts';
import { Lineage } from '../../../src/broker/tiered/lineage.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import { all, type Mutant } from '../../support/faults/mutant.ts';

/** Defects of the backup and the restore. Only seeds with `--backup` can find them. */
export const backupMutants: readonly Mutant[] = [
  {
    name: 'compacted-by-undone-commits',
    description: 'The cleaner removes values for the sake of commits that a restore then aborts.',
    caughtBy: ['restore-loss'],
    needs: 'backup',
    apply: () =>
      all(
        patch(CleanerHolds, 'settledOffset', () => (log: Inner) => log.lastStableOffset),
        patch(CompactionCheck, 'check', () => async () => undefined),
      ),
  },
  {
    name: 'compacted-during-upload',
    description: 'The cleaner removes values that a running round has still to read.',
    caughtBy: ['restore-loss'],
    needs: 'backup',
    apply: () =>
      all(
        patch(
          CleanerHolds,
          'limitOf',
          () =>
            function (this: Inner, log: Inner) {
              return this.settledOffset(log);
            },
        ),
        patch(CleanerHolds, 'onCleaning', () => () => {}),
      ),
  },
  {
    name: 'round-dated-after-upload',
    description: 'A round reads its high watermarks before an upload, and its time after that upload.',
    caughtBy: ['restore-loss'],
    needs: 'backup',
    apply: () =>
      patch(
        BackupRounds,
        'write',
        original =>
          async function (this: Inner, round: number, capture: Inner, unsurveyed: string) {
            const { uploads, context, leaderships } = this;
            await uploads.put(context.folder.objectKey(uploads.nextName(round)), Buffer.alloc(4_000));
            return original.call(this, round, { ...capture, confirmedMs: leaderships.confirm() }, unsurveyed);
          },
      ),
  },
  {
    name: 'foreign-segments-restored',
    description:
      'A restore takes any remote segment that fits the leader epochs, also one of another cluster.',
    caughtBy: ['restore-surplus'],
    needs: 'backup',
    apply: () =>
      all(
        patch(OwnSegments, 'byEpoch', () => (segments: Inner) => [...segments]),
        patch(
          OwnSegments,
          'ofEntry',
          () =>
            async function (this: Inner, segments: Inner) {
              const { entry } = this;
              return entry
                ? new Lineage(segments, { epochs: entry.epochs, logEndOffset: entry.endOffset }).segments
                : [];
            },
        ),
      ),
  },
];
