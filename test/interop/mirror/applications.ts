import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners, type Producer } from 'kafkajs';
import { Ledger } from '../../support/ledger/ledger.ts';
import { expect, onTestFinished } from 'vitest';
import type { Address } from './shop.ts';
import { PATIENCE } from './administered-cluster.ts';

const PAUSE_MS = 100;

/** A client of kafkajs that logs in as `user`. */
export function kafkaOf({ bootstrap, login }: Address, user: string): Kafka {
  return new Kafka({
    brokers: bootstrap.split(','),
    logLevel: logLevel.NOTHING,
    connectionTimeout: 30_000,
    retry: { maxRetryTime: 2_000, retries: 60 },
    ssl: { ca: readFileSync(login!['ssl.truststore.location']!) },
    sasl: { mechanism: 'scram-sha-256', username: user, password: `${user}-secret` },
  });
}

export async function producerOf(kafka: Kafka, transactionalId?: string): Promise<Producer> {
  const producer = kafka.producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    idempotent: true,
    maxInFlightRequests: 1,
    transactionTimeout: 900_000,
    ...(transactionalId && { transactionalId }),
  });
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  return producer;
}

/**
 * A producer and a group on one topic with one partition, and their ledger over all clusters. The user, the group and the
 * transactional id have the application's name. With transactions, each one also commits an offset of the group `NAME-input`.
 */
export class Application {
  readonly ledger = new Ledger();
  readonly name: string;
  readonly topic: string;
  private readonly hasTransactions: boolean;
  private stops: (() => Promise<void>)[] = [];
  private failure: unknown;
  private turn: Promise<unknown> = Promise.resolve();

  constructor(name: string, topic: string, hasTransactions = false) {
    this.name = name;
    this.topic = topic;
    this.hasTransactions = hasTransactions;
  }

  async start(address: Address): Promise<void> {
    const kafka = kafkaOf(address, this.name);
    const producer = await producerOf(kafka, this.hasTransactions ? this.name : undefined);
    const consumer = kafka.consumer({ groupId: this.name, maxWaitTimeInMs: 500 });
    onTestFinished(() => consumer.disconnect());
    await consumer.subscribe({ topic: this.topic, fromBeginning: true });
    await consumer.run({
      eachMessage: async ({ message }) =>
        this.ledger.takeRead({ offset: Number(message.offset), value: String(message.value) }),
    });
    let isRunning = true;
    onTestFinished(() => {
      isRunning = false;
    });
    const writing = (async () => {
      for (; isRunning; await sleep(PAUSE_MS)) await this.inTurn(() => this.write(producer));
    })().catch(error => {
      this.failure = error;
    });
    const stopWriting = async () => {
      isRunning = false;
      await writing;
      await producer.disconnect();
    };
    this.stops = [stopWriting, () => consumer.disconnect()];
  }

  /** Runs `action` between two writes. */
  inTurn(action: () => Promise<unknown>): Promise<unknown> {
    this.turn = this.turn.then(action);
    return this.turn;
  }

  /** Waits until the application has written and read further records. */
  async goesOn(): Promise<void> {
    const count = this.ledger.written.length + 5;
    await expect.poll(() => this.failure ?? this.ledger.read.length >= count, PATIENCE).not.toBe(false);
    expect(this.failure).toBeUndefined();
  }

  /** The group stops first, so that it must continue in the middle of the log. */
  async pause(): Promise<void> {
    await this.stops[1]!();
    const count = this.ledger.written.length + 5;
    await expect.poll(() => this.failure ?? this.ledger.written.length >= count, PATIENCE).not.toBe(false);
    await this.stops[0]!();
    expect(this.failure).toBeUndefined();
    // A group reads records again when its coordinator moves. Only a repetition after the pause is a fault.
    const { read } = this.ledger;
    read.splice(
      0,
      read.length,
      ...new Map(read.map(each => [`${each.offset} ${each.value}`, each])).values(),
    );
  }

  /** Stops when the group has read all, and expects that it has read each acknowledged record once. */
  async finish(): Promise<void> {
    await this.stops[0]!();
    expect(this.failure).toBeUndefined();
    await expect.poll(() => this.ledger.read.at(-1), PATIENCE).toEqual(this.ledger.written.at(-1));
    await this.stops[1]!();
    expect(this.ledger.problems()).toEqual([]);
  }

  private async write(producer: Producer): Promise<void> {
    const { topic, name, ledger } = this;
    const value = `${name}-${ledger.written.length}`;
    const transaction = this.hasTransactions ? await producer.transaction() : undefined;
    const [sent] = await (transaction ?? producer).send({ topic, messages: [{ value }] });
    const topics = [{ topic, partitions: [{ partition: 0, offset: sent!.baseOffset! }] }];
    await transaction?.sendOffsets({ consumerGroupId: `${name}-input`, topics });
    await transaction?.commit();
    ledger.takeWrite({ offset: Number(sent!.baseOffset), value });
  }
}
