import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Logger, silentLogger } from '../../../src/common/base/logger.ts';
import { randomUuid } from '../../../src/common/base/uuid.ts';
import { loadKafkaConfig } from '../../../src/common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../../src/common/config/kafka-config.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import type { BrokerServices } from '../../../src/broker/server/services/broker-services.ts';
import type { ControllerServices } from '../../../src/broker/server/services/controller-services.ts';
import {
  KafkaRaftServer,
  type KafkaRaftServerOptions,
} from '../../../src/broker/server/wiring/kafka-raft-server.ts';
import type { RequestInterceptor } from '../../../src/broker/server/network/request-router.ts';
import { WORKER_TASKS } from '../../../src/broker/server/wiring/worker-tasks.ts';
import { formatStorage } from '../../../src/programs/nodes/format/storage-formatter.ts';
import { loadModules } from '../../../src/programs/nodes/module-loader.ts';

export interface TestBrokerOptions {
  /** Keys of `server.properties` that differ from {@link DEFAULTS}. */
  readonly properties?: Readonly<Record<string, string>>;
  /** The variables of the node. With them, it also reads references and loads its modules. */
  readonly environment?: Readonly<Record<string, string>>;
  readonly logger?: Logger;
  readonly runtime?: Runtime;
  readonly interceptRequest?: RequestInterceptor;
}

const NODE_ID = 1;
const DEFAULTS: Readonly<Record<string, string>> = {
  'process.roles': 'broker,controller',
  'node.id': String(NODE_ID),
  listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
  'advertised.listeners': 'PLAINTEXT://127.0.0.1:0',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': `${NODE_ID}@127.0.0.1:9093`,
  'offsets.topic.num.partitions': '4',
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.num.partitions': '4',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'group.initial.rebalance.delay.ms': '0',
};

/**
 * A broker of this process, on a temporary directory and free ports, over the real network and disk.
 *
 * ```ts
 * const broker = await TestBroker.start();
 * // ... broker.host, broker.port
 * await broker.close();
 * ```
 */
export class TestBroker {
  readonly host = '127.0.0.1';
  /** The log directory. */
  readonly directory: string;
  readonly config: KafkaConfig;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: KafkaRaftServerOptions;
  private server: KafkaRaftServer;

  private constructor(
    directory: string,
    config: KafkaConfig,
    runtime: Runtime,
    logger: Logger,
    options: KafkaRaftServerOptions,
  ) {
    this.directory = directory;
    this.config = config;
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.server = new KafkaRaftServer(runtime, config, logger, options);
  }

  /** Formats a fresh directory and starts a broker on it. */
  static async start(options: TestBrokerOptions = {}): Promise<TestBroker> {
    const directory = mkdtempSync(join(tmpdir(), 'odradek-test-'));
    const properties = { ...DEFAULTS, 'log.dirs': directory, ...options.properties };
    const { environment } = options;
    const { config } = loadKafkaConfig({
      file: undefined,
      overrides: Object.entries(properties),
      workingDirectory: directory,
      hostName: '127.0.0.1',
      ...(environment && {
        machine: { environment, has: existsSync, readFile: (path: string) => readFileSync(path) },
      }),
    });
    const runtime = options.runtime ?? new NodeRuntime({ tasks: WORKER_TASKS });
    formatStorage(runtime, config, {
      clusterId: randomUuid(size => runtime.random.bytes(size)),
      initialVoters: { kind: 'fixed' },
      ignoreFormatted: false,
    });
    const { logger = silentLogger, interceptRequest } = options;
    const serverOptions = {
      ...(interceptRequest && { interceptRequest }),
      ...(environment && (await loadModules(runtime, logger, config, directory))),
    };
    const broker = new TestBroker(directory, config, runtime, logger, serverOptions);
    try {
      await broker.server.start();
    } catch (error) {
      await broker.close();
      throw error;
    }
    return broker;
  }

  get port(): number {
    return this.portOf('PLAINTEXT');
  }

  portOf(listenerName: string): number {
    return this.server.port(listenerName)!;
  }

  get controllerPort(): number {
    return this.server.port('CONTROLLER')!;
  }

  /** Where it publishes its metrics; NaN for nowhere. */
  get metricsPort(): number {
    return this.server.metricsPort ?? Number.NaN;
  }

  /** For `brokers` of kafkajs and its like. */
  get bootstrap(): string {
    return `${this.host}:${this.port}`;
  }

  get services(): BrokerServices {
    return this.server.services!;
  }

  get controllerServices(): ControllerServices {
    return this.server.controllerServices!;
  }

  /** Resolves when the broker has failed for good and stops, as a process would that ends. */
  get failed(): Promise<Error> {
    return this.server.failed;
  }

  async stop(): Promise<void> {
    await this.server.stop();
  }

  /** Stops if need be, and starts again on the same directory. Ports change. */
  async restart(): Promise<void> {
    await this.server.stop();
    this.server = new KafkaRaftServer(this.runtime, this.config, this.logger, this.options);
    await this.server.start();
  }

  /** Stops, and removes the directory. */
  async close(): Promise<void> {
    await this.server.stop();
    await this.runtime.executor.close();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
