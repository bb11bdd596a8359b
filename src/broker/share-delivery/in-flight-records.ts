import type { Backoff } from '../../common/base/backoff.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { type Chained, KeyChains } from './key-chains.ts';
import {
  AcknowledgeType,
  type DeadLetterCause,
  isComplete,
  RecordState,
  type StateBatch,
} from './record-state.ts';

/** Records with consecutive offsets that are all in the same state. */
interface Run extends Chained {
  key: number | undefined;
  first: number;
  /** Inclusive. */
  last: number;
  state: RecordState;
  /** How often the records have been delivered. */
  deliveryCount: number;
  /** The member that has acquired the records; empty if they are not acquired. */
  memberId: string;
  /** The end of the acquisition lock, monotonic, ms. */
  lockedUntilMs: number;
  /** When the last delivery ended, monotonic, ms. Set only while the records wait for their back-off. */
  waitsSinceMs: number | undefined;
  /** The number of records in the fetch that first delivered them. */
  origin: number;
  /** Set while the next state of the records is being stored. */
  transition: Transition | undefined;
  nextState: RecordState;
}

/** State changes that take effect when they are stored, or not at all. */
export interface Transition {
  readonly batches: readonly StateBatch[];
}

/** A range of records that a consumer has acquired. */
export interface AcquiredRange {
  readonly first: number;
  /** Inclusive. */
  readonly last: number;
  readonly deliveryCount: number;
}

/** The properties of a log batch that matter for share groups. */
export interface FetchedBatch {
  readonly first: number;
  /** Inclusive. */
  readonly last: number;
  /** The batch has no records for consumers: it is a control batch or belongs to an aborted transaction. */
  readonly isHidden: boolean;
  /** The batch's records with their key hashes. Set only with key order, for a batch that has not been chained yet. */
  readonly keys?: readonly KeyedRecord[] | undefined;
  /** The last offset that `keys` covers; absent if that is `last`. A very large batch is handled in parts. */
  readonly keysTo?: number | undefined;
}

export interface KeyedRecord {
  readonly offset: number;
  /** `undefined` for a record without a key. */
  readonly key: number | undefined;
}

export interface AcquireRequest {
  readonly memberId: string;
  /** The end of the acquisition locks, monotonic, ms. */
  readonly lockedUntilMs: number;
  readonly maxRecords: number;
  /** Whether `maxRecords` is a hard limit. Otherwise the batch that reaches it is acquired as a whole. */
  readonly isStrict: boolean;
  /** A range of acquired records ends at the first batch boundary at which it has this many records. */
  readonly batchSize: number;
  /** The offset from which the log was read. */
  readonly from: number;
  readonly batches: readonly FetchedBatch[];
}

export interface Acquisition {
  readonly acquired: readonly AcquiredRange[];
  /** Records that were archived because they are not for consumers: markers, aborted or compacted records. */
  readonly archived: readonly StateBatch[];
}

/** Acknowledgements of consecutive offsets: one type for each, or a single one for all. */
export interface AcknowledgementBatch {
  readonly first: number;
  /** Inclusive. */
  readonly last: number;
  readonly types: readonly number[];
}

/** The limits of a group, which can change at any time. */
export interface InFlightLimits {
  readonly maxDeliveryCount: number;
  /** The most records from the first incomplete one to the last delivered one. */
  readonly maxInFlight: number;
  /** Whether rejected and exhausted records go to a dead-letter topic. */
  readonly hasDeadLetters: boolean;
  /** Whether the next record of a key waits until the one before it is complete. */
  readonly ordersKeys: boolean;
  /** How long a record waits before it is delivered again; `undefined` for no wait. */
  readonly backoff: Backoff | undefined;
}

/**
 * With key order, records that wait behind their key do not count as in flight, but their state is kept. After this
 * many records, one stalled key holds up the whole partition.
 */
export const KEY_WINDOW_RECORDS = 10_000;

/**
 * With a back-off, complete records do not count as in flight, but their state is kept. After this many runs, one
 * waiting record holds up the whole partition.
 */
