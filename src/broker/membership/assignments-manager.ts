import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import { AssignReplicasToDirsResponse } from '../../common/protocol/messages/73-assign-replicas-to-dirs.ts';
import { AssignmentWithLogs, replicasByTopic } from '../../common/protocol/moved-replicas.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';

const ASSIGN_REPLICAS_TO_DIRS = {
  request: AssignmentWithLogs,
  response: AssignReplicasToDirsResponse,
};

/** The most replicas in one request. */
const BATCH_MAX = 2_000;
/** The time to collect assignments for one request, since a start creates many at once. */
const LINGER_MS = 20;
const RETRY_MS = 500;
const SEND_TIMEOUT_MS = 30_000;

interface Assignment {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly directoryId: Uuid;
  readonly isFound: boolean;
}

/** Error codes that end an assignment: the controller has decided, or the replica no longer exists. */
const SETTLED: ReadonlySet<number> = new Set([
  Errors.NONE,
  Errors.UNKNOWN_TOPIC_ID,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.NOT_LEADER_OR_FOLLOWER,
]);

/**
 * Tells the controller in which log directory each replica of this broker is, if that differs from the metadata
 * (KIP-858). The controller does not elect leaders whose directory it believes to be lost. Repeats requests that fail
 * temporarily.
 *
 * Sends nothing until the metadata has the log directories of this broker. They are missing while `metadata.version` is
 * too low for them, and the controller would refuse the request or take the directories for lost.
 */
export class AssignmentsManager implements MetadataPublisher {
  readonly name = 'assignments';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly brokerId: number;
  private readonly brokerEpoch: () => BrokerEpoch;
  /** The latest assignment of each replica that the controller has not confirmed, by topic id and partition. */
  private readonly waiting = new Map<string, Assignment>();
  private timer: Timer | undefined;
  private inFlight = false;
  private areDirectoriesRegistered = false;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    channel: BrokerToControllerChannel,
    brokerId: number,
    brokerEpoch: () => BrokerEpoch,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('assignments');
    this.channel = channel;
    this.brokerId = brokerId;
    this.brokerEpoch = brokerEpoch;
  }

  onMetadataUpdate(_delta: MetadataDelta, { cluster }: MetadataImage): void {
    const directories = cluster.broker(this.brokerId)?.directories ?? [];
    this.areDirectoriesRegistered = directories.length > 0;
    this.sendLater(LINGER_MS);
  }

  /** Reports that a replica is now in the given log directory. `isFound`: the broker has not created its log anew. */
  assign(topicId: Uuid, partition: number, directoryId: Uuid, isFound = false): void {
    this.waiting.set(keyOf(topicId, partition), { topicId, partition, directoryId, isFound });
    this.sendLater(LINGER_MS);
  }

  close(): void {
    this.closed = true;
    this.timer?.cancel();
  }

  private sendLater(delayMs: number): void {
    if (this.closed || this.inFlight || this.timer !== undefined || this.waiting.size === 0) return;
    if (!this.areDirectoriesRegistered) return;
    this.timer = this.runtime.timers.after(delayMs, () => {
      this.timer = undefined;
      this.send();
    });
  }

  private send(): void {
    const brokerEpoch = this.brokerEpoch();
    if (brokerEpoch === -1) {
      this.sendLater(RETRY_MS);
      return;
    }
    const batch = [...this.waiting.values()].slice(0, BATCH_MAX);
    this.inFlight = true;
    const foundLogs = replicasByTopic(batch.filter(each => each.isFound));
    const request = { brokerId: this.brokerId, brokerEpoch, directories: directoriesOf(batch), foundLogs };
    this.channel.send(ASSIGN_REPLICAS_TO_DIRS, request, { timeoutMs: SEND_TIMEOUT_MS }).then(
      ({ errorCode, directories }) => {
        if (errorCode !== Errors.NONE) {
          this.done(`the controller answered ${errorName(errorCode)}`);
          return;
        }
        for (const { id, topics } of directories) {
          for (const { topicId, partitions } of topics) {
            for (const { partitionIndex, errorCode: code } of partitions) {
              this.onAnswer(keyOf(topicId, partitionIndex), id, code);
            }
          }
        }
        this.done(undefined);
      },
      (error: unknown) => this.done(String(error)),
    );
  }

  /** Ends a settled assignment, unless the replica was moved again meanwhile. A refused one goes to the end. */
  private onAnswer(key: string, directoryId: Uuid, errorCode: number): void {
    const assignment = this.waiting.get(key);
    if (assignment?.directoryId !== directoryId) return;
    this.waiting.delete(key);
    if (!SETTLED.has(errorCode)) this.waiting.set(key, assignment);
  }

  private done(problem: string | undefined): void {
    this.inFlight = false;
    if (this.closed) return;
    if (problem !== undefined)
      this.logger.warn('could not tell the controller where replicas are', { problem });
    this.sendLater(RETRY_MS);
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}:${partition}`;
}

function directoriesOf(batch: readonly Assignment[]) {
  return [...Map.groupBy(batch, each => each.directoryId)].map(([id, inDirectory]) => ({
    id,
    topics: [...Map.groupBy(inDirectory, each => each.topicId)].map(([topicId, own]) => ({
      topicId,
      partitions: own.map(({ partition }) => ({ partitionIndex: partition })),
    })),
  }));
}
