import { invariant } from '../../../common/base/assert.ts';
import { type HealingRecorder, logHealing, type OpenHealing } from '../../../common/base/healing.ts';
import {
  add64,
  diff64,
  type LeaderEpoch,
  min64,
  type Offset,
  type Timestamp,
} from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { type AppendedPayload, encodeEntry } from './entry-encoder.ts';
import { ListenerPump } from './listener-pump.ts';
import { LocalSnapshots } from './local-snapshots.ts';
import type { LogEntry } from '../core/log-summary.ts';
import { readLogSummary } from '../storage/log-summary-reader.ts';
import { MessageReceiver } from './message-receiver.ts';
import { MessageSender } from './message-sender.ts';
import { QuorumActivity } from './quorum-activity.ts';
import { type ElectionState, NO_ELECTION } from '../core/quorum-state.ts';
import type { QuorumStateStore } from '../storage/quorum-state-store.ts';
import type {
  LeaderAndEpoch,
  OffsetAndEpoch,
  RaftClient,
  RaftListener,
  SnapshotWriter,
} from '../raft-client.ts';
import { RaftCore } from '../core/raft-core.ts';
import type { RaftMessage } from '../core/raft-message.ts';
import type { RaftTransport } from './raft-transport.ts';
import type { AppendBatch, QuorumStatus, RaftCoreOptions, RaftEvent, Ready } from '../core/ready.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';
import { type SnapshotChunk, SnapshotInstaller } from './snapshot-installer.ts';
import { StepWatches } from './step-watches.ts';
import { UnstoredTail } from './unstored-tail.ts';
import { type VoterChangeOptions, VoterChangeRequest } from './voter-change-request.ts';
import type { VoterChange } from '../core/voter-changes.ts';
import type { ReplicaKey, VoterNode, VoterSet } from '../voter-set.ts';

export interface RaftDriverOptions extends Omit<RaftCoreOptions, 'random' | 'firstCorrelationId'> {
  /** The voters of `controller.quorum.voters`. Empty if records in the log or in the formatted snapshot name them. */
  readonly staticVoters: VoterSet;
  /** The most bytes of record values in one batch. Kafka's limit, 8 MiB, if left out. */
  readonly maxBatchBytes?: number;
  /** How often old snapshots and the log that they cover are removed. The same happens after each new snapshot. */
  readonly cleanIntervalMs?: number;
  /** Called when the driver has stopped for good, by a failed write or a broken invariant. The process should end. */
  readonly onFatal: (error: Error) => void;
  readonly healing?: HealingRecorder | undefined;
}

export interface RaftDriverParts {
  readonly log: ReplicatedLog;
  readonly store: QuorumStateStore;
  readonly transport: RaftTransport;
}

const DEFAULT_MAX_BATCH_BYTES = 8 * 1024 * 1024;
/** The same error about the same peer is logged at most once in this time. */
const LOG_PERIOD_MS = 30_000;
/** How often a full disk is asked for room, in ms. */
const ROOM_CHECK_MS = 1_000;

/**
 * Executes the orders of the core, in an order that keeps Raft's promises: a message is sent only when all that it
 * states is durable.
 *
 *     scheduleAppend ─┐ (all of a turn)
 *     message ────────┼─> core.step ─> quorum-state fsynced ─> truncate, append ─> messages sent
 *     timer ──────────┘        ^                                     │
 *                              └── flushed <── one fsync at a time <─┘   then: high watermark, listeners
 *
 * All appends of one turn of the event loop are one write. Appends that arrive during an fsync share the next one. A
 * failed write or fsync stops the driver and is never tried again. The exception is a write to a full disk: the orders
 * then wait in an {@link UnstoredTail}, and the core promises nothing until they are written.
 */
