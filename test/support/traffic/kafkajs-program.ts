import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Consumer, Kafka, logLevel, type Producer } from 'kafkajs';

export interface ProgramArguments {
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
  readonly perSecond: number;
  readonly group: string;
}

/** How often a request is sent, and how often offsets are committed. */
const SEND_EVERY_MS = 50;
const COMMIT_EVERY_MS = 250;
const METADATA_MAX_AGE_MS = 2_000;
/**
 * The least that brokers allow by default. kafkajs gives up a consumer that has lost a broker and makes another without
 * leaving the group: that one gets no partition until the session of the first is over (by default 30 s, and from the
 * beginning whenever the coordinator moves).
 */
const SESSION_MS = 6_000;
/** A consumer whose commit gets no answer for this long joins the group anew. */
const STUCK_COMMIT_MS = 15_000;
/**
 * kafkajs takes a connection for ready while it still asks for the API versions. If a commit opens one while the consumer
 * restarts, the restart fails with this message, and kafkajs ends the consumer. Any other end is a finding.
 */
const RACE_IN_RESTART = 'Broker not connected';

/*
 * A consumer that is stopped while kafkajs makes new fetchers, because a broker has come or gone, leaves those running.
 * They get no batches and ask again at once, so this process never gets back to its event loop. An error ends them.
 */
const require = createRequire(import.meta.url);
const runner = require('kafkajs/src/consumer/runner').prototype;
const { KafkaJSError } = require('kafkajs/src/errors');
const fetchOfRunner = runner.fetch;
runner.fetch = function (this: { running: boolean }, nodeId: number) {
  return this.running ? fetchOfRunner.call(this, nodeId) : Promise.reject(new KafkaJSError('it is stopped'));
};

/*
 * If a new coordinator answers JoinGroup with COORDINATOR_LOAD_IN_PROGRESS, kafkajs sends its heartbeats there, but its
 * commits to the old coordinator for ever. This sends both to the same broker.
 */
const consumerGroup = require('kafkajs/src/consumer/consumerGroup').prototype;
const commitOfGroup = consumerGroup.commitOffsets;
consumerGroup.commitOffsets = function (offsets: unknown) {
  this.offsetManager.coordinator = this.coordinator;
  return commitOfGroup.call(this, offsets);
};

/**
 * What the Java, Go and Python programs named `traffic` do, with kafkajs and in this process: a producer of numbers, a
 * consumer in a group, and the same lines for what happens. The producer is not idempotent: what kafkajs calls so, and
 * experimental, sends a batch again under new sequence numbers after a failover (against Apache Kafka as well).
 */
export class KafkajsProgram {
  private readonly settings: ProgramArguments;
  private readonly say: (line: string) => void;
  private readonly producer: Producer;
  private readonly consumer: Consumer;
  /** By partition, the offset after the last record read, and the highest offset that was acknowledged. */
  private readonly positions = new Map<number, number>();
  private readonly committed = new Map<number, number>();
  private draining = false;
  private stopped = false;
  private mustJoin = false;
  private work: Promise<unknown> = Promise.resolve();

  constructor(settings: ProgramArguments, say: (line: string) => void) {
    this.settings = settings;
    this.say = say;
    const kafka = new Kafka({
      brokers: settings.bootstrap.split(','),
      clientId: 'kafkajs-traffic',
      logLevel: logLevel.NOTHING,
      connectionTimeout: 1_000,
      requestTimeout: 5_000,
      retry: { retries: 200, initialRetryTime: 50, maxRetryTime: 300 },
    });
    this.producer = kafka.producer({ maxInFlightRequests: 1, metadataMaxAge: METADATA_MAX_AGE_MS });
    this.consumer = kafka.consumer({
      groupId: settings.group,
      maxWaitTimeInMs: 100,
      metadataMaxAge: METADATA_MAX_AGE_MS,
      sessionTimeout: SESSION_MS,
      rebalanceTimeout: SESSION_MS,
      heartbeatInterval: 1_000,
    });
    this.consumer.on(this.consumer.events.CRASH, ({ payload }) => {
      this.say(`note\tconsumer: ${payload.error}, ${payload.restart ? 'starts anew' : 'ends'}`);
      if (!payload.restart && payload.error.message === RACE_IN_RESTART) this.mustJoin = true;
    });
    // commitOffsets resolves as well when it did nothing because the consumer starts anew: only this event says it.
    this.consumer.on(this.consumer.events.COMMIT_OFFSETS, ({ payload }) => {
      for (const { partition, offset } of payload.topics.flatMap(({ partitions }) => partitions)) {
        this.committed.set(partition, Number(offset));
        this.say(`committed\t${partition}\t${offset}`);
      }
    });
  }

