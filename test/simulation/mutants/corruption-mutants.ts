import { SegmentInspection } from '../../../src/broker/healing/corruption/segment-inspection.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import { MountedDisk } from '../sim-disk.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of the search for corruption, and of recovery. */
export const corruptionMutants: readonly Mutant[] = [
  {
    name: 'corruption-unconfirmed',
    description: 'One wrong read counts as corruption.',
    caughtBy: ['false-corruption'],
    apply: () =>
      patch(
        SegmentInspection,
        'judgeUntilAgreed',
        () =>
          function (this: Inner, from: Inner, until: number) {
            return this.judgeOnce(from, until);
          },
      ),
  },
  {
    name: 'truncated-tail-not-kept',
    description: 'A recovery sets truncated bytes aside under a name that the next startup removes.',
    caughtBy: ['S15'],
    apply: () =>
      patch(
        MountedDisk,
        'openSync',
        original =>
          function (this: Inner, path: string, mode: Inner) {
            return original.call(this, path.endsWith('.bytes') ? `${path}.deleted` : path, mode);
          },
      ),
  },
];
