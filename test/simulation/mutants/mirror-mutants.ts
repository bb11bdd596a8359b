import { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { CopySeal } from '../../../src/broker/mirror/copy/copy-seal.ts';
import { FetchLoop } from '../../../src/broker/mirror/copy/fetch-loop.ts';
import { PartitionCopy } from '../../../src/broker/mirror/copy/partition-copy.ts';
import { Checkpoint } from '../../../src/broker/mirror/sync/checkpoint.ts';
import { CheckpointTaker } from '../../../src/broker/mirror/sync/checkpoint-taker.ts';
import { Partition } from '../../../src/broker/replication/partition/partition.ts';
import { FOREIGN_PRODUCER_ID_MIN } from '../../../src/common/record/foreign-producer.ts';
import { batchesOf, PRODUCER_ID_POSITION } from '../../../src/common/record/record-batch.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import { all, type Mutant } from '../../support/faults/mutant.ts';

/** Defects of the mirror. Only seeds with `--mirror` can find them. */
export const mirrorMutants: readonly Mutant[] = [
  {
    name: 'copy-without-mask',
    description: 'A copy keeps the producer ids of its source, which a running producer may have.',
    caughtBy: ['T10', 'liveness'],
    needs: 'mirror',
    apply: () =>
      all(
        patch(
          UnifiedLog,
          'appendAsFollower',
          original =>
            function (this: Inner, records: Buffer, ...rest: Inner[]) {
              for (const batch of batchesOf(records)) {
                if (batch.producerId < FOREIGN_PRODUCER_ID_MIN) continue;
                records.writeInt32BE(0, batch.position + PRODUCER_ID_POSITION);
                batch.updateCrc();
              }
              return original.call(this, records, ...rest);
            },
        ),
        // The comparison with the source would notice the other ids.
        patch(
          PartitionCopy,
          'onFinding',
          original =>
            function (this: Inner, link: Inner, log: Inner, finding: Inner) {
              original.call(this, link, log, finding === 'different' ? 'same' : finding);
            },
        ),
      ),
  },
  {
    name: 'survivor-taken-for-duplicate',
    description: 'A promoted topic acknowledges a batch with known sequences, although it has other records.',
    caughtBy: ['mirror-loss'],
    needs: 'mirror',
    apply: () =>
      patch(
        Partition,
        'appendAsLeader',
        original =>
          function (this: Inner, ...args: Inner[]) {
            this.context.mayShareProducerIds = () => false;
            return original.apply(this, args);
          },
      ),
  },
  {
    name: 'checkpoint-before-marks',
    description: 'A checkpoint commits its offsets without waiting for the copies to reach its marks.',
    caughtBy: ['mirror-loss', 'mirror-offsets', 'false-stop'],
    needs: 'mirror',
    apply: () => patch(Checkpoint, 'awaited', () => () => []),
  },
  {
    name: 'omitted-taken-for-unchanged',
    description:
      'A copy counts as complete at the time of each fetch, also if the answer omits its partition.',
    caughtBy: ['mirror-lag', 'mirror-loss'],
    needs: 'mirror',
    apply: () =>
      all(
        patch(FetchLoop, 'listEnds', () => async () => {}),
        patch(
          FetchLoop,
          'takeAnswers',
          original =>
            async function (this: Inner, answers: Inner, askedMs: number) {
              const taken = await original.call(this, answers, askedMs);
              for (const { copy, link } of this.members.values()) {
                link.end = { offset: copy.source.sourceEnd, timeMs: askedMs };
                copy.attempt(link, (log: Inner) => copy.noteEnd(copy.lag, link, log));
              }
              return taken;
            },
        ),
      ),
  },
  {
    name: 'checkpoint-dated-at-commit',
    description:
      'A checkpoint reports the time at which it ends, and not the time at which it read the source.',
    caughtBy: ['mirror-lag', 'mirror-loss', 'mirror-offsets'],
    needs: 'mirror',
    apply: () =>
      patch(
        CheckpointTaker,
        'commit',
        original =>
          function (this: Inner, checkpoint: Inner, progress: Inner) {
            checkpoint.timeMs = this.term.broker.runtime.clock.wallMs();
            return original.call(this, checkpoint, progress);
          },
      ),
  },
  {
    name: 'promoted-with-open-transactions',
    description: 'A forced promotion makes a topic writable without aborting its open transactions.',
    caughtBy: ['liveness'],
    needs: 'mirror',
    apply: () =>
      patch(
        CopySeal,
        'stateOf',
        original =>
          function (this: Inner, log: Inner) {
            const found = original.call(this, log);
            return found.state === 'halted' ? { state: 'sealed', reason: '' } : found;
          },
      ),
  },
];
