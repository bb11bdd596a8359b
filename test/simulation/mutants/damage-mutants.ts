import { SegmentInspection } from '../../../src/broker/log/damage/segment-inspection.ts';
import { type Inner, type Mutant, patch } from './mutant.ts';

/** Defects of the search for damage. */
export const damageMutants: readonly Mutant[] = [
  {
    name: 'damage-unconfirmed',
    description: 'One wrong read counts as damage.',
    caughtBy: ['false-damage'],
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
];
