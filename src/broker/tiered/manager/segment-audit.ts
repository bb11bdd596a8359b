import { add64, max64, type Offset } from '../../../common/base/int64.ts';
import { logCause } from '../../../common/base/logger.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import type { ReplicaTerm } from './replica-term.ts';
import { graceMs, roundMs, surveyMs, type TierContext } from './tier-context.ts';

const CHECKS_PER_STEP = 100;
/** A loss that is repaired stays in the status for so many rounds, because its cause may still be at work. */
const NOTICE_ROUNDS = 120;

/**
 * Compares the catalog with the store:
 *
 * | who           | checks                                | when                                                    |
 * |---------------|---------------------------------------|---------------------------------------------------------|
 * | every replica | the copies of a local segment         | before that segment leaves its disk                     |
 * | every replica | any segment                           | after a read of it has failed                           |
 * | every replica | the lost segments                     | every 4 rounds, because they may be put back            |
 * | the leader    | the newest segment                    | when it copies the next one                             |
 * | the leader    | the segments that are on its disk too | in a new term, and then every 20 rounds, for the backup |
 * | the leader    | all segments                          | after it has found a loss                               |
 *
 * A lost segment no longer counts as a copy, so the copier uploads its records again. It leaves the catalog only when
 * other segments have all its records.
 */
export class SegmentAudit {
  private readonly context: TierContext;
  private readonly mayDelete: (term: ReplicaTerm) => boolean;

  constructor(context: TierContext, mayDelete: (term: ReplicaTerm) => boolean) {
    this.context = context;
    this.mayDelete = mayDelete;
  }

  hasWork(term: ReplicaTerm): boolean {
    if (term.remote.evidence.waiting(1).length > 0) return true;
    return this.toSurvey(term).length > 0 || this.isRecheckDue(term) || this.replaced(term).length > 0;
  }

  async step(term: ReplicaTerm): Promise<boolean> {
    if (!this.hasWork(term)) return false;
    const { clock } = this.context.runtime;
    const { remote, audit } = term;
    await this.check(term, remote.evidence.waiting(CHECKS_PER_STEP), true);
    const surveyed = this.toSurvey(term);
    if (surveyed.length > 0) {
      await this.check(term, surveyed, false);
      audit.surveyedMs = clock.monotonicMs();
    }
    if (this.isRecheckDue(term)) {
      await remote.evidence.check(remote.lostSegments, true);
      audit.recheckedMs = clock.monotonicMs();
    }
    if (this.replaced(term).length > 0) await this.retire(term);
    return true;
  }

  /** Sentences about the segments that the store has lost; `undefined` if it has lost none. */
  problemOf(term: ReplicaTerm): string | undefined {
    const { context } = this;
    const { log, remote, audit } = term;
    const lacks = `${context.store.objects.name} lacks`;
    const range = ({ from, to }: { from: Offset; to: Offset }) => `the offsets ${from} to ${add64(to, -1)}`;
    const gone = remote.lostRange(log.logStartOffset, log.localLogStartOffset);
    const kept = remote.lostRange(log.localLogStartOffset, log.logEndOffset);
    const sentences: string[] = [];
    if (gone !== undefined) {
      sentences.push(
        `${lacks} ${range(gone)}, and this broker has no copy of them (${gone.reason}). Put the objects back, or let ` +
          `consumers continue at offset ${gone.to}.`,
      );
    }
    if (kept !== undefined)
      sentences.push(
        `${lacks} ${range(kept)} (${kept.reason}). They stay on the disk until they are copied again.`,
      );
    const [waiting] = this.covered(term);
    const isRecent =
      context.runtime.clock.monotonicMs() - audit.repairedMs < NOTICE_ROUNDS * roundMs(context);
    if (sentences.length === 0 && (isRecent || waiting !== undefined))
      sentences.push(`${lacks} objects that it had, and their records were copied again.`);
    if (sentences.length === 0) return undefined;
    return `${sentences.join(' ')} Check that all brokers use the same store, and that nothing else removes objects there.`;
  }

  private async check(
    term: ReplicaTerm,
    segments: readonly RemoteSegment[],
    isThorough: boolean,
  ): Promise<void> {
    if (segments.length === 0) return;
    const { remote, name } = term;
    const [first] = await remote.evidence.check(segments, isThorough);
    if (first === undefined) return;
    term.audit.recheckedMs = this.context.runtime.clock.monotonicMs();
    logCause(
      this.context.logger,
      { type: 'topic', name: remote.partition.topic },
      'the store has lost a remote segment: local copies of its records are kept, and the leader copies them again',
      { partition: name, startOffset: first.startOffset, reason: remote.evidence.lost.get(first.id) },
      'error',
    );
    if (term.isLeader) await remote.evidence.check(remote.soundLineage?.segments ?? [], false);
  }

  private toSurvey({ log, remote, isLeader, audit }: ReplicaTerm): readonly RemoteSegment[] {
    const { context } = this;
    const isDue = context.runtime.clock.monotonicMs() - audit.surveyedMs >= surveyMs(context);
    if (!isLeader || !isDue || !log.config.remoteStorageEnable) return [];
    const lineage = remote.soundLineage;
    if (lineage === undefined) return [];
    const local = lineage.chain.slice(lineage.slotFrom(max64(log.localLogStartOffset, log.logStartOffset)));
    if (local.length === 0) audit.surveyedMs = context.runtime.clock.monotonicMs();
    return local;
  }

  private isRecheckDue({ remote, audit }: ReplicaTerm): boolean {
    const { context } = this;
    return (
      remote.evidence.lost.size > 0 &&
      context.runtime.clock.monotonicMs() - audit.recheckedMs >= graceMs(context)
    );
  }

  /** The lost segments above the log start whose records other segments have. */
  private covered({ log, remote }: ReplicaTerm, start = log.logStartOffset): RemoteSegment[] {
    return remote.lostSegments.filter(
      ({ startOffset, endOffset }) =>
        endOffset >= log.logStartOffset &&
        remote.soundLineage!.firstMissingFrom(max64(startOffset, start)) > endOffset,
    );
  }

  private replaced(term: ReplicaTerm): RemoteSegment[] {
    const mayRetire = term.remote.evidence.lost.size > 0 && term.isCaughtUp && this.mayDelete(term);
    return mayRetire ? this.covered(term, term.agreedStart).slice(0, CHECKS_PER_STEP) : [];
  }

  /** Begins the deletion of replaced segments, so that no broker tries to read them. The expirer completes it. */
  private async retire(term: ReplicaTerm): Promise<void> {
    const { catalog, runtime } = this.context;
    const { remote } = term;
    await catalog.catchUp(remote.partition);
    const replaced = this.replaced(term);
    const substitutes = new Set(
      replaced.flatMap(({ startOffset, endOffset }) =>
        remote.soundLineage!.holdersOf(startOffset, add64(endOffset, 1)),
      ),
    );
    if ((await remote.evidence.check([...substitutes], true)).length > 0) return;
    const ids = this.replaced(term)
      .map(({ id }) => id)
      .filter(id => replaced.some(each => each.id === id));
    if (ids.length === 0) return;
    term.audit.repairedMs = runtime.clock.monotonicMs();
    await catalog.update(remote.partition, ids, SegmentState.DELETE_STARTED);
  }
}