const BACKOFF_WINDOW_RUNS = 10_000;

/**
 * The state of the records of one partition for one share group, from the first incomplete record to the last one that
 * was read. It has no effects: the caller stores the changes and passes in the time.
 *
 * | from \ event | acquire  | accept       | release, lock over, member gone | reject            | deleted, hidden |
 * |--------------|----------|--------------|---------------------------------|-------------------|-----------------|
 * | AVAILABLE    | ACQUIRED |              |                                 |                   | ARCHIVED        |
 * | ACQUIRED     |          | ACKNOWLEDGED | AVAILABLE, or at the delivery   | ARCHIVED, or with | (dropped)       |
 * |              |          |              | count limit as for reject       | a dead-letter     |                 |
 * |              |          |              |                                 | topic ARCHIVING   |                 |
 * | ARCHIVING    | written to the dead-letter topic: ARCHIVED                                                      |
 *
 * An acknowledgement takes effect when it is stored ({@link commit}). Until then no other member gets the records.
 * With a back-off, a record that becomes AVAILABLE again cannot be acquired until {@link endWaits} finds it due.
 *
 * Offsets are numbers here, relative to any offset that the caller chooses. The runs cover the whole window: a binary
 * search finds the state of an offset, and thousands of records with the same state cost as much as one.
 */
export class InFlightRecords {
  private readonly limits: () => InFlightLimits;
  /** In the order of their offsets, without gaps. */
  private readonly runs: Run[] = [];
  private readonly chains = new KeyChains<Run>();
  private start: number;
  /** The offset after the last one that was read. */
  private end: number;
  /** All records below this offset are in {@link chains}, unless they are complete. */
  private chainedTo: number;
  /** No record below this offset can be acquired. */
  private searchFrom: number;
  private completeCount = 0;
  private lockedCount = 0;
  private isChained = false;
  /** No waiting record is due before this time, monotonic, ms; `undefined` if none waits. */
  private dueMs: number | undefined;
  /** The back-off from which {@link dueMs} was last computed. */
  private dueBackoff: Backoff | undefined;

  /** `stored` is the stored state, sorted by offset. It has no offsets below `start`. */
  constructor(start: number, stored: readonly StateBatch[], limits: () => InFlightLimits) {
    this.limits = limits;
    this.start = start;
    this.end = start;
    this.chainedTo = start;
    this.searchFrom = start;
    for (const { first, last, state, deliveryCount } of stored) {
      // A gap in the stored state was delivered or skipped before, but never acknowledged.
      if (first > this.end) this.append(this.end, first - 1, RecordState.AVAILABLE, 0);
      if (last >= this.end) this.append(Math.max(first, this.end), last, state, deliveryCount);
    }
    this.advanceStart();
  }

  /** The first incomplete record. */
  get startOffset(): number {
    return this.start;
  }

  /** The offset after the last record that was read. */
  get endOffset(): number {
    return this.end;
  }

  /** The number of complete records from the start offset on, including those whose completion is being stored. */
  get deliveryCompleteCount(): number {
    return this.completeCount;
  }

  /** The number of records that members have acquired. */
  get acquiredCount(): number {
    return this.lockedCount;
  }

  /** The earliest end of an acquisition lock, monotonic, ms; `undefined` if no record is locked. */
  nextDeadlineMs(): number | undefined {
    if (this.lockedCount === 0) return undefined;
    let earliest = Number.POSITIVE_INFINITY;
    for (const { state, transition, lockedUntilMs } of this.runs) {
      if (state === RecordState.ACQUIRED && transition === undefined && lockedUntilMs < earliest)
        earliest = lockedUntilMs;
    }
    return Number.isFinite(earliest) ? earliest : undefined;
  }

  /** The records that wait for their dead letters. */
  archiving(): StateBatch[] {
    return this.runs
      .filter(({ state }) => state === RecordState.ARCHIVING)
      .map(({ first, last, state, deliveryCount }) => {
        const isExhausted = deliveryCount >= this.limits().maxDeliveryCount;
        return { first, last, state, deliveryCount, cause: isExhausted ? 'exhausted' : 'rejected' };
      });
  }

