import type { BrokerEpoch, LeaderEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { topicPartitionKey } from '../../log/format/topic-partition.ts';
import { Errors, errorCodeOf, errorName } from '../../../common/protocol/errors.ts';
import type {
  AlterPartitionRequest,
  AlterPartitionResponse,
} from '../../../common/protocol/messages/56-alter-partition.ts';
import type { Infer, Input } from '../../../common/protocol/schema.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import type { BrokerState } from './partition-state.ts';

/**
 * Sends a request to the active controller, following controller changes. It may take long. After a rejection it is
 * unknown whether the request took effect. `body` gets the API version: v3 carries broker epochs.
 */
export type SendAlterPartition = (
  body: (version: number) => Input<typeof AlterPartitionRequest>,
) => Promise<Infer<typeof AlterPartitionResponse>>;

/** A new ISR that a leader proposes. */
export interface IsrProposal {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid;
  readonly leaderEpoch: LeaderEpoch;
  /** The partition epoch that the proposal is based on, for compare-and-set (R6). */
  readonly partitionEpoch: number;
  readonly isr: readonly BrokerState[];
}

/** The controller's answer to a proposal. */
export type AlterPartitionResult =
  | {
      readonly errorCode: typeof Errors.NONE;
      readonly leaderId: number;
      readonly leaderEpoch: LeaderEpoch;
      readonly isr: readonly number[];
      readonly partitionEpoch: number;
    }
  | { readonly errorCode: number };

export interface AlterPartitionManagerOptions {
  readonly brokerId: number;
  readonly brokerEpoch: () => BrokerEpoch;
  readonly send: SendAlterPartition;
}

interface Waiting {
  readonly proposal: IsrProposal;
  readonly callback: (result: AlterPartitionResult) => void;
  isSent: boolean;
}

/** The delay before resending a proposal that the controller could not decide, in ms. */
const RETRY_MS = 50;
/** Error codes that are final: resending the proposal would get the same answer. */
const DECISIONS: ReadonlySet<number> = new Set([
  Errors.NONE,
  Errors.OPERATION_NOT_ATTEMPTED,
  Errors.INELIGIBLE_REPLICA,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.UNKNOWN_TOPIC_ID,
  Errors.FENCED_LEADER_EPOCH,
  Errors.INVALID_UPDATE_VERSION,
  Errors.INVALID_REQUEST,
  Errors.NEW_LEADER_ELECTED,
]);
const FIRST_VERSION_OF_BROKER_EPOCHS = 3;

/**
 * Sends the ISR proposals of all partitions that this broker leads. One request is in flight at a time, and later
 * proposals go into the next one: thousands of partitions that lose a follower at once need two requests.
 */
export class AlterPartitionManager {
  private readonly timers: Timers;
  private readonly logger: Logger;
  private readonly options: AlterPartitionManagerOptions;
  /** Unanswered proposals, in flight or queued, by topic id and partition. */
  private readonly waiting = new Map<string, Waiting>();
  /** Counts of ISR changes since startup, and of proposals that the controller rejected. */
  readonly counts = { expands: 0, shrinks: 0, failures: 0 };
  private isScheduled = false;
  private isInFlight = false;
  private closed = false;

  constructor(timers: Timers, logger: Logger, options: AlterPartitionManagerOptions) {
    this.timers = timers;
    this.logger = logger;
    this.options = options;
  }

  /**
   * Proposes an ISR. `callback` is called once, never from inside this call, unless the manager is closed or a proposal
   * of a later leader epoch takes its place before it is sent. False if the partition has a proposal under way; nothing
   * is done then.
   */
  submit(proposal: IsrProposal, callback: (result: AlterPartitionResult) => void): boolean {
    const key = keyOf(proposal.topicId, proposal.topicPartition.partition);
    if (this.waiting.get(key)?.isSent) return false;
    this.waiting.set(key, { proposal, callback, isSent: false });
    this.schedule();
    return true;
  }

  close(): void {
    this.closed = true;
    this.waiting.clear();
  }

  /** All partitions that one turn finds out of sync go into one request. */
  private schedule(): void {
    if (this.isScheduled || this.isInFlight) return;
    this.isScheduled = true;
    this.timers.soon(() => {
      this.isScheduled = false;
      this.sendWaiting();
    });
  }

  private sendWaiting(): void {
    if (this.isInFlight || this.closed || this.waiting.size === 0) return;
    const sent = [...this.waiting.values()];
    const brokerEpoch = this.options.brokerEpoch();
    for (const waiting of sent) waiting.isSent = true;
    this.isInFlight = true;
    this.options
      .send(version => requestOf(version, this.options.brokerId, brokerEpoch, sent))
      .then(
        response => this.onResponse(sent, response),
        error => this.onFailure(sent, errorCodeOf(error)),
      );
  }

  private onResponse(sent: readonly Waiting[], response: Infer<typeof AlterPartitionResponse>): void {
    if (this.closed) return;
    if (response.errorCode !== Errors.NONE) {
      this.onFailure(sent, response.errorCode);
      return;
    }
    const results = resultsOf(response);
    let isUndecided = false;
    for (const waiting of sent) {
      const { topicPartition, topicId } = waiting.proposal;
      const { partition } = topicPartition;
      const result =
        results.get(keyOf(topicId, partition)) ?? results.get(keyOf(topicPartition.topic, partition));
      if (result === undefined || !DECISIONS.has(result.errorCode)) {
        waiting.isSent = false;
        isUndecided = true;
        continue;
      }
      this.waiting.delete(keyOf(topicId, partition));
      if (result.errorCode !== Errors.NONE) {
        const fields = { partition: topicPartitionKey(topicPartition), error: errorName(result.errorCode) };
        this.logger.info('the controller did not take a proposed ISR', fields);
      }
      waiting.callback(result);
    }
    if (isUndecided) this.sendLater();
    else {
      this.isInFlight = false;
      if (this.waiting.size > 0) this.schedule();
    }
  }

  /** Handles an error of the whole request, such as STALE_BROKER_EPOCH: a retry may carry a newer broker epoch. */
  private onFailure(sent: readonly Waiting[], errorCode: number): void {
    if (this.closed) return;
    this.logger.debug('an AlterPartition request failed and is repeated', { error: errorName(errorCode) });
    for (const waiting of sent) waiting.isSent = false;
    this.sendLater();
  }

  /** Backs off after a controller error. No request is sent during the backoff. */
  private sendLater(): void {
    this.timers.after(RETRY_MS, () => {
      this.isInFlight = false;
      this.sendWaiting();
    });
  }
}

function keyOf(topic: string, partition: number): string {
  return `${topic}-${partition}`;
}

function requestOf(
  version: number,
  brokerId: number,
  brokerEpoch: BrokerEpoch,
  sent: readonly Waiting[],
): Input<typeof AlterPartitionRequest> {
  const hasEpochs = version >= FIRST_VERSION_OF_BROKER_EPOCHS;
  const byTopic = Map.groupBy(sent, ({ proposal }) => proposal.topicId);
  const topics = Array.from(byTopic, ([topicId, own]) => ({
    topicName: own[0]!.proposal.topicPartition.topic,
    topicId,
    partitions: own.map(({ proposal: { topicPartition, leaderEpoch, partitionEpoch, isr } }) => ({
      partitionIndex: topicPartition.partition,
      leaderEpoch,
      partitionEpoch,
      ...(hasEpochs ? { newIsrWithEpochs: [...isr] } : { newIsr: isr.map(state => state.brokerId) }),
    })),
  }));
  return { brokerId, brokerEpoch, topics };
}

/** By topic id, or by topic name where the version has no ids. */
function resultsOf(response: Infer<typeof AlterPartitionResponse>): Map<string, AlterPartitionResult> {
  const results = new Map<string, AlterPartitionResult>();
  for (const { topicName, topicId, partitions } of response.topics) {
    for (const { partitionIndex, errorCode, leaderId, leaderEpoch, isr, partitionEpoch } of partitions) {
      const result =
        errorCode === Errors.NONE ? { errorCode, leaderId, leaderEpoch, isr, partitionEpoch } : { errorCode };
      results.set(keyOf(topicName !== '' ? topicName : topicId, partitionIndex), result);
    }
  }
  return results;
}
