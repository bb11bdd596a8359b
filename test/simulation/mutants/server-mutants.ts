import { KafkaConfig } from '../../../src/common/config/kafka-config.ts';
import { FairSlots } from '../../../src/broker/log/disk/fair-slots.ts';
import { InFlightRequests } from '../../../src/broker/server/network/in-flight-requests.ts';
import { ConnectionLimits } from '../../../src/broker/server/network/connection-limits.ts';
import { RequestFence } from '../../../src/broker/server/handlers/request-fence.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of connections, of the lanes of disks, of the roles of nodes and of their limits. */
export const serverMutants: readonly Mutant[] = [
  {
    name: 'late-request-of-another-reign',
    description: "A node's request is served in another leader epoch than it was meant for.",
    caughtBy: ['T4', 'T5', 'T7'],
    apply: () => patch(RequestFence, 'isCurrent', () => () => true),
  },
  {
    name: 'late-request-of-an-old-connection',
    description: "A node's request is served after its repetition on a newer connection.",
    caughtBy: ['T4', 'T5', 'T7'],
    apply: () =>
      patch(RequestFence, 'senderOf', () => (stamp: Inner) => ({
        latestConnection: stamp.connection,
        servedConnection: stamp.connection,
        inProgress: 0,
      })),
  },
  {
    name: 'requests-overlap',
    description: 'A request starts before the earlier ones of its connection have their answers.',
    caughtBy: ['stale-read'],
    apply: () => patch(InFlightRequests, 'mayOverlap', () => () => true),
  },
  {
    name: 'writes-go-first',
    description: 'A free slot of a lane always goes to a waiting write.',
    caughtBy: ['starved-read'],
    apply: () =>
      patch(
        FairSlots,
        'startNext',
        original =>
          function (this: Inner) {
            for (const [kind, queue] of [...this.waiting]) {
              if (kind !== 'read' && kind !== 'other') continue;
              this.waiting.delete(kind);
              this.waiting.set(kind, queue);
            }
            original.call(this);
          },
      ),
  },
  {
    name: 'counts-of-the-controller',
    description:
      "A topic that is created on demand gets the controller's counts, whatever the broker's file says.",
    caughtBy: ['topic-defaults'],
    apply: () =>
      patch(
        KafkaConfig,
        'isSet',
        original =>
          function (this: Inner, name: string) {
            return (
              name !== 'num.partitions' && name !== 'default.replication.factor' && original.call(this, name)
            );
          },
      ),
  },
  {
    name: 'connections-take-all-descriptors',
    description: 'Connections are admitted without regard to the descriptors that the logs need.',
    caughtBy: ['descriptors'],
    apply: () =>
      patch(
        ConnectionLimits,
        'admit',
        () =>
          function (this: Inner, ...given: Inner[]) {
            this.add(...given);
            return 'admitted';
          },
      ),
  },
];