  // Acquiring.

  /** The offset from which to read the log next; `undefined` if no more records may be delivered now. */
  nextFetchOffset(): number | undefined {
    const { ordersKeys, maxInFlight } = this.limits();
    this.followKeyOrder(ordersKeys);
    const available = this.findAcquirable();
    if (available !== undefined) return this.hasRoom(ordersKeys, maxInFlight) ? available : undefined;
    if (ordersKeys) {
      if (this.lockedCount >= maxInFlight) return undefined;
      // Records from the stored state, or from before key order was enabled, need their keys read too.
      if (this.chainedTo < this.end) return this.chainedTo;
      return this.end - this.start < Math.max(KEY_WINDOW_RECORDS, maxInFlight) ? this.end : undefined;
    }
    return this.room() > 0 ? this.end : undefined;
  }

  /** The number of records that may still be put in flight. */
  private room(): number {
    const { ordersKeys, maxInFlight, backoff } = this.limits();
    if (ordersKeys) return maxInFlight - this.lockedCount;
    const passesComplete = backoff !== undefined && this.runs.length < BACKOFF_WINDOW_RUNS;
    return maxInFlight - (this.end - this.start - (passesComplete ? this.completeCount : 0));
  }

  /** A full window does not stop redeliveries. With key order, the limit of locks does. */
  private hasRoom(ordersKeys: boolean, maxInFlight: number): boolean {
    return !ordersKeys || this.lockedCount < maxInFlight;
  }

  /** The offset from which the keys of records are needed; `undefined` without key order. */
  get keysWantedFrom(): number | undefined {
    return this.limits().ordersKeys ? this.chainedTo : undefined;
  }

  /** Acquires records of `batches`, which were read from the log. */
  acquire(request: AcquireRequest): Acquisition {
    const { ordersKeys } = this.limits();
    this.followKeyOrder(ordersKeys);
    const room = this.room();
    // In a full window, only redeliveries are possible.
    const isFull = room <= 0 && !ordersKeys;
    const limit = isFull ? request.maxRecords : Math.min(request.maxRecords, room);
    const taking = new Taking(request, limit, this.limits().maxDeliveryCount);
    const archived: StateBatch[] = [];
    let at = Math.max(request.from, this.start);
    for (const batch of request.batches) {
      if (batch.last < at) continue;
      if (taking.isDone || at > this.end || (isFull && at >= this.end)) break;
      const first = Math.max(batch.first, at);
      // The log has no records at these offsets any more.
      if (first > at) this.archive(at, first - 1, archived);
      if (batch.isHidden) this.archive(first, batch.last, archived);
      else {
        taking.startBatch();
        if (ordersKeys) this.chain(first, batch, archived);
        const last = ordersKeys ? Math.min(batch.last, this.chainedTo - 1) : batch.last;
        if (last >= first) this.take(first, last, taking, !isFull);
        if (last < batch.last) break;
      }
      at = batch.last + 1;
    }
    for (const run of taking.newRuns) run.origin = taking.count;
    if (archived.length > 0) this.advanceStart();
    return { acquired: taking.ranges, archived };
  }

  /** Acquires the available records of a batch. With `mayGrow`, it also acquires records beyond the window's end. */
  private take(first: number, last: number, taking: Taking, mayGrow: boolean): void {
    if (first < this.end) {
      for (let index = this.indexOf(first); index < this.runs.length; index++) {
        const run = this.runs[index]!;
        if (run.first > last) break;
        if (!this.isAcquirable(run)) continue;
        const from = Math.max(first, run.first);
        const count = taking.allowed(run, Math.min(last, run.last) - from + 1);
        if (count === 0) return;
        index = this.isolate(index, from, from + count - 1);
        this.lock(this.runs[index]!, taking);
      }
    }
    if (last < this.end || !mayGrow || taking.isDone) return;
    const from = Math.max(first, this.end);
    const count = taking.request.isStrict ? Math.min(last - from + 1, taking.left) : last - from + 1;
    this.grow(from, from + count - 1, taking);
  }