export class RaftDriver implements RaftClient {
  readonly activity = new QuorumActivity();
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: RaftDriverOptions;
  private readonly log: ReplicatedLog;
  private readonly store: QuorumStateStore;
  private readonly sender: MessageSender;
  private readonly receiver: MessageReceiver;
  private readonly installer: SnapshotInstaller;
  private readonly snapshots: LocalSnapshots;
  private readonly listeners: ListenerPump;
  private readonly watches: StepWatches;
  private leaderListener: () => void = () => {};
  private core!: RaftCore;
  private phase: 'new' | 'running' | 'stopped' | 'failed' = 'new';

  /** Events for the next steps. */
  private readonly events: RaftEvent[] = [];
  private stepping = false;
  private timer: Timer | undefined;
  private timerAtMs = Number.POSITIVE_INFINITY;

  /** Batches that {@link scheduleAppend} has accepted in this turn. */
  private staged: AppendBatch[] = [];
  private stagedRecords = 0;
  /** The fsync that is under way. */
  private flush: Promise<void> | undefined;
  /** Set while the disk is full. */
  private unstored: UnstoredTail | undefined;
  /** How often the disk has become full. */
  private fullCount = 0;
  private roomTimer: Timer | undefined;

  constructor(runtime: Runtime, logger: Logger, options: RaftDriverOptions, parts: RaftDriverParts) {
    const { log, store, transport } = parts;
    this.runtime = runtime;
    this.logger = logger.child('raft');
    this.options = options;
    this.log = log;
    this.store = store;
    const limitedLogger = new LimitedLogger(this.logger, () => this.nowMs(), LOG_PERIOD_MS);
    const fail = (error: unknown): void => this.fail(error);
    const isRunning = (): boolean => this.isRunning;
    const highWatermark = (): Offset | undefined => this.core.highWatermark;
    this.receiver = new MessageReceiver(limitedLogger);
    this.installer = new SnapshotInstaller(log, limitedLogger);
    this.snapshots = new LocalSnapshots(
      runtime,
      this.logger,
      log,
      {
        isRunning,
        highWatermark,
        votersBelow: offset => this.core.log.votersBelow(offset),
        dispatch: event => this.dispatch(event),
        fail,
      },
      options.cleanIntervalMs,
    );
    this.sender = new MessageSender(log, this.snapshots, transport, fail);
    this.listeners = new ListenerPump(runtime.timers, log, {
      isRunning,
      highWatermark,
      read: (offset, maxBytes) => this.unstored?.read(offset) ?? log.read(offset, maxBytes),
      leaderAndEpoch: () => this.core.leaderAndEpoch,
      epochStartOffset: () => this.core.epochStartOffset,
      fail,
    });
    this.watches = new StepWatches(runtime.timers);
    this.options.healing?.addSource(() => (this.unstored === undefined ? [] : [fullDiskOf(this.nodeId)]));
  }

  // Start and end.

  /**
   * Reads the control records of the log and joins the quorum. A sole voter leads when the promise resolves; its
   * listeners hear of that when the start of its epoch is durable.
   */
  async start(): Promise<void> {
    invariant(this.phase === 'new', 'driver', 'started twice');
    const { log } = this;
    const { random } = this.runtime;
    if (log.truncateToLatestSnapshot())
      this.logger.warn(
        'the newest snapshot is ahead of the log, which now begins at the end of this snapshot',
      );
    const summary = await readLogSummary(log, this.options.staticVoters);
    // The core counts the whole log as durable at the start. Part of it may be in the page cache only.
    await log.flush();
    this.core = new RaftCore(
      {
        ...this.options,
        random: bound => random.below(bound),
        firstCorrelationId: random.below(0x4000_0000),
      },
      { election: this.store.read() ?? NO_ELECTION, log: summary },
      this.nowMs(),
    );
    this.phase = 'running';
    this.activity.leaderChanged(undefined, this.nowMs());
    this.snapshots.startCleaning();
    this.runSteps(() => this.core.start(this.nowMs()));
  }

