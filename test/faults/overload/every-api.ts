import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { randomUuid } from '../../../src/common/base/uuid.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import type { Input, Message } from '../../../src/common/protocol/schema.ts';
import {
  brokerHandlers,
  controllerHandlers,
  ownHandlers,
} from '../../../src/broker/server/handlers/index.ts';
import type { Handler } from '../../../src/broker/server/network/served-api.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { requestFrame } from '../../support/wire/frames.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import type { LoadFigures } from '../../support/loop-probe/loop-probe.ts';
import { errorCodes } from '../../support/wire/sample-request.ts';
import { names, PARTITION_COUNT, type Topic, type Values } from '../../support/wire/large-requests.ts';
import { LoopWatch } from './loop-watch.ts';
import { CASES, type Cluster } from './ten-times-cases.ts';

type Api = Handler<never>;
const served = (handlers: readonly Api[]) => handlers.filter(({ refusal }) => refusal === undefined);
const ofBrokers = served([...brokerHandlers, ...ownHandlers]);
/** The broker has the same handlers for the others, or forwards to them. */
const ofControllers = served(controllerHandlers).filter(
  ({ name }) => `controller ${name}` in CASES || !ofBrokers.some(api => api.name === name),
);
const order = Object.keys(CASES);
/** APIs without a case read what Produce, the first case, has written. */
const place = (label: string) => (order.includes(label) ? order.indexOf(label) : 0.5);
export const APIS = [
  ...ofBrokers.map(api => ({ api, label: api.name, isOfController: false })),
  ...ofControllers.map(api => {
    const label = `controller ${api.name}` in CASES ? `controller ${api.name}` : api.name;
    return { api, label, isOfController: true };
  }),
]
  // A check creates its topics first.
  .filter(({ label }) => label !== 'CreateTopics')
  // These APIs need the source of a mirror, which `mirror.check.ts` has.
  .filter(({ label }) => !['AlterMirror', 'CheckMirror', 'CommitMirrorOffsets'].includes(label))
  .sort((a, b) => place(a.label) - place(b.label));

export function apiNamed(name: string): Api {
  return [...ofBrokers, ...ofControllers].find(api => api.name === name)!;
}

export function errorsOf(answer: Values): string[] {
  return [...new Set(errorCodes(answer))].filter(code => code !== Errors.NONE).map(errorName);
}

/** A watched broker that can serve every API, with connections to its listeners. */
export class ApiBroker {
  readonly watch: LoopWatch;
  readonly loginPort: number;
  admin!: WireClient;
  controller!: WireClient;
  private readonly controllerPort: number;

  private constructor(watch: LoopWatch, controllerPort: number, loginPort: number) {
    this.watch = watch;
    this.controllerPort = controllerPort;
    this.loginPort = loginPort;
  }

  static async start(label: string, more: Record<string, string> = {}): Promise<ApiBroker> {
    const [port, controllerPort] = [await freePort(), await freePort()];
    const loginPort = await freePort();
    const listeners = `PLAINTEXT://127.0.0.1:${port},LOGIN://127.0.0.1:${loginPort}`;
    const properties = {
      listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.login.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
      // A slow machine fails no request.
      'share.coordinator.write.timeout.ms': '120000',
      'offsets.commit.timeout.ms': '120000',
      'broker.session.timeout.ms': '120000',
      ...more,
    };
    const watch = await LoopWatch.start(
      label,
      { port, controllerPort, properties, clusterId: randomUuid(randomBytes) },
      { collectsGarbage: false },
    );
    const broker = new ApiBroker(watch, controllerPort, loginPort);
    await broker.connect();
    return broker;
  }

  /** Call it again after a restart. */
  async connect(): Promise<void> {
    this.admin = await WireClient.open(this.watch.broker.port);
    this.controller = await WireClient.open(this.controllerPort);
  }

  async dispose(): Promise<void> {
    this.admin.close();
    this.controller.close();
    await this.watch.dispose();
  }

  async createTopics(topicNames: readonly string[], numPartitions = PARTITION_COUNT): Promise<Topic[]> {
    const topics = topicNames.map(name => ({ name, numPartitions, replicationFactor: 1 }));
    const answer = await this.ask('CreateTopics', { topics, timeoutMs: 120_000 });
    expect(errorsOf(answer)).toEqual([]);
    return answer['topics'] as Topic[];
  }

  async ask(name: string | Api, body: Values, client = this.admin): Promise<Values> {
    const api = typeof name === 'string' ? apiNamed(name) : name;
    const answer = await client.send(api, api.maxVersion, body as Input<Message>);
    expect(answer, `${api.name} is answered`).toBeDefined();
    return answer;
  }

  /** Asks until the answer has no error: coordinators create their topics and load them first. */
  async askUntilServed(name: string, body: Values): Promise<Values> {
    let answer: Values = {};
    await expect.poll(async () => errorsOf((answer = await this.ask(name, body)))).toEqual([]);
    return answer;
  }

  /** Measures `load` and the work that it leaves behind, such as markers or deletions. */
  async measure(label: string, load: () => Promise<unknown>): Promise<LoadFigures> {
    const figures = await this.watch.measure(async () => {
      await load();
      await sleep(20);
    });
    if (process.env['FIGURES'] === '1') {
      const rounded = Object.entries(figures).map(([name, value]) => `${name}=${Math.round(value)}`);
      process.stdout.write(`${label}: ${rounded.join(' ')}\n`);
    }
    return figures;
  }

  /** Starts the coordinators, and creates the groups and the transactional id that the cases name. */
  async prepareCluster(topics: readonly Topic[]): Promise<Cluster> {
    for (const [keyType, key] of ['group', 'large', `group:${topics[0]!.topicId}:0`].entries()) {
      await this.askUntilServed('FindCoordinator', { keyType, coordinatorKeys: [key] });
    }
    await this.askUntilServed('ListGroups', {});
    const { producerId, producerEpoch } = await this.askUntilServed('InitProducerId', {
      transactionalId: 'large',
      transactionTimeoutMs: 600_000,
    });
    const { request, maxVersion } = apiNamed('OffsetCommit');
    const offsets = [{ topicId: topics[0]!.topicId, partitions: [{ partitionIndex: 0 }] }];
    const groupIds = names('group');
    this.admin.writeBytes(
      Buffer.concat(
        groupIds.map(groupId =>
          requestFrame(request, maxVersion, { groupId, topics: offsets } as Input<Message>),
        ),
      ),
    );
    for (const _ of groupIds) await this.admin.receive();
    // No API tells the epoch of a broker. It is an offset near the start of the metadata log.
    let brokerEpoch = 0;
    while (
      errorsOf(await this.ask('AlterPartition', { brokerId: 1, brokerEpoch }, this.controller)).length > 0
    ) {
      expect(++brokerEpoch).toBeLessThan(1_000);
    }
    const clusterId = (await this.ask('DescribeCluster', {}))['clusterId'] as string;
    const { dataDirectory } = this.watch.broker;
    const directoryId = /^directory.id=(.*)$/m.exec(
      readFileSync(join(dataDirectory, 'meta.properties'), 'utf8'),
    )![1]!;
    return {
      clusterId,
      topics,
      dataDirectory,
      directoryId,
      brokerEpoch,
      producer: { producerId, producerEpoch },
    };
  }
}
