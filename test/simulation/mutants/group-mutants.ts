import { add64 } from '../../../src/common/base/int64.ts';
import { ClassicGroup } from '../../../src/broker/coordinator/group/classic/classic-group.ts';
import { ConsumerGroup } from '../../../src/broker/coordinator/group/consumer/consumer-group.ts';
import { OffsetManager } from '../../../src/broker/coordinator/group/offsets/offset-manager.ts';
import { CoordinatorRuntime } from '../../../src/broker/coordinator/runtime/coordinator-runtime.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Changes the records that a commit writes. */
const patchCommit = (change: (records: Inner[]) => Inner[]) =>
  patch(
    OffsetManager,
    'commit',
    original =>
      function (this: Inner, ...args: Inner[]) {
        const result = original.apply(this, args);
        return { ...result, records: change(result.records) };
      },
  );

/** Defects of consumer groups. */
export const groupMutants: readonly Mutant[] = [
  {
    name: 'group-moves-unrevoked',
    description: 'A partition goes to its next owner before the present one has given it up.',
    caughtBy: ['G2'],
    apply: () => patch(ConsumerGroup, 'ownerOf', () => () => undefined),
  },
  {
    name: 'group-takes-stale-commits',
    description: 'Commits of members that have expired are taken.',
    caughtBy: ['G2'],
    apply: () => patch(OffsetManager, 'validateMemberCommit', () => () => {}),
  },
  {
    name: 'classic-takes-stale-commits',
    description: 'A classic group takes commits of earlier generations.',
    caughtBy: ['G2'],
    apply: () => patch(ClassicGroup, 'validateOffsetCommit', () => () => {}),
  },
  {
    name: 'group-commits-not-stored',
    description: 'Commits are acknowledged without being stored.',
    caughtBy: ['G4'],
    apply: () => patchCommit(() => []),
  },
  {
    name: 'group-commits-skip',
    description: 'The offset after the committed one is stored, so that the next owner skips a record.',
    caughtBy: ['G4', 'liveness'],
    apply: () =>
      patchCommit(records =>
        records.map(record => ({
          ...record,
          value: { ...record.value, offset: add64(record.value.offset, 1) },
        })),
      ),
  },
  {
    name: 'replaced-coordinator-answers',
    description: 'A coordinator answers OffsetFetch without making sure that it still leads.',
    caughtBy: ['stale-read'],
    apply: () => patch(CoordinatorRuntime, 'confirm', () => () => undefined),
  },
];