  async shutdown(): Promise<void> {
    if (!this.isRunning) return;
    this.listeners.beginShutdown();
    this.appendStaged();
    while (this.flush !== undefined) await this.flush;
    if (!this.isRunning) return;
    if (this.core.voters.size > 1 && this.core.isLeader) {
      this.resign(this.core.epoch);
      await this.handedOver();
    }
    if (!this.isRunning) return;
    this.stop('stopped');
    while (this.flush !== undefined) await this.flush;
    await this.log.close();
  }

  /** Resolves when all voters know that this leader has resigned, when another one leads, or after a timeout. */
  private handedOver(): Promise<void> {
    return new Promise(resolve => {
      const isDone = (): boolean => {
        if (this.isRunning && !this.core.hasHandedOver) return false;
        resolve();
        return true;
      };
      this.watches.add(isDone, this.options.requestTimeoutMs, resolve);
    });
  }

  private fail(error: unknown): void {
    if (this.phase === 'failed' || this.phase === 'stopped') return;
    this.stop('failed');
    const cause = error instanceof Error ? error : new Error(String(error));
    this.logger.error('the metadata quorum stops on this node', { error: cause.message });
    this.listeners.beginShutdown();
    this.options.onFatal(cause);
  }

  private stop(phase: 'stopped' | 'failed'): void {
    this.phase = phase;
    this.timer?.cancel();
    this.roomTimer?.cancel();
    this.snapshots.stopCleaning();
    this.installer.close();
    this.staged = [];
    this.events.length = 0;
    this.watches.check();
  }

  // The state of the quorum. Only `nodeId`, `hasStarted` and `isRunning` may be read before the start.

  get nodeId(): number {
    return this.options.self.id;
  }

  get hasStarted(): boolean {
    return this.phase !== 'new';
  }

  /** Whether the driver has started, and has neither stopped nor failed. */
  get isRunning(): boolean {
    return this.phase === 'running';
  }

  leaderAndEpoch(): LeaderAndEpoch {
    return this.core.leaderAndEpoch;
  }

  highWatermark(): Offset | undefined {
    return this.core.highWatermark;
  }

  logEndOffset(): Offset {
    return this.core.log.endOffset;
  }

  /**
   * The newest batches, which some listener has not got yet. They may be uncommitted, and may still be truncated. If
   * the listeners are far behind, the older ones are missing.
   */
  get undeliveredBatches(): ListenerPump['undelivered'] {
    return this.listeners.undelivered;
  }

  /** The batch at offset 0; `undefined` if the log does not have it, or the driver does not run. */
  readFirstBatch(): Buffer | Promise<Buffer> | undefined {
    const { log } = this;
    const hasBatch = this.isRunning && log.startOffset === 0 && log.endOffset > 0;
    return hasBatch ? this.snapshots.readForPeer(0, 1) : undefined;
  }

  status(): QuorumStatus {
    return this.core.status();
  }

  /** The newest voter set in the log, committed or not. */
  get voters(): VoterSet {
    return this.core.voters;
  }

  get isVoter(): boolean {
    return this.core.isVoter;
  }

  /** See `RaftReplica.isConfirmed`. */
  get isConfirmed(): boolean {
    return this.core.isConfirmed;
  }

  /** Lets the replica act as a voter. The caller has evidence that no other process does so under its key. */
  confirm(): void {
    this.dispatch({ type: 'confirm' });
  }

  /** Whether a committed voter set that the log still has names the replica. */
  hasCommittedVoter(replica: ReplicaKey): boolean {
    return this.core.log.hadVoterBelow(replica, this.core.highWatermark ?? 0);
  }

  /** The level of `kraft.version`. From level 1 on the voters are records in the log and may change. */
  get kraftVersion(): number {
    return this.core.log.voters.kraftVersion;
  }

  /** Calls `listener` after each change of leader or epoch. Replaces the listener that was set before. */
  watchLeader(listener: () => void): void {
    this.leaderListener = listener;
  }