  start(): void {
    this.work = Promise.all([this.produce(), this.consume()]);
    this.work.catch(error => this.say(`note\tended: ${error}`));
  }

  /** Ends the producer when what it has sent is answered. */
  drain(): void {
    this.draining = true;
  }

  /** Ends the consumer after a last commit. Rejects if producer or consumer failed. */
  async end(): Promise<void> {
    this.draining = true;
    this.stopped = true;
    await this.work;
  }

  /** Ends producer and consumer without waiting for what they do. */
  async abandon(): Promise<void> {
    this.draining = true;
    this.stopped = true;
    await Promise.race([
      Promise.allSettled([this.producer.disconnect(), this.consumer.disconnect()]),
      sleep(2_000, undefined, { ref: false }),
    ]);
  }

  private async produce(): Promise<void> {
    const { topic, partitions, perSecond } = this.settings;
    await this.producer.connect();
    let count = 0;
    const perTurn = Math.max(1, Math.round((perSecond * SEND_EVERY_MS) / 1000));
    while (!this.draining) {
      const dueAt = performance.now() + SEND_EVERY_MS;
      const numbers = Array.from({ length: perTurn }, () => count++);
      try {
        const answers = await this.producer.send({
          topic,
          acks: -1,
          messages: numbers.map(number => ({
            partition: number % partitions,
            key: `k${number % (4 * partitions)}`,
            value: `${number}`,
          })),
        });
        const next = new Map(answers.map(({ partition, baseOffset }) => [partition, Number(baseOffset)]));
        for (const number of numbers) {
          const partition = number % partitions;
          const offset = next.get(partition);
          // kafkajs leaves out a partition of which it knew no leader: nobody has acknowledged that.
          if (offset === undefined) {
            this.say(`failed\t${number}\tno leader was known`);
            continue;
          }
          next.set(partition, offset + 1);
          this.say(`acked\t${partition}\t${offset}\t${number}`);
        }
      } catch (error) {
        for (const number of numbers) this.say(`failed\t${number}\t${error}`);
      }
      await sleep(Math.max(0, dueAt - performance.now()));
    }
    await this.producer.disconnect();
    this.say(`sent\t${count}`);
  }

  private async consume(): Promise<void> {
    await this.consumer.connect();
    await this.consumer.subscribe({ topics: [this.settings.topic], fromBeginning: true });
    await this.join();
    while (!this.stopped) {
      await sleep(COMMIT_EVERY_MS);
      if (this.mustJoin && !this.stopped) await this.join();
      await this.commit();
    }
    await this.commit();
    await this.consumer.disconnect();
  }

  private async join(): Promise<void> {
    this.mustJoin = false;
    await this.consumer.run({
      autoCommit: false,
      eachBatch: async ({ batch, resolveOffset, heartbeat }) => {
        for (const message of batch.messages) {
          this.say(`read\t${batch.partition}\t${message.offset}\t${message.value?.toString()}`);
          const position = Math.max(Number(message.offset) + 1, this.positions.get(batch.partition) ?? 0);
          this.positions.set(batch.partition, position);
        }
        resolveOffset(batch.lastOffset());
        await heartbeat();
      },
    });
  }

  private async commit(): Promise<void> {
    const { topic } = this.settings;
    const positions = [...this.positions].filter(
      ([partition, offset]) => offset > (this.committed.get(partition) ?? -1),
    );
    if (positions.length === 0) return;
    try {
      const committing = this.consumer.commitOffsets(
        positions.map(([partition, offset]) => ({ topic, partition, offset: `${offset}` })),
      );
      const stuck = sleep(STUCK_COMMIT_MS, 'stuck', { ref: false });
      if ((await Promise.race([committing, stuck])) !== 'stuck') return;
      this.say('note\tconsumer: a commit gets no answer, joins anew');
      await this.consumer.stop();
      await this.join();
    } catch (error) {
      // A commit that was not acknowledged binds nobody; it is sent again with the next.
      this.say(`note\tconsumer: ${error}`);
    }
  }
}
