import { max64, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import { journalTokenName } from '../format/log-file-names.ts';
import type { DirectoryJournal, JournaledLog, JournalMember } from '../journal/directory-journal.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';
import type { WrittenCallback } from './log-append-info.ts';

/** Consecutive batches that one gathered write has put into a segment. */
export interface WrittenRun {
  readonly segment: LogSegment;
  readonly position: number;
  readonly chunks: Buffer[];
  bytes: number;
  /** The offset after the last record. */
  endOffset: Offset;
}

/** The log that an {@link AppendSyncs} belongs to. */
export type SyncedLog = LogState & {
  /** Whether some written records may be neither in the journal nor fsynced. */
  readonly owesSync: boolean;
  /** fsyncs the names of the log's files. Returns `undefined` if they are on disk. Rejects with a `DiskError`. */
  syncNames(): Promise<void> | undefined;
  onNamesChanged(): void;
  /** Called when `durableEndOffset` has risen after a wait. */
  onDurable(): void;
  /** Takes the log directory offline. */
  onError(error: Error): void;
};

/**
 * Makes the written records of one log durable, and raises its `durableEndOffset`. There are two ways:
 *
 *     a small write behind durable bytes of its segment ──▶ an entry of the journal
 *     any other ──▶ a *round*: fsync of the names and the segments ──▶ a mark in the journal
 *
 * One round runs at a time, and the writes that arrive meanwhile are journaled after it or share the next one. Without
 * a journal, as under `flush.messages` or on a full disk, a round ends with its fsyncs.
 *
 * The journal's entries count only while the partition's folder has their *token*. A round replaces the token before
 * journaled bytes may change: at a truncation, and when their segment is closed.
 */
export class AppendSyncs implements JournaledLog {
  private readonly log: SyncedLog;
  private readonly journal: DirectoryJournal | undefined;
  private member: JournalMember | undefined;
  /** The segment that the journal may continue: its name and its first bytes are durable. Not set during a round. */
  private openSegment: LogSegment | undefined;
  /** The segment with batches under a token that the folder may still have. */
  private journaledSegment: LogSegment | undefined;
  /** Copies of the small writes that have arrived during the round. */
  private held: WrittenRun[] = [];
  private heldBytes = 0;
  private isRunning = false;
  /** The round that has been asked for and has not begun. */
  private next: PromiseWithResolvers<void> | undefined;
  /** Counts the truncations. An end offset from before one must not count after it. */
  private cuts = 0;
  /** The value of {@link cuts} when the token was created. */
  private tokenCuts = 0;
  private waiters: { readonly offset: Offset; readonly callback: WrittenCallback }[] = [];
  private failure: KafkaError | undefined;

  constructor(log: SyncedLog, journal: DirectoryJournal | undefined) {
    this.log = log;
    this.journal = journal;
  }

  /** Whether the journal knows how far this log is durable. */
  get isEnrolled(): boolean {
    return this.member !== undefined;
  }

  /** Whether a replay could write into the file of `segment`. */
  isJournaled(segment: LogSegment): boolean {
    return this.journaledSegment === segment;
  }

  /** Call it when `runs` are written, and the log end offset includes them. Calls no listener. */
  onWritten(runs: readonly WrittenRun[], mustSync: boolean): void {
    if (this.journal !== undefined) for (const run of runs) this.take(run);
    else if (mustSync) void this.round();
    else if (!this.isRunning) this.log.durableEndOffset = this.log.logEndOffset;
  }

  private take(run: WrittenRun): void {
    if (this.next !== undefined) return;
    if (!this.isRunning) {
      if (!this.addToJournal(run)) void this.round();
    } else if (this.heldBytes + run.bytes > this.journal!.limits.appendBytes) void this.round();
    else {
      this.held.push({ ...run, chunks: [Buffer.concat(run.chunks)] });
      this.heldBytes += run.bytes;
    }
  }

  private addToJournal({ segment, position, chunks, bytes, endOffset }: WrittenRun): boolean {
    const { member, cuts } = this;
    if (member === undefined || segment !== this.openSegment) return false;
    const onDone = (isCommitted: boolean): void => {
      if (isCommitted) this.advance(endOffset, cuts);
      else void this.round();
    };
    const batches = { baseOffset: segment.baseOffset, position, chunks };
    if (!this.journal!.add(member, endOffset, batches, bytes, onDone)) return false;
    this.journaledSegment = segment;
    return true;
  }

  private advance(offset: Offset, cuts: number): void {
    const { log } = this;
    if (cuts !== this.cuts || offset <= log.durableEndOffset || this.isOver) return;
    log.durableEndOffset = offset;
    log.onDurable();
    if (this.waiters.length > 0) this.wake(waiter => waiter.offset <= offset);
  }

  private get isOver(): boolean {
    return this.log.isClosed || this.log.isOffline;
  }

  // Rounds.

  /** Resolves when a round that begins after this call has ended, or the log is lost. Never rejects. */
  private round(): Promise<void> {
    if (this.next !== undefined) return this.next.promise;
    this.next = Promise.withResolvers();
    this.openSegment = undefined;
    this.takeHeld();
    const { promise } = this.next;
    if (!this.isRunning) void this.runRounds();
    return promise;
  }

  private takeHeld(): WrittenRun[] {
    this.heldBytes = 0;
    return this.held.splice(0);
  }

  private async runRounds(): Promise<void> {
    const { log } = this;
    this.isRunning = true;
    // The caller may be in the middle of a change, and may ask for a write-back in another class of the volume's queue.
    await Promise.resolve();
    while (this.next !== undefined) {
      const { resolve } = this.next;
      this.next = undefined;
      try {
        if (!this.isOver) await this.runRound();
      } catch (error) {
        // The files of a closed log may have been renamed or removed.
        if (!log.isClosed) log.onError(error as Error);
      }
      resolve();
      if (this.next === undefined && !this.isOver && !this.takeHeld().every(run => this.addToJournal(run)))
        void this.round();
    }
    this.isRunning = false;
    if (this.journal === undefined) this.advance(log.logEndOffset, this.cuts);
  }

  private async runRound(): Promise<void> {
    const { log, journal, cuts, journaledSegment } = this;
    const { logEndOffset } = log;
    const { active } = log.segments;
    const hasBytes = active.writtenBytes > 0;
    const former = this.member;
    const mustFence = cuts !== this.tokenCuts || (journaledSegment ?? active) !== active;
    const member = former === undefined || mustFence ? this.join() : former;
    await this.syncFiles();
    if (this.isOver) return;
    const isMarked = member !== undefined && (await journal!.mark(member, logEndOffset));
    if (this.isOver) return;
    // A token must not outlast its marks: a start would take the records behind the last one for unconfirmed.
    this.member = isMarked ? member : undefined;
    const spent = [...new Set([former, member])].filter(each => each !== undefined && each !== this.member);
    if (spent.length > 0) await this.removeTokens(spent as JournalMember[]);
    if (hasBytes && this.next === undefined) this.openSegment = active;
    this.advance(logEndOffset, cuts);
  }

  /** See {@link JournaledLog.syncFiles}. Much data first passes the volume's queue, so that no frame waits behind it. */
  async syncFiles(): Promise<void> {
    const { log } = this;
    if (this.isOver) return;
    const unsynced = log.segments
      .overlapping(log.recoveryPoint, log.logEndOffset)
      .filter(segment => segment.needsSync)
      .map(segment => [segment, segment.writtenBytes] as const);
    try {
      // An fsync of a segment can make its own name durable, and no segment may exist without its predecessors.
      await log.syncNames();
      for (const [segment, bytes] of unsynced) {
        await segment.log.writeBack('live');
        // The removal of a segment must be durable in place of its bytes.
        await (segment.deleted ? log.syncNames() : segment.syncLog(bytes));
      }
    } catch (error) {
      if (!log.isClosed) throw error;
    }
  }

  // Tokens.

  get topic(): string {
    return this.log.topicPartition.topic;
  }

  /** Creates a token, whose name is not durable yet. Returns `undefined` if the journal or the disk has no room. */
  private join(): JournalMember | undefined {
    const { journal, log } = this;
    this.tokenCuts = this.cuts;
    if (journal?.isUsable !== true) return undefined;
    const member = journal.join(this);
    let isCreated = false;
    unlessFull(() => {
      log.environment.disk.openSync(this.pathOf(member), 'write').closeSync();
      isCreated = true;
    });
    log.onNamesChanged();
    if (isCreated) return member;
    journal.leave(member);
    return undefined;
  }

  private pathOf({ token }: JournalMember): string {
    return `${this.log.directory}/${journalTokenName(token.toString('hex'), this.journal!.directoryId)}`;
  }

  /** The files must have all batches that were journaled under these tokens. */
  private async removeTokens(members: readonly JournalMember[]): Promise<void> {
    const { log } = this;
    for (const member of members) log.environment.disk.removeFileSync(this.pathOf(member));
    log.onNamesChanged();
    await log.syncNames();
    for (const member of members) this.journal!.leave(member);
    this.journaledSegment = undefined;
  }

  /**
   * Lets the journal know the end of a log that gets no appends, so that a start after a crash can tell that it lacks
   * nothing. Call it only if it lacks nothing now, or its partition has a leader. Never throws.
   */
  enrol(): void {
    const { log, journal } = this;
    if (journal === undefined || this.member !== undefined || this.isRunning || this.isOver) return;
    if (log.owesSync) {
      void this.round();
      return;
    }
    try {
      this.member = this.join();
    } catch (error) {
      log.onError(error as Error);
    }
    if (this.member === undefined) return;
    void journal.mark(this.member, log.durableEndOffset);
    const sync = async (): Promise<void> => (this.isOver ? undefined : log.syncNames());
    log.dir.idleSyncs.run(sync).catch((error: Error) => log.onError(error));
  }

  /** Resolves when no replay can write into a closed segment any more; returns `undefined` if none can now. */
  fenceClosedSegments(): Promise<void> | undefined {
    const { active } = this.log.segments;
    return (this.journaledSegment ?? active) === active ? undefined : this.round();
  }

  /**
   * Call it when the log has been given a new end. Resolves when no replay can bring back the bytes behind that end,
   * which must be before any file is cut or written. Returns `undefined` if the log has no journal.
   */
  onRewound(): Promise<void> | undefined {
    const { log } = this;
    const { logEndOffset } = log;
    const isBehind = this.isRunning || this.journal !== undefined;
    this.cuts++;
    log.durableEndOffset = isBehind
      ? max64(min64(log.durableEndOffset, logEndOffset), log.segments.first!.baseOffset)
      : logEndOffset;
    const fenced = isBehind ? this.round() : undefined;
    const error = new KafkaError(
      Errors.NOT_LEADER_OR_FOLLOWER,
      'the records were truncated before they were durable',
    );
    // An emptied log may continue above the records that it has dropped.
    this.wake(({ offset }) => offset > logEndOffset || offset <= log.durableEndOffset, error);
    return this.journal && fenced;
  }

  // Waiting.

  /** Calls `callback` when all written records are durable, possibly at once, or with the error that prevents it. */
  whenDurable(callback: WrittenCallback): void {
    const { logEndOffset: offset, durableEndOffset } = this.log;
    if (offset <= durableEndOffset) callback();
    else if (this.failure !== undefined) callback(this.failure);
    else this.waiters.push({ offset, callback });
  }

  private wake(isDue: (waiter: { readonly offset: Offset }) => boolean, error?: KafkaError): void {
    const due = this.waiters.filter(isDue);
    this.waiters = this.waiters.filter(waiter => !isDue(waiter));
    for (const { callback } of due) callback(error);
  }

  /** Ends all waits for good. Without `error` they succeed, because another log has made the records durable. */
  end(error: KafkaError | undefined): void {
    if (error === undefined) this.log.durableEndOffset = this.log.logEndOffset;
    this.failure = error;
    this.wake(() => true, error);
  }

  /** Call it when the log is closed. Its token stays in the folder. */
  release(): void {
    this.journal?.leaveAll(this);
  }

  /** Call it when the clean stop of the closed log is on disk. Throws `DiskError`. */
  removeToken(): void {
    if (this.member !== undefined) this.log.environment.disk.removeFileSync(this.pathOf(this.member));
  }
}
