import { CheckedCopy } from '../../../src/broker/log/repair/checked-copy.ts';
import { PatchFinder } from '../../../src/broker/log/repair/patch-finder.ts';
import { SegmentRepair } from '../../../src/broker/log/repair/segment-repair.ts';
import { type Inner, type Mutant, patch } from './mutant.ts';

/** Defects of the repair of damaged records. Seeds with scattered rot find them. */
export const repairMutants: readonly Mutant[] = [
  {
    name: 'takes-unverified-copy',
    description: 'A repair checks neither the checksums nor the leader epochs of its copy.',
    caughtBy: ['bad-repair'],
    apply: () => patch(CheckedCopy, 'check', () => () => {}),
  },
  {
    name: 'repair-cuts-damage',
    description: 'A repair removes the damaged batches, and puts nothing in their place.',
    caughtBy: ['S1', 'R4', 'R11'],
    apply: () =>
      patch(
        PatchFinder,
        'find',
        () =>
          async function (this: Inner) {
            return this.patchOf([]);
          },
      ),
  },
  {
    name: 'repair-not-synced',
    description: 'The repaired file is renamed over the segment without an fsync of its last bytes.',
    caughtBy: ['S1', 'S2', 'S4'],
    apply: () =>
      patch(
        SegmentRepair,
        'copyBytes',
        original =>
          function (this: Inner, copy: Inner, ...rest: Inner[]) {
            copy.sync = async () => {};
            return original.call(this, copy, ...rest);
          },
      ),
  },
];
