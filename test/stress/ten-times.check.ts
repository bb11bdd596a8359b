import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors, errorName } from '../../src/common/protocol/errors.ts';
import type { Input, Message } from '../../src/common/protocol/schema.ts';
import { brokerHandlers, controllerHandlers, ownHandlers } from '../../src/broker/server/handlers/index.ts';
import type { Handler } from '../../src/broker/server/network/served-api.ts';
import { logIn } from '../hostile/hostile-harness.ts';
import { freePort } from '../support/free-ports.ts';
import { TURN_MAX_MS } from '../support/turn-bound.ts';
import { requestFrame } from '../unit/broker/server/fake-network.ts';
import { RawClient } from '../unit/broker/server/raw-client.ts';
import { errorCodes } from '../unit/broker/server/sample-request.ts';
import {
  entryCount,
  hasList,
  largeRequest,
  names,
  PARTITION_COUNT,
  TOPIC_COUNT,
  type Topic,
  type Values,
} from './large-requests.ts';
import { type LoadFigures, LoopWatch } from './loop-watch.ts';
import { CASES, type Cluster } from './ten-times-cases.ts';

/*
 * Sends every API of the handler tables to a broker process at ten times the usual size, and holds the longest turn of
 * its event loop and the growth of its memory. A new API is sent by its definition alone; it fails here until its
 * request is large and succeeds, or `ten-times-cases.ts` says why not. Groups of many members are in the checks beside
 * this one. `FIGURES=1` prints what is measured.
 */

/** Only a very long request that is decoded or served in one turn may come closer to the bound than this. */
const SHORT_TURN_MS = 0.6 * TURN_MAX_MS;
const PEAK_GROWTH_MAX_MIB = 100;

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
const APIS = [
  ...ofBrokers.map(api => ({ api, label: api.name, isOfController: false })),
  ...ofControllers.map(api => {
    const label = `controller ${api.name}` in CASES ? `controller ${api.name}` : api.name;
    return { api, label, isOfController: true };
  }),
]
  // The first test creates the topics.
  .filter(({ label }) => label !== 'CreateTopics')
  .sort((a, b) => place(a.label) - place(b.label));

let watch: LoopWatch;
let loginPort: number;
let admin: RawClient;
let controller: RawClient;
let cluster: Cluster;

beforeAll(async () => {
  const [port, controllerPort] = [await freePort(), await freePort()];
  loginPort = await freePort();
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
  };
  watch = await LoopWatch.start(
    'ten-times',
    { port, controllerPort, properties },
    { collectsGarbage: false },
  );
  admin = await RawClient.connect(port);
  controller = await RawClient.connect(controllerPort);
});

afterAll(async () => {
  admin?.close();
  controller?.close();
  await watch?.dispose();
});

function apiNamed(name: string): Api {
  return [...ofBrokers, ...ofControllers].find(api => api.name === name)!;
}

async function ask(name: string | Api, body: Values, client = admin): Promise<Values> {
  const api = typeof name === 'string' ? apiNamed(name) : name;
  const answer = await client.ask([api.request, api.response], api.maxVersion, body as Input<Message>);
  expect(answer, `${api.name} is answered`).toBeDefined();
  return answer!;
}

function errorsOf(answer: Values): string[] {
  return [...new Set(errorCodes(answer))].filter(code => code !== Errors.NONE).map(errorName);
}

/** Asks until the answer has no error: coordinators create their topics and load them first. */
async function askUntilServed(name: string, body: Values): Promise<Values> {
  let answer: Values = {};
  await expect.poll(async () => errorsOf((answer = await ask(name, body)))).toEqual([]);
  return answer;
}

/** Measures `load` and the work that it leaves behind, such as markers or deletions. */
async function measure(label: string, load: () => Promise<unknown>): Promise<LoadFigures> {
  const figures = await watch.measure(async () => {
    await load();
    await sleep(20);
  });
  if (process.env['FIGURES'] === '1') {
    const rounded = Object.entries(figures).map(([name, value]) => `${name}=${Math.round(value)}`);
    process.stdout.write(`${label}: ${rounded.join(' ')}\n`);
  }
  return figures;
}

function expectBounded({ longestTurnMs, peakGrowthMiB }: LoadFigures, turnMaxMs = SHORT_TURN_MS): void {
  expect(longestTurnMs).toBeLessThan(turnMaxMs);
  expect(peakGrowthMiB).toBeLessThan(PEAK_GROWTH_MAX_MIB);
}