  /** Calls `listener` when the latest snapshot turns out to be corrupt. It should create a new one. */
  watchCorruptSnapshot(listener: () => void): void {
    this.snapshots.onCorrupt = listener;
  }

  register(listener: RaftListener): void {
    this.listeners.register(listener);
  }

  unregister(listener: RaftListener): void {
    this.listeners.unregister(listener);
  }

  resign(epoch: LeaderEpoch, lastChoices: readonly number[] = []): void {
    this.dispatch({ type: 'resign', epoch, lastChoices });
  }

  // Appends and snapshots of this node.

  scheduleAppend(epoch: LeaderEpoch, records: readonly Buffer[]): Offset {
    if (!this.isRunning || !this.core.isLeader || epoch !== this.core.epoch) {
      throw new KafkaError(
        Errors.NOT_LEADER_OR_FOLLOWER,
        `this node does not lead the metadata quorum in epoch ${epoch}`,
      );
    }
    if (records.length === 0) throw new RangeError('a batch needs a record');
    const size = records.reduce((sum, record) => sum + record.length, 0);
    const limit = this.options.maxBatchBytes ?? DEFAULT_MAX_BATCH_BYTES;
    if (size > limit) {
      throw new KafkaError(
        Errors.RECORD_LIST_TOO_LARGE,
        `the batch has ${size} bytes of records, and the limit is ${limit}`,
      );
    }
    const payload: AppendedPayload = {
      type: 'values',
      values: [...records],
      timestamp: this.runtime.clock.wallMs(),
    };
    if (this.staged.length === 0) this.runtime.timers.soon(() => this.appendStaged());
    this.staged.push({ recordCount: records.length, payload });
    this.stagedRecords += records.length;
    return add64(this.core.log.endOffset, this.stagedRecords - 1);
  }

  createSnapshot(id: OffsetAndEpoch, lastContainedLogTimestamp: Timestamp): SnapshotWriter | undefined {
    return this.unstored === undefined ? this.snapshots.create(id, lastContainedLogTimestamp) : undefined;
  }

  latestSnapshotId(): OffsetAndEpoch | undefined {
    return this.log.latestSnapshotId();
  }

  // Changes of the voters.

  /**
   * Adds a voter as soon as it has reached the leader's epoch and no other change is under way. Rejects with a
   * `KafkaError`:
   * - NOT_LEADER_OR_FOLLOWER, also if leadership is lost before the change is committed, which may still happen then;
   * - UNSUPPORTED_VERSION if the voters are configuration;
   * - DUPLICATE_VOTER;
   * - REQUEST_TIMED_OUT.
   */
  addVoter(voter: VoterNode, options: VoterChangeOptions): Promise<void> {
    return this.changeVoters({ type: 'addVoter', voter }, options);
  }

  /**
   * Removes a voter; a leader that removes itself then resigns. Rejects as {@link addVoter}, and with VOTER_NOT_FOUND,
   * or INVALID_REQUEST for the last voter.
   */
  removeVoter(voter: ReplicaKey, options: VoterChangeOptions): Promise<void> {
    return this.changeVoters({ type: 'removeVoter', voter }, options);
  }

  /**
   * Replaces the endpoints and the supported versions of a voter. Rejects as {@link addVoter}, and with
   * VOTER_NOT_FOUND, or INVALID_REQUEST if the voter does not support the level of `kraft.version` in use.
   */
  updateVoter(voter: VoterNode, options: VoterChangeOptions): Promise<void> {
    return this.changeVoters({ type: 'updateVoter', voter }, options);
  }

  /**
   * Raises `kraft.version` and writes `voters`, the voters of the configuration, into the log as records. The records
   * are appended, not yet committed, when it returns. Returns Kafka's error code if that cannot be done now.
   */
  upgradeVoters(voters: VoterSet, kraftVersion: number): number | undefined {
    return this.tryChange({ type: 'upgradeVoters', voters, kraftVersion });
  }

