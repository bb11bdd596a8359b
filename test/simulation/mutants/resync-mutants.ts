import { RemovalHistory } from '../../../src/broker/log/state/removal-history.ts';
import { ReplicaResyncs } from '../../../src/broker/replication/follower/replica-resyncs.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects in the handling of removed tombstones and markers. Seeds with the theme `longAbsence` find them. */
export const resyncMutants: readonly Mutant[] = [
  {
    name: 'removals-ignored',
    description: 'A follower goes on with its log, whatever the leader has removed.',
    caughtBy: ['R14', 'S10'],
    apply: () => patch(ReplicaResyncs, 'admit', () => () => undefined),
  },
  {
    name: 'copy-unchecked',
    description: 'A new copy goes on after the leader has removed more.',
    caughtBy: ['R14', 'S10'],
    apply: () =>
      patch(
        ReplicaResyncs,
        'onMissed',
        original =>
          function (this: Inner, state: Inner, ...rest: Inner[]) {
            return state.isReplacement ? undefined : original.call(this, state, ...rest);
          },
      ),
  },
  {
    name: 'removals-forgotten',
    description: 'A start does not read which tombstones and markers were removed.',
    caughtBy: ['R14', 'S10'],
    apply: () => patch(RemovalHistory, 'load', () => () => {}),
  },
  {
    name: 'resync-empties-log',
    description: 'A follower that may have missed a removal empties its log before it has a new copy.',
    caughtBy: ['R8'],
    apply: () =>
      patch(ReplicaResyncs, 'onMissed', () => ({ log }: Inner) => {
        log.truncateFullyAndStartAt(0);
        return Promise.resolve();
      }),
  },
];