/** Starts the coordinators, and creates the groups and the transactional id that the cases name. */
async function prepareCluster(topics: readonly Topic[]): Promise<Cluster> {
  for (const [keyType, key] of ['group', 'large', `group:${topics[0]!.topicId}:0`].entries()) {
    await askUntilServed('FindCoordinator', { keyType, coordinatorKeys: [key] });
  }
  await askUntilServed('ListGroups', {});
  const { producerId, producerEpoch } = await askUntilServed('InitProducerId', {
    transactionalId: 'large',
    transactionTimeoutMs: 600_000,
  });
  const { request, maxVersion } = apiNamed('OffsetCommit');
  const offsets = [{ topicId: topics[0]!.topicId, partitions: [{ partitionIndex: 0 }] }];
  const groupIds = names('group');
  admin.send(
    Buffer.concat(
      groupIds.map(groupId =>
        requestFrame(request, maxVersion, { groupId, topics: offsets } as Input<Message>),
      ),
    ),
  );
  for (const _ of groupIds) await admin.receive();
  // No API tells the epoch of a broker. It is an offset near the start of the metadata log.
  let brokerEpoch = 0;
  while (errorsOf(await ask('AlterPartition', { brokerId: 1, brokerEpoch }, controller)).length > 0) {
    expect(++brokerEpoch).toBeLessThan(1_000);
  }
  const clusterId = (await ask('DescribeCluster', {}))['clusterId'] as string;
  const { dataDirectory } = watch.broker;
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

describe('at ten times the usual size', () => {
  test('every case is that of an API', () => {
    expect(order.filter(label => !APIS.some(each => each.label === label))).toEqual([]);
  });

  test('CreateTopics', async () => {
    const topics = names('topic', TOPIC_COUNT).map(name => ({
      name,
      numPartitions: PARTITION_COUNT,
      replicationFactor: 1,
    }));
    let answer: Values = {};
    const figures = await measure('CreateTopics', async () => {
      answer = await ask('CreateTopics', { topics, timeoutMs: 120_000 });
    });
    expect(errorsOf(answer)).toEqual([]);
    cluster = await prepareCluster(answer['topics'] as Topic[]);
    expectBounded(figures);
  });

  test.for(APIS)('$label', async ({ api, label, isOfController }) => {
    const { values, errors = [], hasShortLists, isOneTurn } = CASES[label] ?? {};
    const body = largeRequest(api.request, api.maxVersion, cluster.topics, values?.(cluster) ?? {});
    if (hasList(api.request, api.maxVersion) && !hasShortLists) {
      expect(entryCount(body)).toBeGreaterThanOrEqual(TOPIC_COUNT);
    }
    let answer: Values = {};
    const figures = await measure(label, async () => {
      answer = await ask(api, body, isOfController ? controller : admin);
    });
    expect(errorsOf(answer).filter(error => !errors.some(expected => expected === error))).toEqual([]);
    expectBounded(figures, isOneTurn ? TURN_MAX_MS : SHORT_TURN_MS);
  });
});

describe('far above the usual size', () => {
  test('Metadata with 100,000 denied names is answered, and the audit log stays short', async () => {
    const alice = await RawClient.connect(loginPort);
    await logIn(alice);
    const logBytes = statSync(watch.broker.logFile).size;
    let answer: Values = {};
    const figures = await measure('100,000 denied names', async () => {
      answer = await ask('Metadata', { topics: names('secret', 100_000).map(name => ({ name })) }, alice);
    });
    alice.close();
    expect(errorsOf(answer)).toEqual(['TOPIC_AUTHORIZATION_FAILED']);
    expect(answer['topics']).toHaveLength(100_000);
    expect(statSync(watch.broker.logFile).size - logBytes).toBeLessThan(100_000);
    expectBounded(figures, TURN_MAX_MS);
  });

  test.for([100_000, 1_000_000])(
    'DescribeGroups with %i ids, sent five times and never read',
    async count => {
      const { request, maxVersion } = apiNamed('DescribeGroups');
      const frame = requestFrame(request, maxVersion, { groups: names('unknown', count) } as Input<Message>);
      const deaf = await RawClient.connect(watch.broker.port);
      deaf.socket.pause();
      const figures = await measure(`${count} ids`, async () => {
        deaf.send(frame, frame, frame, frame, frame);
        // Wait until the broker has done all that it will do for them.
        for (let before = -1; watch.broker.cpuSeconds() - before > 0.08; ) {
          before = watch.broker.cpuSeconds();
          await sleep(500);
        }
      });
      deaf.close();
      expectBounded(figures, TURN_MAX_MS);
    },
  );
});
