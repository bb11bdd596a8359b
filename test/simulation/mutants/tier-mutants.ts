import { ReplicaRemoteLog } from '../../../src/broker/tiered/read/replica-remote-log.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of tiered storage. Only seeds with `--tiered` can find them. */
export const tierMutants: readonly Mutant[] = [
  {
    name: 'uncopied-segments-deleted',
    description: 'Local retention does not ask whether a segment is in the tier.',
    caughtBy: ['S13'],
    needs: 'tiered',
    apply: () => patch(ReplicaRemoteLog, 'isCopied', () => () => true),
  },
  {
    name: 'remote-aborts-forgotten',
    description: 'A read from the tier names no aborted transactions.',
    caughtBy: ['T5'],
    needs: 'tiered',
    apply: () =>
      patch(
        ReplicaRemoteLog,
        'read',
        original =>
          async function (this: Inner, request: Inner) {
            const data = await original.call(this, request);
            return data && { ...data, abortedTransactions: data.abortedTransactions && [] };
          },
      ),
  },
];
