import { invariant } from '../../../common/base/assert.ts';
import { add64, type LeaderEpoch, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { LogFields, Logger } from '../../../common/base/logger.ts';
import { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { MetadataRecord, MetadataRecordOf } from '../../metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../metadata/records/metadata-record-serde.ts';
import { checkRecordLevel } from '../../metadata/records/record-levels.ts';
import { LeaderRecoveryState } from '../../metadata/image/partition-registration.ts';
import type { WantedLog } from '../../../common/protocol/broker-health.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RaftClient } from '../../raft/raft-client.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { ControllerActivity } from '../controller-activity.ts';
import type { ControllerDecision } from '../controller-result.ts';
import { DeferredResponses } from './deferred-responses.ts';
import type { PartitionIndex } from '../partitions/partition-index.ts';

/** The records per batch for an operation that need not be atomic. */
const RECORDS_PER_BATCH = 5_000;

/** The part of the Raft client that the controller uses. */
export type ControllerLog = Pick<RaftClient, 'nodeId' | 'logEndOffset' | 'scheduleAppend' | 'resign'>;

/** The part of the metadata loader that the controller uses. The controller is one of its publishers. */
export interface CommittedMetadata {
  image(): MetadataImage;
  readonly inTransaction: boolean;
}

/** The state of an active controller during one leader epoch. */
export interface ActiveState {
  readonly epoch: LeaderEpoch;
  /** The image with all appended records, committed or not. */
  readonly image: MetadataImage;
  /** The offset of the next record. */
  readonly nextOffset: Offset;
  readonly lastWriteMs: number;
}

type MutableState = { -readonly [K in keyof ActiveState]: ActiveState[K] };

export interface WriterHooks {
  /** Runs whenever this node stops being the active controller. */
  onRenounced(): void;
  /** Whether `leader` is known to have all acknowledged records of a partition that has no leader. */
  losesNothing(image: MetadataImage, log: WantedLog, leader: number): boolean;
}

/**
 * Appends the active controller's records to the metadata log, and maintains the uncommitted image.
 *
 * An operation runs at once on the newest image, committed or not, and returns records. The next operation sees those
 * records applied. The response waits until the records are committed and published on this node, so the caller finds
 * the effect in the broker's image too. An operation without records waits for the earlier ones, since its response may
 * depend on them. A non-atomic operation on very many partitions runs in steps, each on the newest image, and other
 * operations run in between. On loss of leadership the uncommitted state is dropped and pending operations fail with
 * NOT_CONTROLLER, although their records may still be committed.
 *
 * The loader owns the committed image. This class holds a separate image only while records are uncommitted.
 */
export class ControllerLogWriter {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly log: ControllerLog;
  private readonly committed: CommittedMetadata;
  private readonly index: PartitionIndex;
  private readonly hooks: WriterHooks;
  private readonly deferred = new DeferredResponses();
  private state: MutableState | undefined;
  readonly activity = new ControllerActivity();

  /** `index` is kept at the newest image. */
  constructor(
    runtime: Runtime,
    logger: Logger,
    log: ControllerLog,
    committed: CommittedMetadata,
    index: PartitionIndex,
    hooks: WriterHooks,
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.log = log;
    this.committed = committed;
    this.index = index;
    this.hooks = hooks;
  }

  /** Undefined while this node is not the active controller. */
  get active(): ActiveState | undefined {
    return this.state;
  }

  /** Becomes the active controller in `epoch`, starting from the committed image. */
  claim(epoch: LeaderEpoch): void {
    const state = {
      epoch,
      image: this.committed.image(),
      nextOffset: this.log.logEndOffset(),
      lastWriteMs: this.nowMs(),
    };
    this.state = state;
    this.logger.info('became the active controller', { epoch, offset: state.nextOffset });
  }

  /** Appends the first records of a claim, and starts the index from them. */
  activate(records: readonly MetadataRecord[]): void {
    const state = this.mustBeActive();
    if (records.length > 0) this.appendTo(state, records, true);
    this.index.at(state.image.topics);
  }

  /** Stops being the active controller: this node has lost leadership, or leads in another epoch. */
  renounce(): void {
    const { state } = this;
    if (state === undefined) return;
    this.state = undefined;
    this.index.clear();
    this.hooks.onRenounced();
    this.logger.info('is no longer the active controller', { epoch: state.epoch });
    this.deferred.failAll(notController());
  }

  /** Everything up to this image is committed and published to this node. */
  onCommitted(image: MetadataImage): void {
    const { state } = this;
    if (state === undefined) return;
    // With nothing uncommitted, both images are equal. Keeping only one halves the memory.
    if (image.highestOffset >= sub64(state.nextOffset, 1)) {
      this.index.rebase(state.image.topics, image.topics);
      state.image = image;
    }
    this.deferred.completeUpTo(image.highestOffset);
  }

  /**
   * Runs one operation and resolves when its records are committed. After `timeoutMs` it fails with REQUEST_TIMED_OUT,
   * although the records may still be committed. As in Kafka, nothing runs if `timeoutMs` is 0 or less.
   */
  write<T>(
    name: string,
    timeoutMs: number | undefined,
    operation: (state: ActiveState) => ControllerDecision<T>,
  ): Promise<T> {
    const { state } = this;
    if (state === undefined) return Promise.reject(notController());
    if (timeoutMs !== undefined && timeoutMs <= 0) return Promise.reject(timedOut(name, timeoutMs));
    const deadlineMs = this.nowMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
    return new Promise((resolve, reject) => {
      const timer =
        timeoutMs === undefined
          ? undefined
          : this.runtime.timers.after(timeoutMs, () => reject(timedOut(name, timeoutMs)));
      const fail = (error: unknown): void => {
        timer?.cancel();
        reject(error);
      };
      const run = (step: (state: ActiveState) => ControllerDecision<T>, dueMs?: number): void => {
        const begunMs = this.nowMs();
        this.activity.queueTimes.record(begunMs - (dueMs ?? begunMs));
        let decision: ControllerDecision<T>;
        try {
          decision = this.decide(name, state, step);
        } catch (error) {
          fail(error);
          return;
        }
        const endedMs = this.nowMs();
        this.activity.processingTimes.record(endedMs - begunMs);
        if ('rest' in decision) {
          const { rest, pauseMs = 0 } = decision;
          const next = (): void => run(({ image, nextOffset }) => rest(image, nextOffset), endedMs + pauseMs);
          if (pauseMs === 0) this.runtime.timers.soon(next);
          else this.runtime.timers.after(pauseMs, () => this.nowMs() < deadlineMs && next());
          return;
        }
        const { response } = decision;
        const done = (): void => {
          timer?.cancel();
          resolve(response);
        };
        const offset = sub64(state.nextOffset, 1);
        if (this.committed.image().highestOffset >= offset) done();
        else this.deferred.add(offset, error => (error === undefined ? done() : fail(error)));
      };
      run(operation);
    });
  }

  /** Runs an operation, or a step of it, and appends its records. */
  private decide<T>(
    name: string,
    state: MutableState,
    operation: (state: ActiveState) => ControllerDecision<T>,
  ): ControllerDecision<T> {
    // Leadership may have been lost, and won again, since the step before.
    if (this.state !== state) throw notController();
    try {
      this.skipOthersRecords(state);
      const decision = operation(state);
      this.appendTo(state, decision.records, 'atomic' in decision && decision.atomic);
      return decision;
    } catch (error) {
      if (!(error instanceof KafkaError)) {
        this.activity.errors++;
        this.logger.error('an operation failed', { name, error: String(error) });
      }
      throw error;
    }
  }

  /** Appends the records of a background task, without waiting for the commit. Throws NOT_CONTROLLER. */
  append(records: readonly MetadataRecord[], atomic: boolean): void {
    this.appendTo(this.mustBeActive(), records, atomic);
  }

  /** Appends the records and moves the uncommitted image on. */
  private appendTo(state: MutableState, records: readonly MetadataRecord[], atomic: boolean): void {
    if (records.length === 0) return;
    const size = atomic ? records.length : RECORDS_PER_BATCH;
    for (let start = 0; start < records.length; start += size) {
      const batch = records.slice(start, start + size);
      const delta = new MetadataDelta(state.image);
      for (const record of batch) delta.replay(record);
      const imageUpTo = (lastContainedOffset: Offset): MetadataImage =>
        delta.apply({
          lastContainedOffset,
          lastContainedEpoch: state.epoch,
          lastContainedLogTimeMs: this.runtime.clock.wallMs(),
        });
      this.skipOthersRecords(state);
      const expected = add64(state.nextOffset, batch.length - 1);
      let image = imageUpTo(expected);
      for (const record of batch) {
        checkRecordLevel(record, image.features.metadataVersion);
        if (record.type === 'PartitionChangeRecord') this.checkElection(record, state.image);
      }
      const lastOffset = this.schedule(state, batch.map(encodeMetadataRecord));
      invariant(lastOffset >= expected, 'M6', () => `records ended at ${lastOffset}, before ${expected}`);
      // A Raft control record may have been queued between the controller's last record and these.
      if (lastOffset !== expected) image = imageUpTo(lastOffset);
      if (delta.topics !== undefined) this.index.advance(delta.topics, image.topics);
      state.image = image;
      state.nextOffset = add64(lastOffset, 1);
      state.lastWriteMs = this.nowMs();
    }
  }

  /** The quorum may have written records of its own since. */
  private skipOthersRecords(state: MutableState): void {
    state.nextOffset = max64(state.nextOffset, this.log.logEndOffset());
  }

  /** Logs a change that may lose records, and counts it as an unclean election. */
  warnOfLoss(message: string, fields: LogFields): void {
    this.activity.uncleanElections++;
    this.activity.lastUncleanElectionMs = this.nowMs();
    this.logger.warn(message, fields);
  }

  /** An only replica is elected uncleanly after each crash. That does not count. */
  private checkElection({ data }: MetadataRecordOf<'PartitionChangeRecord'>, before: MetadataImage): void {
    const { topicId, partitionId: partition, leader } = data;
    const topic = before.topics.topicById(topicId);
    const old = topic?.partitions[partition];
    if (topic === undefined || old === undefined || (data.replicas ?? old.replicas).length < 2) return;
    // A partition may still be recovering from an earlier election, and then the record does not repeat that state.
    // A change that ends the recovery may also add its new leader to the ISR.
    const { RECOVERING, RECOVERED } = LeaderRecoveryState;
    const isStillRecovering =
      old.leaderRecoveryState === RECOVERING && data.leaderRecoveryState !== RECOVERED;
    const isUnclean =
      data.leaderRecoveryState === RECOVERING ||
      (isStillRecovering && ![...old.isr, ...old.elr].includes(leader));
    if (leader < 0 || !isUnclean) return;
    if (this.hooks.losesNothing(before, { topicId, partition, leaderEpoch: old.leaderEpoch }, leader)) return;
    const message = 'elected a leader that may lack records: those that only others have are lost';
    this.warnOfLoss(message, { topic: topic.name, partition, leader });
  }

  private schedule(state: MutableState, values: readonly Buffer[]): Offset {
    try {
      return this.log.scheduleAppend(state.epoch, values);
    } catch (error) {
      // The Raft client can lose leadership before the controller is notified.
      if (error instanceof KafkaError && error.code === Errors.NOT_LEADER_OR_FOLLOWER) {
        this.renounce();
        throw notController();
      }
      throw error;
    }
  }
  /** Runs a background operation at once, without waiting for the commit. Does nothing on an inactive controller. */
  unasked(name: string, operation: (active: ActiveState) => void): void {
    const { active } = this;
    if (active === undefined) return;
    try {
      operation(active);
    } catch (error) {
      this.giveUp(name, error);
    }
  }

  /** Abandons a task after a loss of leadership; the next controller redoes it. Rethrows errors that are bugs. */
  giveUp(name: string, error: unknown): void {
    if (!(error instanceof KafkaError)) throw error;
    if (error.code === Errors.NOT_CONTROLLER) return;
    this.activity.errors++;
    this.logger.error('what the controller does by itself has failed', { name, error: error.message });
  }
  private mustBeActive(): MutableState {
    if (this.state === undefined) throw notController();
    return this.state;
  }

  private nowMs(): number {
    return this.runtime.clock.monotonicMs();
  }
}

export function notController(): KafkaError {
  return new KafkaError(Errors.NOT_CONTROLLER, 'this node is not the active controller');
}

function timedOut(name: string, timeoutMs: number): KafkaError {
  return new KafkaError(Errors.REQUEST_TIMED_OUT, `${name} was not committed within ${timeoutMs} ms`);
}
