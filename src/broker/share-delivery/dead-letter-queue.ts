import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import { defaultDeadLetterTopic } from '../../common/config/keys/group-keys.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

/** A topic to which dead letters are written. */
export interface DeadLetterTopic {
  readonly partitionCount: number;
  /** `errors.deadletterqueue.group.enable` */
  readonly isEnabled: boolean;
  readonly maxMessageBytes: number;
}

/** Access to the cluster's dead-letter topics. */
export interface DeadLetterTopics {
  /** `errors.deadletterqueue.topic.name.prefix` */
  readonly namePrefix: string;
  /** `errors.deadletterqueue.auto.create.topics.enable`; `undefined` if it is not set. */
  readonly createsTopics: boolean | undefined;
  find(topic: string): DeadLetterTopic | undefined;
  /** Resolves when the topic exists. Rejects with KafkaError. */
  create(topic: string, isEnabled: boolean): Promise<void>;
  /** Appends a batch with acks=all. Rejects with KafkaError. */
  append(topic: string, partition: number, records: Buffer): Promise<void>;
  close(): void;
}

const LOG_PERIOD_MS = 10_000;
/** Clients choose group ids, so losses are counted for at most this many pairs of group and topic. */
const LOSS_COUNTS_MAX = 10_000;

/** A number of dead letters of one group and source topic. */
export interface DeadLetterCount {
  readonly groupId: string;
  readonly topic: string;
  readonly count: number;
}

/** The most batches of dead letters that one group reads and writes at a time. This bounds their memory. */
const BATCHES_MAX = 4;

/** Gives the `DeadLetterWriter`s of a broker access to the dead-letter topics (KIP-1191), and limits their batches. */
export class DeadLetterQueue {
  /** For warnings that each retry would repeat. */
  readonly logger: LimitedLogger;
  /** For losses, each of which is logged. */
  readonly lossLogger: Logger;
  private readonly lossCounts = new Map<string, DeadLetterCount>();
  private readonly topics: DeadLetterTopics;
  /** By group: the number of batches in progress, and the callbacks of the writers that wait for their turn. */
  private readonly turns = new Map<string, { running: number; readonly waiting: (() => void)[] }>();

  constructor(runtime: Runtime, logger: Logger, topics: DeadLetterTopics) {
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.lossLogger = logger;
    this.topics = topics;
  }

  /** The records that were deleted or corrupt before their dead letters were written, since the broker started. */
  get losses(): Iterable<DeadLetterCount> {
    return this.lossCounts.values();
  }

  countLoss(groupId: string, topic: string, count: number): void {
    const key = `${topic} ${groupId}`;
    const known = this.lossCounts.get(key)?.count;
    if (known !== undefined || this.lossCounts.size < LOSS_COUNTS_MAX)
      this.lossCounts.set(key, { groupId, topic, count: (known ?? 0) + count });
  }

  /** Runs `writeBatch` as soon as the group has fewer than {@link BATCHES_MAX} batches in progress. */
  async inTurn(groupId: string, writeBatch: () => Promise<void>): Promise<void> {
    const turns = this.turns.get(groupId) ?? { running: 0, waiting: [] };
    this.turns.set(groupId, turns);
    if (turns.running < BATCHES_MAX) turns.running++;
    else await new Promise<void>(resolve => turns.waiting.push(resolve));
    try {
      await writeBatch();
    } finally {
      const next = turns.waiting.shift();
      if (next !== undefined) next();
      else if (--turns.running === 0) this.turns.delete(groupId);
    }
  }

  /** Finds or creates a dead-letter topic. Rejects with KafkaError; its message names the remedy. */
  async topic(name: string): Promise<DeadLetterTopic> {
    const { namePrefix, createsTopics } = this.topics;
    // The default topic needs no errors.deadletterqueue.group.enable, which a controller of Apache Kafka may not know.
    const isDefault = name === defaultDeadLetterTopic(namePrefix);
    const refuse = (message: string) => new KafkaError(Errors.INVALID_CONFIG, message);
    const rename = 'change errors.deadletterqueue.topic.name of the group';
    if (name.startsWith('__'))
      throw refuse(`the name of a dead-letter topic must not begin with __; ${rename}`);
    if (!name.startsWith(namePrefix)) {
      throw refuse(
        `the name must begin with ${namePrefix} (errors.deadletterqueue.topic.name.prefix); ${rename}`,
      );
    }
    if (this.topics.find(name) === undefined) {
      if (!(createsTopics ?? isDefault)) {
        throw refuse(
          'the topic does not exist; create it with errors.deadletterqueue.group.enable=true, or set ' +
            'errors.deadletterqueue.auto.create.topics.enable=true for the brokers',
        );
      }
      await this.topics.create(name, !isDefault);
    }
    const topic = this.topics.find(name);
    if (topic === undefined)
      throw new KafkaError(
        Errors.UNKNOWN_TOPIC_OR_PARTITION,
        'the new topic has not reached this broker yet',
      );
    if (!topic.isEnabled && !isDefault)
      throw refuse('set errors.deadletterqueue.group.enable=true for the topic');
    return topic;
  }

  /** Appends a batch with acks=all. Rejects with KafkaError. */
  append(topic: string, partition: number, records: Buffer): Promise<void> {
    return this.topics.append(topic, partition, records);
  }

  close(): void {
    this.topics.close();
  }
}
