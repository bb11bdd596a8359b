import { OffsetMap } from '../../../src/broker/log/cleaner/offset-map.ts';
import { LogManager } from '../../../src/broker/log/directories/log-manager.ts';
import { LeaderEpochFileCache } from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { LocalLog } from '../../../src/broker/log/local-log.ts';
import { LogSegment } from '../../../src/broker/log/segment/log-segment.ts';
import { OffsetIndex } from '../../../src/broker/log/segment/offset-index.ts';
import { ProducerStateEntry } from '../../../src/broker/log/producers/producer-state-entry.ts';
import { ProducerStateManager } from '../../../src/broker/log/producers/producer-state-manager.ts';
import { SegmentCut } from '../../../src/broker/log/segment/segment-cut.ts';
import { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { MetadataLoader } from '../../../src/broker/metadata/loader/metadata-loader.ts';
import { RecordBatch } from '../../../src/common/record/record-batch.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';
import type { Mutant } from '../../support/faults/mutant.ts';

/** Defects of the log and of what is kept beside it. */
export const logMutants: readonly Mutant[] = [
  {
    name: 'duplicates-not-found',
    description: 'A batch that is sent again is not recognized.',
    caughtBy: ['T1', 'duplicate'],
    apply: () => {
      const find = patch(ProducerStateManager, 'findDuplicate', () => () => undefined);
      const validate = patch(ProducerStateManager, 'validate', () => () => {});
      return () => {
        validate();
        find();
      };
    },
  },
  {
    name: 'dedup-window-of-one',
    description: 'Only the last batch of a producer is remembered.',
    caughtBy: ['T1', 'duplicate', 'nonmonotonic-send'],
    apply: () =>
      patch(
        ProducerStateEntry,
        'addBatch',
        original =>
          function (this: Inner, producerEpoch: number, batch: Inner) {
            this.lastBatch = undefined;
            original.call(this, producerEpoch, batch);
          },
      ),
  },
  {
    name: 'sequences-not-checked',
    description: 'A batch that comes too early is appended.',
    caughtBy: ['T1', 'nonmonotonic-send'],
    apply: () => patch(ProducerStateManager, 'validate', () => () => {}),
  },
  {
    name: 'follower-without-producer-state',
    description: 'A follower does not keep the producers of what it replicates.',
    caughtBy: ['T1', 'duplicate'],
    apply: () =>
      patch(
        UnifiedLog,
        'appendAsFollower',
        original =>
          function (this: Inner, records: Inner) {
            const undo = patch(ProducerStateManager, 'update', () => () => undefined);
            try {
              return original.call(this, records);
            } finally {
              undo();
            }
          },
      ),
  },
  {
    name: 'producer-state-survives-truncation',
    description: 'What a truncation takes from the log stays in the state of the producers.',
    caughtBy: ['S7', 'T1'],
    apply: () => patch(LocalLog, 'rewindProducerState', () => () => {}),
  },
  {
    name: 'producer-state-lost-at-restart',
    description: 'A log is opened without the state of its producers.',
    caughtBy: ['T1', 'duplicate'],
    apply: () =>
      patch(
        ProducerStateManager,
        'latestSnapshotSteps',
        original =>
          function* (this: Inner, ...given: Inner[]) {
            yield* original.apply(this, given);
            this.producers.entries.clear();
          },
      ),
  },
  {
    name: 'log-never-diverges',
    description: 'A leader does not notice that the log of a follower has parted from its own.',
    caughtBy: ['R1', 'R11', 'inconsistent-offsets'],
    apply: () =>
      patch(
        UnifiedLog,
        'endOffsetForEpoch',
        () =>
          function (this: Inner, leaderEpoch: number) {
            return { leaderEpoch, offset: this.logEndOffset };
          },
      ),
  },
  {
    name: 'epochs-survive-truncation',
    description: 'The leader epochs of records that were cut off stay in the cache.',
    caughtBy: ['S11', 'R1', 'R11', 'R4', 'R8'],
    apply: () => patch(LeaderEpochFileCache, 'truncateFromEnd', () => () => {}),
  },
  {
    name: 'checksum-not-checked-by-follower',
    description: 'A follower takes batches from its leader without a look at their checksums.',
    caughtBy: ['S2', 'R1', 'R11', 'liveness'],
    apply: () =>
      patch(
        UnifiedLog,
        'appendAsFollower',
        original =>
          function (this: Inner, records: Inner) {
            const undo = patch(RecordBatch, 'isValid', () => () => true);
            try {
              return original.call(this, records);
            } finally {
              undo();
            }
          },
      ),
  },
  {
    name: 'corrupt-end-is-kept',
    description: 'Recovery does not truncate a torn write.',
    caughtBy: ['S2', 'S1', 'R1', 'protocol', 'exit', 'X10'],
    apply: () => patch(LogSegment, 'finishRecovery', () => () => {}),
  },
  {
    name: 'index-one-entry-late',
    description: 'A lookup gives the index entry behind the right one.',
    caughtBy: ['poll-skip', 'R1', 'R11', 'S1', 'lost-write'],
    apply: () =>
      patch(
        OffsetIndex,
        'countBelow',
        original =>
          function* (this: Inner, offset: Inner): Generator<Inner, number, number> {
            const count = yield* original.call(this, offset);
            return count > 0 && count < this.entries ? count + 1 : count;
          },
      ),
  },
  {
    name: 'compaction-drops-the-last',
    description: 'Compaction takes the last record of a key for one that another has followed.',
    caughtBy: ['S10'],
    apply: () =>
      patch(
        OffsetMap,
        'hasLater',
        () =>
          function (this: Inner, bytes: Uint8Array, start: number, length: number, offset: Inner) {
            const last = this.get(bytes, start, length);
            return last !== undefined && last >= offset;
          },
      ),
  },
  {
    name: 'cleanup-before-registration',
    description:
      'A broker loads its logs with its last snapshot, and starts retention and compaction at once.',
    caughtBy: ['S9', 'S10'],
    apply: () => {
      const read = patch(
        MetadataLoader,
        'whenRead',
        () =>
          function (this: Inner) {
            return this.whenCaughtUp();
          },
      );
      const startup = patch(
        LogManager,
        'startup',
        original =>
          async function (this: Inner) {
            await original.call(this);
            this.startCleanup();
          },
      );
      return () => {
        startup();
        read();
      };
    },
  },
  {
    name: 'topic-config-not-applied',
    description: 'An open log keeps its configuration when that of its topic changes.',
    caughtBy: ['S9', 'S10'],
    apply: () => patch(LogManager, 'updateTopicConfig', () => () => {}),
  },
  {
    name: 'sent-pages-rewritten',
    description: 'A segment is cut in place though a socket holds its pages.',
    caughtBy: ['rewritten-answer'],
    apply: () =>
      patch(
        SegmentCut,
        'run',
        original =>
          function (this: Inner) {
            this.segment.sentBytes = 0;
            return original.call(this);
          },
      ),
  },
];
