import { AppendSyncs } from '../../../src/broker/log/append/append-syncs.ts';
import { DirectoryJournal } from '../../../src/broker/log/journal/directory-journal.ts';
import { JournalParts } from '../../../src/broker/log/journal/journal-parts.ts';
import { JournalReplay } from '../../../src/broker/log/journal/journal-replay.ts';
import { LocalLog } from '../../../src/broker/log/local-log.ts';
import { ReplicaFetcher } from '../../../src/broker/replication/follower/replica-fetcher.ts';
import { Partition } from '../../../src/broker/replication/partition/partition.ts';
import { type Inner, patch } from './patch.ts';
import type { Mutant } from './mutant.ts';

const LOSS = ['R3', 'R4', 'S4', 'S6', 'lost-write', 'false-corruption'];
const REVIVAL = ['R1', 'S2', 'S4', 'S10', 'S15', 'S16', 'false-corruption'];

/** Runs `work` with a defect that ends when `work` returns. */
function during<Value>(undo: () => void, work: () => Value): Value {
  try {
    return work();
  } finally {
    undo();
  }
}

/** Each leaves out one wait or one fence of the journal. The enumeration of its crash points catches them too. */
export const journalMutants: readonly Mutant[] = [
  {
    name: 'frame-not-awaited',
    description: 'An append counts as durable when it is given to the journal.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        DirectoryJournal,
        'add',
        original =>
          function (this: Inner, ...given: Inner[]) {
            const onDone = given.pop();
            const isAdded = original.call(this, ...given, () => {});
            if (isAdded) void Promise.resolve().then(() => onDone(true));
            return isAdded;
          },
      ),
  },
  {
    name: 'fsync-left-out',
    description: 'A large append counts as durable without an fsync of its segment.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        AppendSyncs,
        'runRound',
        original =>
          function (this: Inner) {
            const names = () => this.log.syncNames();
            return during(
              patch(AppendSyncs, 'syncFiles', () => names),
              () => original.call(this),
            );
          },
      ),
  },
  {
    name: 'names-not-synced',
    description: 'The first append to a segment does not wait for the names of the segment and of its token.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        AppendSyncs,
        'syncFiles',
        original =>
          function (this: Inner) {
            return during(
              patch(LocalLog, 'syncNames', () => () => undefined),
              () => original.call(this),
            );
          },
      ),
  },
  {
    name: 'mark-left-out',
    description: 'A large append counts as durable before the journal knows of it.',
    caughtBy: LOSS,
    apply: () => patch(DirectoryJournal, 'mark', () => () => Promise.resolve(true)),
  },
  {
    name: 'parts-reused-early',
    description: 'A checkpoint frees parts of the journal without an fsync of the logs.',
    caughtBy: LOSS,
    apply: () => patch(DirectoryJournal, 'syncLogs', () => () => Promise.resolve()),
  },
  {
    name: 'needed-parts-freed',
    description: 'A checkpoint also frees the parts that were written while it ran.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        JournalParts,
        'release',
        original =>
          function (this: Inner) {
            original.call(this, this.newestSequence);
          },
      ),
  },
  {
    name: 'replay-left-out',
    description: 'A start does not copy the batches of the journal into their segments.',
    caughtBy: LOSS,
    apply: () => patch(JournalReplay, 'restore', () => () => Promise.resolve()),
  },
  {
    name: 'replay-not-synced',
    description: 'A start removes the journal without an fsync of the replayed segments.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        JournalReplay,
        'restore',
        original =>
          function (this: Inner, ...given: Inner[]) {
            const open = async (...opened: Inner[]) =>
              Object.assign(await this.disk.open(...opened), { sync: () => Promise.resolve() });
            return original.apply({ disk: { open } }, given);
          },
      ),
  },
  {
    name: 'truncation-not-fenced',
    description: 'A truncation keeps the token of the log, so a replay brings the old batches back.',
    caughtBy: REVIVAL,
    apply: () =>
      patch(
        AppendSyncs,
        'onRewound',
        original =>
          function (this: Inner) {
            const fenced = original.call(this);
            this.tokenCuts = this.cuts;
            this.journaledSegment = undefined;
            return fenced;
          },
      ),
  },
  {
    name: 'truncation-before-fence',
    description: 'A truncation cuts and writes its segment while the folder still has the old token.',
    caughtBy: REVIVAL,
    apply: () =>
      patch(
        AppendSyncs,
        'onRewound',
        original =>
          function (this: Inner) {
            original.call(this);
          },
      ),
  },
  {
    name: 'closed-segment-not-fenced',
    description: 'The journal can write into a segment that compaction has replaced.',
    caughtBy: REVIVAL,
    apply: () =>
      patch(
        AppendSyncs,
        'addToJournal',
        original =>
          function (this: Inner, run: Inner) {
            const isAdded = original.call(this, run);
            this.journaledSegment = undefined;
            return isAdded;
          },
      ),
  },
  {
    name: 'leader-commits-unsynced',
    description: "The high watermark does not wait for the leader's own sync.",
    caughtBy: LOSS,
    apply: () =>
      patch(
        Partition,
        'maybeIncrementHighWatermark',
        original =>
          function (this: Inner) {
            const log = this.log?.local ?? {};
            const { durableEndOffset } = log;
            log.durableEndOffset = log.logEndOffset;
            original.call(this);
            log.durableEndOffset = durableEndOffset;
          },
      ),
  },
  {
    name: 'follower-confirms-unsynced',
    description: 'A follower fetches on before its records are durable, also at the end of the log.',
    caughtBy: LOSS,
    apply: () =>
      patch(
        ReplicaFetcher,
        'append',
        original =>
          function (this: Inner, state: Inner, ...given: Inner[]) {
            state.log.local.whenDurable = (callback: () => void) => callback();
            original.call(this, state, ...given);
          },
      ),
  },
];