  private lock(run: Run, taking: Taking): void {
    run.state = RecordState.ACQUIRED;
    run.deliveryCount++;
    run.memberId = taking.request.memberId;
    run.lockedUntilMs = taking.request.lockedUntilMs;
    if (run.origin === 0) taking.newRuns.push(run);
    this.lockedCount += run.last - run.first + 1;
    taking.add(run.first, run.last, run.deliveryCount);
  }

  /** Appends new records as acquired. */
  private grow(first: number, last: number, taking: Taking): void {
    const { memberId, lockedUntilMs } = taking.request;
    const isContinued = taking.add(first, last, 1);
    const previous = this.runs.at(-1);
    if (isContinued && previous !== undefined && previous === taking.newRuns.at(-1)) {
      previous.last = last;
      this.end = last + 1;
    } else {
      const run = this.append(first, last, RecordState.ACQUIRED, 1);
      run.memberId = memberId;
      run.lockedUntilMs = lockedUntilMs;
      taking.newRuns.push(run);
    }
    this.lockedCount += last - first + 1;
  }

  /** Archives the records from `first` to `last` that are available or beyond the window's end. */
  private archive(first: number, last: number, archived: StateBatch[]): void {
    const note = (from: number, to: number, deliveryCount: number) => {
      archived.push({ first: from, last: to, state: RecordState.ARCHIVED, deliveryCount });
    };
    if (first < this.end) {
      for (let index = this.indexOf(first); index < this.runs.length; index++) {
        if (this.runs[index]!.first > last) break;
        const { state, transition } = this.runs[index]!;
        if (state !== RecordState.AVAILABLE || transition !== undefined) continue;
        index = this.isolate(index, first, last);
        const run = this.runs[index]!;
        this.setState(run, RecordState.ARCHIVED);
        this.completeCount += run.last - run.first + 1;
        note(run.first, run.last, run.deliveryCount);
      }
    }
    if (last >= this.end) {
      const from = Math.max(first, this.end);
      this.append(from, last, RecordState.ARCHIVED, 0);
      note(from, last, 0);
    }
    if (this.chainedTo >= first && this.chainedTo <= last) this.chainedTo = last + 1;
  }

  private isAcquirable({ state, transition, before, waitsSinceMs }: Run): boolean {
    if (state !== RecordState.AVAILABLE) return false;
    return transition === undefined && before === undefined && waitsSinceMs === undefined;
  }

  private findAcquirable(): number | undefined {
    if (this.searchFrom >= this.end) return undefined;
    const limit = this.limits().ordersKeys ? this.chainedTo : this.end;
    for (let index = this.indexOf(this.searchFrom); index < this.runs.length; index++) {
      const run = this.runs[index]!;
      if (run.first >= limit) break;
      if (this.isAcquirable(run)) return (this.searchFrom = run.first);
    }
    this.searchFrom = limit;
    return undefined;
  }

  // Back-off.

  /** The time at which to call {@link endWaits}, monotonic, ms; `undefined` if no record waits. */
  get nextDueMs(): number | undefined {
    return this.dueMs;
  }

  /** Lets all records that were delivered before wait from now on. The stored state does not have their times. */
  restartWaits(nowMs: number): void {
    for (const run of this.runs) if (run.deliveryCount > 0) this.startWait(run, nowMs);
  }

  /** Ends the waits that are over under the group's present back-off. Returns whether there were any. */
  endWaits(nowMs: number): boolean {
    if (this.dueMs === undefined) return false;
    const { backoff } = this.limits();
    if (nowMs < this.dueMs && backoff === this.dueBackoff) return false;
    this.dueBackoff = backoff;
    this.dueMs = undefined;
    let hasEnded = false;
    for (const run of this.runs) {
      if (run.waitsSinceMs === undefined) continue;
      const dueMs = run.waitsSinceMs + (backoff?.delayMs(run.deliveryCount - 1) ?? 0);
      if (dueMs > nowMs) this.noteDue(dueMs);
      else {
        this.setState(run, RecordState.AVAILABLE);
        hasEnded = true;
      }
    }
    return hasEnded;
  }

