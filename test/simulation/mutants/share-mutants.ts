import { InFlightRecords } from '../../../src/broker/share-delivery/in-flight-records.ts';
import { KeyChains } from '../../../src/broker/share-delivery/key-chains.ts';
import { RecordState } from '../../../src/broker/share-delivery/record-state.ts';
import { ShareStateWriter } from '../../../src/broker/share-delivery/share-state-writer.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of share groups. */
export const shareMutants: readonly Mutant[] = [
  {
    name: 'share-keys-without-order',
    description: 'The records of a key are handed out without regard to each other.',
    caughtBy: ['key-order'],
    apply: () => patch(KeyChains, 'append', () => () => {}),
  },
  {
    name: 'share-acknowledgements-not-stored',
    description: 'Acknowledgements are answered without being stored.',
    caughtBy: ['G8'],
    apply: () =>
      patch(ShareStateWriter, 'write', () => (_batches: Inner, onStored: (error: undefined) => void) => {
        onStored(undefined);
      }),
  },
  {
    name: 'share-locks-ignored',
    description: 'Records that a member has are handed out to others.',
    caughtBy: ['G8'],
    apply: () =>
      patch(
        InFlightRecords,
        'isAcquirable',
        original =>
          function (this: Inner, run: Inner) {
            const isHeld = run.state === RecordState.ACQUIRED && run.transition === undefined;
            return original.call(this, isHeld ? { ...run, state: RecordState.AVAILABLE } : run);
          },
      ),
  },
  {
    name: 'share-releases-lost',
    description: 'Records that a member gives back count as accepted.',
    caughtBy: ['G8'],
    apply: () => patch(InFlightRecords, 'stateAfter', () => () => [RecordState.ACKNOWLEDGED, undefined]),
  },
];
