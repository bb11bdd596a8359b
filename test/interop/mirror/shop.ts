import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { onTestFinished } from 'vitest';
import type { Entry, Write } from '../../support/ledger/entries.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import {
  compileAgainst,
  fetchKafkaStreams,
  fetchPython,
  JAVA_FLAGS,
} from '../../support/clients/client-tools.ts';
import type { ReadRecord } from '../../support/clients/kcat-records.ts';
import { propertiesText } from '../../support/config/node-properties.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import type { Properties } from '../../support/secured-listeners/security.ts';
import { PATIENCE, testFolder } from './administered-cluster.ts';

const HERE = join(projectRoot, 'test/interop/mirror');
const LIFE_MAX_MS = 900_000;
const LOGIN = { username: 'app', password: 'app-secret' };

/** Where the applications connect. */
export interface Address {
  readonly bootstrap: string;
  /** The Java client's settings for TLS and the user `app`, as `secured` makes them. */
  readonly login?: Properties;
}

/** A record of "orders" as the till was told of it. */
export interface Order extends Write {
  readonly partition: number;
  readonly offset: number;
  /** The number of its transaction. */
  readonly value: string;
  readonly outcome: 'acknowledged' | 'aborted';
  /** When its transaction had ended. */
  readonly timeMs: number;
}

export interface Application {
  stop(): Promise<void>;
  kill(): Promise<void>;
}

/** Partition, offset and value: the form in which the groups report an order. */
export function lineOf({ partition, offset, value }: Order | ReadRecord): string {
  return `${partition} ${offset} ${value}`;
}

/** Parses a result of {@link lineOf}. */
export function entryOf(line: string): Entry {
  const [partition, offset, value = ''] = line.split(' ');
  return { partition: Number(partition), offset: Number(offset), value };
}

/** Applications of three kinds of client, and the records that they wrote and read in any cluster. */
export class Shop {
  readonly orders: Order[] = [];
  /** What the groups of librdkafka and of kafkajs have read, as {@link lineOf} writes it. */
  readonly billed: string[] = [];
  readonly shipped: string[] = [];
  private readonly folder = testFolder('shop');
  private readonly hasNewProtocols: boolean;
  private tills = 0;
  private failure: unknown;

  /** `hasNewProtocols`: librdkafka joins a consumer group of KIP-848, and Kafka Streams a streams group. */
  constructor(hasNewProtocols = false) {
    this.hasNewProtocols = hasNewProtocols;
  }

  get committed(): string[] {
    return this.orders.filter(({ outcome }) => outcome === 'acknowledged').map(lineOf);
  }

  /** Compares records in the form of {@link lineOf} with the orders. */
  problemsOf(lines: readonly string[]): string[] {
    return problemsOf(this.orders, lines.map(entryOf));
  }

  /** Starts the transactional producer. Its numbers follow those of all earlier ones. */
  till(address: Address): Promise<Application> {
    return this.java(address, 'sell', [`${100_000 * this.tills++}`], {}, line => {
      const [value = '', end, timeMs, ...offsets] = line.split(' ');
      const outcome = end === 'committed' ? 'acknowledged' : 'aborted';
      const common = { value, outcome, timeMs: Number(timeMs) } as const;
      this.orders.push(
        ...offsets.map((offset, partition) => ({ ...common, partition, offset: Number(offset) })),
      );
    });
  }

  /** Starts Kafka Streams, which keeps its directory from one start to the next. */
  counter(address: Address): Promise<Application> {
    const protocol = this.hasNewProtocols ? 'streams' : 'classic';
    return this.java(address, 'count', [], { 'state.dir': this.folder, 'group.protocol': protocol });
  }

  async billing({ bootstrap, login }: Address): Promise<Application> {
    const settings = {
      'bootstrap.servers': bootstrap,
      'group.protocol': this.hasNewProtocols ? 'consumer' : 'classic',
      ...(login && {
        'security.protocol': 'SASL_SSL',
        'ssl.ca.location': login['ssl.truststore.location'],
        'sasl.mechanism': 'SCRAM-SHA-256',
        'sasl.username': LOGIN.username,
        'sasl.password': LOGIN.password,
      }),
    };
    const args = [join(HERE, 'billing.py'), JSON.stringify(settings)];
    return this.start(await fetchPython(), args, line => this.billed.push(line));
  }

  async shipping({ bootstrap, login }: Address): Promise<Application> {
    const consumer = new Kafka({
      brokers: bootstrap.split(','),
      logLevel: logLevel.NOTHING,
      connectionTimeout: 30_000,
      retry: { maxRetryTime: 2_000, retries: 60 },
      ...(login && {
        ssl: { ca: readFileSync(login['ssl.truststore.location']!) },
        sasl: { mechanism: 'scram-sha-256', ...LOGIN },
      }),
    }).consumer({ groupId: 'shipping', maxWaitTimeInMs: 500 });
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) this.failure ??= payload.error;
    });
    const stop = () => consumer.disconnect();
    onTestFinished(stop);
    await consumer.subscribe({ topic: 'orders', fromBeginning: true });
    await consumer.run({
      eachMessage: async ({ partition, message }) => {
        this.shipped.push(`${partition} ${message.offset} ${message.value}`);
      },
    });
    return { stop, kill: stop };
  }

  /** Waits until `isSo` holds. Rejects at once if an application has failed. */
  async until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    const look = async () => {
      if (await isSo()) return true;
      if (this.failure !== undefined) throw this.failure;
      return false;
    };
    await until(what, look, PATIENCE);
  }

  /** Waits until the till has ended `count` more transactions. */
  sold(count: number): Promise<void> {
    const wanted = this.orders.length + 3 * count;
    return this.until('the till has sold more', () => this.orders.length >= wanted);
  }

  private async java(
    { bootstrap, login }: Address,
    role: 'sell' | 'count',
    more: readonly string[],
    settings: Properties,
    onLine: (line: string) => void = () => {},
  ): Promise<Application> {
    const classPath = await compileAgainst(await fetchKafkaStreams(), join(HERE, 'java'), 'mirror');
    const file = join(this.folder, `${role}.properties`);
    writeFileSync(file, propertiesText({ 'bootstrap.servers': bootstrap, ...login, ...settings }));
    // RocksDB unpacks its library into the temporary directory.
    const flags = [...JAVA_FLAGS, `-Djava.io.tmpdir=${this.folder}`];
    return this.start('java', [...flags, '-cp', classPath, 'Main', role, file, ...more], onLine);
  }

  private start(file: string, args: readonly string[], onLine: (line: string) => void): Application {
    const { child, result } = startCommand(file, args, {
      keepInputOpen: true,
      timeoutMs: LIFE_MAX_MS,
      onLine,
    });
    const ended = result.catch((error: unknown) => {
      if (!child.killed) this.failure ??= error;
    });
    const kill = async () => {
      child.kill('SIGKILL');
      await ended;
    };
    onTestFinished(kill);
    return {
      kill,
      async stop() {
        child.stdin!.end();
        await result;
      },
    };
  }
}