  private startWait(run: Run, nowMs: number): void {
    if (run.state !== RecordState.AVAILABLE) return;
    const { backoff } = this.limits();
    if (backoff === undefined) return;
    run.waitsSinceMs = nowMs;
    this.noteDue(nowMs + backoff.delayMs(run.deliveryCount - 1));
  }

  private noteDue(dueMs: number): void {
    this.dueMs = Math.min(this.dueMs ?? dueMs, dueMs);
  }

  // Key order.

  /** Drops or requests the keys of the records in flight when key order has been switched off or on. */
  private followKeyOrder(ordersKeys: boolean): void {
    if (ordersKeys === this.isChained) return;
    this.isChained = ordersKeys;
    if (!ordersKeys) {
      for (const run of this.runs) {
        this.chains.remove(run);
        run.key = undefined;
      }
    }
    this.chainedTo = this.start;
    this.searchFrom = this.start;
  }

  /**
   * Appends the records of a new batch to the chains of their keys. Each record gets a run of its own. This includes
   * records that were acquired before key order was switched on.
   */
  private chain(first: number, batch: FetchedBatch, archived: StateBatch[]): void {
    const from = Math.max(first, this.chainedTo);
    const last = batch.keysTo ?? batch.last;
    if (batch.keys === undefined || from > last || from > this.chainedTo) return;
    let at = from;
    for (const { offset, key } of batch.keys) {
      if (offset < at) continue;
      if (offset > last) break;
      if (offset > at) this.archive(at, offset - 1, archived);
      if (offset >= this.end) this.append(offset, offset, RecordState.AVAILABLE, 0);
      const index = this.indexOf(offset);
      if (!isComplete(this.runs[index]!.state)) {
        const run = this.runs[this.isolate(index, offset, offset)]!;
        run.key = key;
        this.chains.append(run);
      }
      at = offset + 1;
    }
    if (at <= last) this.archive(at, last, archived);
    this.chainedTo = last + 1;
    this.searchFrom = Math.min(this.searchFrom, from);
  }

  // Acknowledgements.

  /**
   * Checks a member's acknowledgements and starts their transition. Throws INVALID_RECORD_STATE if the member has not
   * acquired one of the records, and INVALID_REQUEST for offsets that were never delivered. After an error nothing has
   * changed. Offsets below the start offset are ignored.
   */
  acknowledge(
    memberId: string,
    batches: readonly AcknowledgementBatch[],
    renewedUntilMs: number,
  ): Transition {
    const parts = batches.flatMap(batch => this.partsOf(batch));
    let at = this.start;
    for (const { first, last } of parts) {
      if (first < at) throw invalidState('a record is acknowledged twice in one request');
      for (let index = this.indexOf(first); index < this.runs.length; index++) {
        const run = this.runs[index]!;
        if (run.first > last) break;
        if (run.state !== RecordState.ACQUIRED) throw invalidState('a record is not acquired');
        if (run.memberId !== memberId) throw invalidState('a record is acquired by another member');
        if (run.transition !== undefined) throw invalidState('a record is being acknowledged already');
      }
      at = last + 1;
    }
    const changes = new Changes();
    for (const { first, last, type } of parts) {
      for (let index = this.indexOf(first); index < this.runs.length; index++) {
        if (this.runs[index]!.first > last) break;
        index = this.isolate(index, first, last);
        const run = this.runs[index]!;
        if (type === AcknowledgeType.RENEW) run.lockedUntilMs = renewedUntilMs;
        else this.begin(run, type, changes);
      }
    }
    return changes;
  }

