import { CheckedSource } from '../../../src/broker/healing/repair/checked-source.ts';
import { SegmentRepair } from '../../../src/broker/healing/repair/segment-repair.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of the repair of corrupt records. Seeds with scattered rot find them. */
export const repairMutants: readonly Mutant[] = [
  {
    name: 'takes-unverified-copy',
    description: 'A repair does not check the checksums of its copy.',
    caughtBy: ['bad-repair'],
    apply: () => patch(CheckedSource, 'isSound', () => () => true),
  },
  {
    name: 'repair-cuts-corruption',
    description: 'A repair removes the corrupt batches, and puts nothing in their place.',
    caughtBy: ['S1', 'R4', 'R11'],
    apply: () =>
      patch(
        SegmentRepair,
        'apply',
        original =>
          function (this: Inner, file: Inner) {
            let shift = 0;
            for (const each of this.patches) {
              each.borders = [each.corruption.position + shift];
              shift -= each.endPosition - each.corruption.position;
            }
            return original.call(this, file, shift);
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
