import { BrokerWatch } from '../../../src/broker/healing/replacement/broker-watch.ts';
import { ReplacementChanges } from '../../../src/broker/healing/replacement/replacement-changes.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of automatic replacement. */
export const replacementMutants: readonly Mutant[] = [
  {
    name: 'replacement-drops-first',
    description: 'A move removes the old replica at its start, before the new one has the records.',
    caughtBy: ['replacement', 'R6', 'lost-write'],
    needs: 'replacement',
    apply: () =>
      patch(
        ReplacementChanges,
        'setReplicas',
        original =>
          function (this: Inner, move: Inner, replicas: number[]) {
            return original.call(
              this,
              move,
              replicas.filter(id => id !== move.from),
              [],
              [],
            );
          },
      ),
  },
  {
    name: 'replacement-with-several-away',
    description: 'Replicas are replaced although several brokers are away.',
    caughtBy: ['replacement'],
    needs: 'replacement',
    apply: () =>
      patch(
        BrokerWatch,
        'look',
        original =>
          function (this: Inner, ...args: Inner[]) {
            const { away, awayChangedMs } = this;
            original.apply(this, args);
            if (away.length === 1 && this.away.includes(away[0]))
              Object.assign(this, { away, awayChangedMs });
          },
      ),
  },
  {
    name: 'replacement-never-rests',
    description: 'A broker keeps its fill mark after it was filled.',
    caughtBy: ['M11'],
    needs: 'replacement',
    apply: () =>
      patch(
        ReplacementChanges,
        'setToBeFilled',
        original =>
          function (this: Inner, id: number, isWanted: boolean) {
            if (isWanted) original.call(this, id, isWanted);
          },
      ),
  },
];