  /** Splits a batch where its type changes, without the offsets below the start offset. */
  private partsOf({
    first,
    last,
    types,
  }: AcknowledgementBatch): { first: number; last: number; type: number }[] {
    if (last < this.start) return [];
    if (this.start === this.end) throw invalidState('no records are in flight');
    if (last >= this.end) {
      throw new KafkaError(Errors.INVALID_REQUEST, 'an acknowledged offset was never handed out');
    }
    const parts: { first: number; last: number; type: number }[] = [];
    for (let at = Math.max(first, this.start); at <= last;) {
      const type = types.length === 1 ? types[0]! : types[at - first]!;
      let to = types.length === 1 ? last : at;
      while (to < last && types[to + 1 - first] === type) to++;
      parts.push({ first: at, last: to, type });
      at = to + 1;
    }
    return parts;
  }

  /** Starts the transition that releases all records of a member that has left. */
  release(memberId: string): Transition {
    const changes = new Changes();
    for (const run of this.runs) {
      if (run.state === RecordState.ACQUIRED && run.memberId === memberId && run.transition === undefined)
        this.begin(run, AcknowledgeType.RELEASE, changes);
    }
    return changes;
  }

  private begin(run: Run, type: number, changes: Changes): void {
    const [state, cause] = this.stateAfter(type, run.deliveryCount);
    run.transition = changes;
    run.nextState = state;
    if (isComplete(state)) this.completeCount += run.last - run.first + 1;
    changes.add(run, state, cause);
  }

  private stateAfter(type: number, deliveryCount: number): [RecordState, DeadLetterCause | undefined] {
    if (type === AcknowledgeType.ACCEPT) return [RecordState.ACKNOWLEDGED, undefined];
    if (type === AcknowledgeType.GAP) return [RecordState.ARCHIVED, undefined];
    const { maxDeliveryCount, hasDeadLetters } = this.limits();
    const isRejected = type === AcknowledgeType.REJECT;
    if (!isRejected && deliveryCount < maxDeliveryCount) return [RecordState.AVAILABLE, undefined];
    if (!hasDeadLetters) return [RecordState.ARCHIVED, undefined];
    return [RecordState.ARCHIVING, isRejected ? 'rejected' : 'exhausted'];
  }

  /** Applies a transition after it has been stored. */
  commit(transition: Transition, nowMs: number): void {
    this.forEachIn(transition, run => {
      this.unlock(run, run.nextState, nowMs);
    });
    this.advanceStart();
  }

  /** Undoes a transition that could not be stored. The members keep the records until their locks end. */
  rollBack(transition: Transition): void {
    this.forEachIn(transition, run => {
      if (isComplete(run.nextState)) this.completeCount -= run.last - run.first + 1;
    });
  }

  private forEachIn(transition: Transition, act: (run: Run) => void): void {
    for (const { first, last } of transition.batches) {
      if (last < this.start) continue;
      for (let index = this.indexOf(Math.max(first, this.start)); index < this.runs.length; index++) {
        const run = this.runs[index]!;
        if (run.first > last) break;
        if (run.transition !== transition) continue;
        run.transition = undefined;
        act(run);
      }
    }
  }

  // Changes without a request.

  /** Releases the records whose acquisition locks have expired. Returns their new states, which have taken effect. */
  expire(nowMs: number): StateBatch[] {
    const changes = new Changes();
    for (const run of this.runs) {
      if (run.state !== RecordState.ACQUIRED || run.transition !== undefined || run.lockedUntilMs > nowMs)
        continue;
      const [state, cause] = this.stateAfter(AcknowledgeType.RELEASE, run.deliveryCount);
      if (isComplete(state)) this.completeCount += run.last - run.first + 1;
      changes.add(run, state, cause);
      this.unlock(run, state, nowMs);
    }
    if (changes.batches.length > 0) this.advanceStart();
    return changes.batches;
  }

