import { HandoverControlManager } from '../../../src/broker/healing/handover/handover-control-manager.ts';
import { PartitionChangeBuilder } from '../../../src/broker/controller/partitions/partition-change-builder.ts';
import { FollowerReplication } from '../../../src/broker/raft/core/follower-replication.ts';
import { Symptom } from '../../../src/broker/healing/health/symptom.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import { type Mutant, patchGetter } from '../../support/faults/mutant.ts';

/** Defects of handovers, and of a voter with a full disk. */
export const handoverMutants: readonly Mutant[] = [
  {
    name: 'handover-outside-isr',
    description: 'A sick leader hands over to a healthy replica that is not in sync.',
    caughtBy: ['R4', 'R6', 'lost-write'],
    apply() {
      const undo = [
        patch(HandoverControlManager, 'successorsOf', () => (_image: Inner, { replicas, isr }: Inner) => [
          ...replicas.filter((id: number) => !isr.includes(id)),
          ...isr,
        ]),
        patch(
          PartitionChangeBuilder,
          'withSuccessors',
          original =>
            function (this: Inner, ids: readonly number[]) {
              this.targetIsr = [...new Set([...this.targetIsr, ids[0]])];
              return original.call(this, ids);
            },
        ),
      ];
      return () => {
        for (const each of undo) each();
      };
    },
  },
  {
    name: 'no-time-of-health',
    description: 'A broker counts as healthy as soon as its trouble has ended.',
    caughtBy: ['handover.slow.test.ts'],
    apply: () =>
      patch(
        Symptom,
        'condition',
        original =>
          function (this: Inner, nowMs: number) {
            return original.call(this, nowMs, 0);
          },
      ),
  },
  {
    name: 'full-voter-acknowledges',
    description:
      'A voter with a full disk fetches under its id, so the leader counts records that are only in memory.',
    caughtBy: ['M4', 'M5', 'handover.slow.test.ts'],
    apply: () =>
      patchGetter(
        FollowerReplication,
        'fetcher',
        () =>
          function (this: Inner) {
            return this.replica.self;
          },
      ),
  },
];