  private changeVoters(change: VoterChange, options: VoterChangeOptions): Promise<void> {
    const request = new VoterChangeRequest(change, options, {
      core: this.core,
      isRunning: () => this.isRunning,
      tryChange: tried => this.tryChange(tried),
    });
    return request.run(this.watches);
  }

  /** Appends the records of the change if it can be made now. Returns Kafka's error code if not. */
  private tryChange(change: VoterChange): number | undefined {
    let refused: number | undefined = Errors.NOT_LEADER_OR_FOLLOWER;
    // The staged batches come first in the log: scheduleAppend has returned their offsets.
    this.appendStaged();
    if (!this.isRunning) return refused;
    this.runSteps(() => {
      const ready = this.core.step(change, this.nowMs());
      refused = ready.refused;
      return ready;
    });
    return refused;
  }

  // Messages.

  /** Takes a message from another replica. `records`: the bytes that came with a FetchResponse. */
  receive(message: RaftMessage, records: Buffer | undefined): void {
    this.dispatch(this.receiver.eventOf(message, records, this.core));
  }

  /**
   * The transport could not send a request, or its connection closed before the response came. `refused`: the host of
   * the peer refuses connections, so its process is not running.
   */
  requestFailed(peer: number, correlationId: number, refused = false): void {
    this.dispatch({ type: 'requestFailed', peer, correlationId, refused });
  }

  // Steps.

  private nowMs(): number {
    return this.runtime.clock.monotonicMs();
  }

  private dispatch(event: RaftEvent): void {
    if (!this.isRunning) return;
    this.events.push(event);
    if (!this.stepping) this.runSteps();
  }