  /** Archives records that need no dead letter any more. Returns their new state, which has taken effect. */
  archiveDeadLetters(ranges: readonly { readonly first: number; readonly last: number }[]): StateBatch[] {
    const changes = new Changes();
    for (const { first, last } of ranges) {
      if (last < this.start) continue;
      for (let index = this.indexOf(Math.max(first, this.start)); index < this.runs.length; index++) {
        if (this.runs[index]!.first > last) break;
        if (this.runs[index]!.state !== RecordState.ARCHIVING || this.runs[index]!.last < first) continue;
        index = this.isolate(index, first, last);
        const run = this.runs[index]!;
        this.completeCount += run.last - run.first + 1;
        changes.add(run, RecordState.ARCHIVED, undefined);
        this.setState(run, RecordState.ARCHIVED);
      }
    }
    this.advanceStart();
    return changes.batches;
  }

  /** Drops all records below `offset`: the log has deleted them. */
  moveStart(offset: number): void {
    if (offset <= this.start) return;
    if (offset < this.end) {
      const index = this.indexOf(offset);
      if (this.runs[index]!.first < offset) this.splitAt(index, offset);
    }
    let dropped = 0;
    while (dropped < this.runs.length && this.runs[dropped]!.first < offset)
      this.forget(this.runs[dropped++]!);
    this.runs.splice(0, dropped);
    this.start = offset;
    this.end = Math.max(this.end, offset);
    this.chainedTo = Math.max(this.chainedTo, offset);
    this.searchFrom = Math.max(this.searchFrom, offset);
    this.advanceStart();
  }

  // Runs.

  private unlock(run: Run, state: RecordState, nowMs: number): void {
    this.lockedCount -= run.last - run.first + 1;
    run.memberId = '';
    this.setState(run, state);
    this.startWait(run, nowMs);
  }

  private setState(run: Run, state: RecordState): void {
    run.state = state;
    run.waitsSinceMs = undefined;
    if (state === RecordState.AVAILABLE) this.searchFrom = Math.min(this.searchFrom, run.first);
    else if (isComplete(state)) this.passOn(run);
  }

  /** Lets the next record of the same key be delivered. */
  private passOn(run: Run): void {
    const next = this.chains.remove(run);
    if (next !== undefined) this.searchFrom = Math.min(this.searchFrom, next.first);
  }

  private forget(run: Run): void {
    const count = run.last - run.first + 1;
    if (run.state === RecordState.ACQUIRED) this.lockedCount -= count;
    const isCounted = isComplete(run.state) || (run.transition !== undefined && isComplete(run.nextState));
    if (isCounted) this.completeCount -= count;
    this.passOn(run);
  }

  /** Moves the start offset over complete records. */
  private advanceStart(): void {
    let dropped = 0;
    while (dropped < this.runs.length && isComplete(this.runs[dropped]!.state)) {
      this.forget(this.runs[dropped++]!);
    }
    if (dropped > 0) this.runs.splice(0, dropped);
    this.start = this.runs[0]?.first ?? this.end;
    this.chainedTo = Math.max(this.chainedTo, this.start);
    this.searchFrom = Math.max(this.searchFrom, this.start);
  }

  private append(first: number, last: number, state: RecordState, deliveryCount: number): Run {
    const run: Run = {
      first,
      last,
      state,
      deliveryCount,
      memberId: '',
      lockedUntilMs: 0,
      waitsSinceMs: undefined,
      origin: 0,
      transition: undefined,
      nextState: state,
      key: undefined,
      before: undefined,
      after: undefined,
    };
    this.runs.push(run);
    this.end = last + 1;
    if (isComplete(state)) this.completeCount += last - first + 1;
    return run;
  }