  /** Runs steps until no event is left. The effects of a step may add events. */
  private runSteps(first?: () => Ready): void {
    this.stepping = true;
    try {
      if (first !== undefined) this.execute(first());
      for (let event = this.events.shift(); event !== undefined; event = this.events.shift()) {
        // The staged batches go first: the core may append records of its own in this step, and scheduleAppend has
        // returned the offsets of the batches.
        if (event.type !== 'append' && this.staged.length > 0) this.stepStaged();
        this.execute(this.core.step(event, this.nowMs()));
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.stepping = false;
    }
    if (!this.isRunning) return;
    this.startFlush();
    this.listeners.schedule();
    this.watches.check();
  }

  /** Appends the staged batches now. Any event does that; a tick does nothing else. */
  private appendStaged(): void {
    if (this.staged.length > 0) this.dispatch({ type: 'tick' });
  }

  private stepStaged(): void {
    const batches = this.staged;
    this.staged = [];
    this.stagedRecords = 0;
    // Without leadership the batches are dropped. Listeners hear that this node no longer leads the epoch, and that
    // means that these batches will not be committed.
    if (!this.core.isLeader) return;
    this.execute(this.core.step({ type: 'append', epoch: this.core.epoch, batches }, this.nowMs()));
  }

  /** Executes the orders of a step. The order of the statements matters: see the comment on the class. */
  private execute(ready: Ready): void {
    const { log, fullCount } = this;
    if (ready.persist !== undefined) this.persist(ready.persist);
    if (ready.truncateTo !== undefined) {
      this.unstored?.truncateTo(ready.truncateTo);
      if (ready.truncateTo <= log.endOffset) log.truncateToEndOffset(ready.truncateTo);
      this.listeners.truncatedTo(ready.truncateTo);
    }
    if (ready.leaderAndEpoch !== undefined)
      this.activity.leaderChanged(ready.leaderAndEpoch.leaderId, this.nowMs());
    if (ready.appends.length > 0) this.append(ready.appends);
    if (ready.snapshotChunk !== undefined) this.writeSnapshotChunk(ready.snapshotChunk);
    if (ready.highWatermark !== undefined) {
      log.updateHighWatermark(min64(ready.highWatermark, log.endOffset));
      this.activity.committed(ready.highWatermark, this.nowMs());
    }
    if (ready.leaderAndEpoch !== undefined) {
      this.logger.info('the metadata quorum has a new epoch or leader', { ...ready.leaderAndEpoch });
    }
    const isStored = this.fullCount === fullCount;
    for (const message of isStored ? ready.messages : ready.messages.flatMap(withoutPromise))
      this.sender.send(message);
    this.setTimer(ready.nextDeadlineMs);
    if (ready.leaderAndEpoch !== undefined) this.leaderListener();
    // The core must know of the full disk before it handles any other event.
    if (!isStored) this.execute(this.core.step({ type: 'room', hasRoom: false }, this.nowMs()));
  }

  private persist(election: ElectionState): void {
    const isStored = this.ifRoom(() => this.storeElection(election));
    if (!isStored) this.unstored!.election = election;
  }

  private storeElection(election: ElectionState): void {
    this.store.write(election, this.core.log.voters.kraftVersion, this.core.voters);
  }

  /** Writes all entries at once. They are durable after the next flush. */
  private append(entries: readonly LogEntry[]): void {
    const { log, core } = this;
    const chunks: Buffer[] = [];
    for (const entry of entries) {
      const { bytes, batch } = encodeEntry(entry, this.runtime.clock);
      chunks.push(bytes);
      this.listeners.appended(batch);
    }
    const { baseOffset } = entries[0]!;
    const { lastOffset } = entries.at(-1)!;
    if (!this.ifRoom(() => this.write(chunks, baseOffset, lastOffset)))
      this.unstored!.add(chunks.filter((_, index) => entries[index]!.baseOffset >= log.endOffset));
    const count = diff64(lastOffset, baseOffset) + 1;
    if (core.isLeader) this.activity.appended(count, lastOffset, this.nowMs());
    else this.activity.fetchedRecords += count;
  }

  private write(chunks: readonly Buffer[], baseOffset: Offset, lastOffset: Offset): void {
    const { log, core } = this;
    const records = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
    if (core.isLeader && baseOffset === core.epochStartOffset) log.initializeLeaderEpoch(core.epoch);
    const range = core.isLeader
      ? log.appendAsLeader(records, core.epoch)
      : log.appendAsFollower(records, core.epoch);
    invariant(
      range.firstOffset === baseOffset && range.lastOffset === lastOffset,
      'M3',
      () => `the log took offsets ${range.firstOffset} to ${range.lastOffset}`,
    );
  }

  // A full disk.

  /** Runs `write` unless the disk is full. Returns whether it has succeeded. */
  private ifRoom(write: () => void): boolean {
    if (this.unstored !== undefined) return false;
    try {
      write();
      return true;
    } catch (error) {
      this.onWriteFailed(error);
      return false;
    }
  }

  /** Rethrows `error` unless the disk is full. A sole voter has nobody to follow, and stops in that case too. */
  private onWriteFailed(error: unknown): void {
    if (!this.log.isOutOfRoom(error) || this.core.voters.isOnly(this.options.self)) throw error;
    if (this.unstored !== undefined) return;
    this.unstored = new UnstoredTail();
    this.fullCount++;
    const { act, subject, message, evidence } = fullDiskOf(this.nodeId);
    logHealing(
      { logger: this.logger, healing: this.options.healing },
      act,
      subject,
      message,
      { ...evidence, state: this.core.stateName, error: String(error) },
      'error',
    );
    this.storeLater(ROOM_CHECK_MS);
  }

  private storeLater(delayMs: number): void {
    this.roomTimer = this.runtime.timers.after(delayMs, () => {
      try {
        this.storeTail(this.unstored!);
      } catch (error) {
        if (this.log.isOutOfRoom(error)) this.storeLater(ROOM_CHECK_MS);
        else this.fail(error);
      }
    });
  }

  /** Does one step of writing the tail. The core hears of the room after the last one. */
  private storeTail(tail: UnstoredTail): void {
    const { log, core } = this;
    if (!log.checkRoom()) {
      this.storeLater(ROOM_CHECK_MS);
      return;
    }
    if (tail.election !== undefined) this.storeElection(tail.election);
    tail.election = undefined;
    if (tail.hasBatches) tail.writeSome(log, core.epoch);
    if (tail.hasBatches) {
      this.storeLater(0);
      return;
    }
    invariant(log.endOffset === core.log.endOffset, 'M3', () => `the stored log ends at ${log.endOffset}`);
    if (core.highWatermark !== undefined) log.updateHighWatermark(core.highWatermark);
    this.unstored = undefined;
    this.logger.info('the disk of the metadata log has room again: this node takes its part in the quorum');
    this.dispatch({ type: 'room', hasRoom: true });
  }

  private writeSnapshotChunk(chunk: SnapshotChunk): void {
    let event: RaftEvent | undefined;
    try {
      // A full disk is tried too: the snapshot may fit, and then makes room by replacing the log.
      event = this.installer.write(chunk, this.core.leaderAndEpoch.leaderId);
    } catch (error) {
      this.onWriteFailed(error);
      this.installer.close();
      event = { type: 'snapshotRefused' };
    }
    if (event === undefined) return;
    if (event.type === 'snapshotInstalled') {
      this.listeners.replacedBySnapshot();
      this.unstored?.truncateTo(0);
    }
    // The core must know of the new log before it handles any other event.
    this.events.unshift(event);
  }

  /** Begins an fsync if the log has records that need one. There is one at a time. */
  private startFlush(): void {
    const summary = this.core.log;
    if (this.flush !== undefined || !this.isRunning || this.unstored !== undefined) return;
    if (summary.durableEndOffset === summary.endOffset) return;
    const { endOffset, truncations } = summary;
    const { fullCount } = this;
    this.flush = this.log.flush().then(
      () => {
        this.flush = undefined;
        // The log abandons its flush when it undoes a write for which there was no room.
        this.dispatch(
          this.fullCount === fullCount ? { type: 'flushed', endOffset, truncations } : { type: 'tick' },
        );
      },
      (error: unknown) => {
        this.flush = undefined;
        if (!this.isRunning) return;
        this.runSteps(() => {
          this.onWriteFailed(error);
          return this.core.step({ type: 'room', hasRoom: false }, this.nowMs());
        });
      },
    );
  }

  private setTimer(atMs: number): void {
    if (atMs === this.timerAtMs) return;
    this.timer?.cancel();
    this.timer = undefined;
    this.timerAtMs = atMs;
    if (atMs === Number.POSITIVE_INFINITY || !this.isRunning) return;
    this.timer = this.runtime.timers.after(Math.max(0, atMs - this.nowMs()), () => {
      this.timerAtMs = Number.POSITIVE_INFINITY;
      this.dispatch({ type: 'tick' });
    });
  }
}

/**
 * A message of a step whose orders were not stored. Requests are dropped, and responses carry no vote and no records.
 */
function withoutPromise(message: RaftMessage): RaftMessage[] {
  switch (message.type) {
    case 'voteResponse':
      return [{ ...message, voteGranted: false }];
    case 'fetchResponse': {
      const { readFrom: _, ...rest } = message;
      return [rest];
    }
    case 'beginQuorumEpochResponse':
    case 'endQuorumEpochResponse':
    case 'fetchSnapshotResponse':
      return [message];
    default:
      return [];
  }
}

function fullDiskOf(nodeId: number): OpenHealing {
  return {
    act: 'handover',
    state: 'blocked',
    subject: { type: 'broker', name: String(nodeId) },
    message:
      'the disk of the metadata log is full: this node keeps new metadata in memory, and neither votes nor leads',
    evidence: { nodeId },
    advice: 'Free space on the disk of metadata.log.dir. The node needs no restart.',
  };
}