  /** The index of the run that holds `offset`, which is in the window. */
  private indexOf(offset: number): number {
    const { runs } = this;
    let low = 0;
    let high = runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (runs[middle]!.first <= offset) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Splits the run at `index` so that the offsets from `first` to `last` have runs of their own. Returns their index. */
  private isolate(index: number, first: number, last: number): number {
    const run = this.runs[index]!;
    if (run.last > last) this.splitAt(index, last + 1);
    if (run.first >= first) return index;
    this.splitAt(index, first);
    return index + 1;
  }

  /** Splits the run at `index` in two. The second one begins with `offset`. */
  private splitAt(index: number, offset: number): void {
    const run = this.runs[index]!;
    this.runs.splice(index + 1, 0, { ...run, first: offset });
    run.last = offset - 1;
  }
}

/** Collects the records that one fetch acquires. */
class Taking {
  readonly request: AcquireRequest;
  readonly ranges: { first: number; last: number; deliveryCount: number }[] = [];
  /** Runs that are delivered for the first time. */
  readonly newRuns: Run[] = [];
  count = 0;
  private readonly limit: number;
  private readonly maxDeliveryCount: number;
  /** The lower limit on records that applies once the fetch has a record with many failed deliveries. */
  private cautiousLimit: number | undefined;
  private isOver = false;
  private mayContinue = false;

  constructor(request: AcquireRequest, limit: number, maxDeliveryCount: number) {
    this.request = request;
    this.limit = limit;
    this.maxDeliveryCount = maxDeliveryCount;
  }

  get left(): number {
    return Math.max(0, this.limit - this.count);
  }

  get isDone(): boolean {
    return this.isOver || this.count >= this.limit;
  }

  startBatch(): void {
    const range = this.ranges.at(-1);
    const isLong = range !== undefined && range.last - range.first + 1 >= this.request.batchSize;
    if (isLong && !this.request.isStrict) this.mayContinue = false;
  }

  /**
   * Returns how many of `count` redelivered records the fetch may take. As in Kafka, records with many deliveries come
   * in ever smaller groups, and alone the last time. So one bad record does not use up the deliveries of its
   * neighbours.
   */
  allowed({ deliveryCount, origin }: Run, count: number): number {
    if (this.isOver || (this.request.isStrict && this.left === 0)) return 0;
    const { maxDeliveryCount } = this;
    const isLastTime = maxDeliveryCount > 2 && deliveryCount === maxDeliveryCount - 1;
    const cautiousFrom = Math.max(2, Math.ceil(maxDeliveryCount / 2));
    let allowed = this.request.isStrict ? Math.min(count, this.left) : count;
    if (deliveryCount >= cautiousFrom) {
      if (isLastTime && this.count > 0) return this.stop();
      if (this.cautiousLimit === undefined) {
        if (this.count > 0) return this.stop();
        this.cautiousLimit = isLastTime ? 1 : Math.max(1, origin >> (deliveryCount - cautiousFrom + 1));
      }
    }
    if (this.cautiousLimit !== undefined) {
      allowed = Math.min(allowed, this.cautiousLimit - this.count);
      if (this.count + allowed >= this.cautiousLimit) this.isOver = true;
    }
    return allowed;
  }

  private stop(): number {
    this.isOver = true;
    return 0;
  }

  /** Returns whether the records continue the last range. */
  add(first: number, last: number, deliveryCount: number): boolean {
    this.count += last - first + 1;
    const range = this.ranges.at(-1);
    const continues = this.mayContinue && range?.last === first - 1 && range.deliveryCount === deliveryCount;
    if (continues) range.last = last;
    else this.ranges.push({ first, last, deliveryCount });
    this.mayContinue = true;
    return continues;
  }
}

/** Collects state changes. Neighbours with the same new state are stored as one. */
class Changes implements Transition {
  readonly batches: { -readonly [Key in keyof StateBatch]: StateBatch[Key] }[] = [];

  add({ first, last, deliveryCount }: Run, state: RecordState, cause: DeadLetterCause | undefined): void {
    const previous = this.batches.at(-1);
    const continues =
      previous?.last === first - 1 &&
      previous.state === state &&
      previous.deliveryCount === deliveryCount &&
      previous.cause === cause;
    if (continues) previous.last = last;
    else this.batches.push({ first, last, state, deliveryCount, cause });
  }
}

function invalidState(message: string): KafkaError {
  return new KafkaError(Errors.INVALID_RECORD_STATE, message);
}
