/*
 * A snapshot of a running node is started beside its original. The copy listens at another address of loopback, and
 * advertises the addresses of the original. `RELEASE=2ce9b21c` runs an earlier release in place of this version.
 */
import { cpSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  type ClusterNode,
  type ClusterOptions,
  ClusterProcess,
  combinedNodes,
  type NodeOptions,
} from '../../support/processes/cluster-process.ts';
import {
  activeController,
  createTopic,
  describeQuorum,
  electPreferredLeaders,
  leadersOf,
} from '../../support/processes/cluster-process-admin.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { Ledger } from '../../support/ledger/ledger.ts';
import { readEntries } from '../../support/ledger/read-entries.ts';
import type { NodeProperties } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { until, untilPasses } from '../../support/runner/until.ts';
import { batch } from '../../support/wire/raw-batch.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';

const TOPIC = 'orders';
const PATIENCE = { timeout: 90_000, interval: 200 };
const COPY_HOST = '127.0.0.2';

const launchOf = async (): Promise<BrokerLaunch> =>
  process.env['RELEASE'] === undefined ? odradek() : releasedOdradek(process.env['RELEASE']);
const logOf = ({ logFile }: BrokerProcess): string => readFileSync(logFile, 'utf8');
const brokers = (launch: BrokerLaunch): NodeOptions[] =>
  [1, 2, 3].map(id => ({ id, roles: ['broker'], launch }));
const controllers = (launch: BrokerLaunch): NodeOptions[] =>
  [11, 12, 13].map(id => ({ id, roles: ['controller'], launch }));

/** A cluster with a topic whose partition `n` is led by broker `n + 1`. */
class Site {
  readonly ledger = new Ledger();
  readonly cluster: ClusterProcess;
  private readonly folder: string;
  private written = 0;

  private constructor(cluster: ClusterProcess, folder: string) {
    this.cluster = cluster;
    this.folder = folder;
  }

  static async start(options: Omit<ClusterOptions, 'workDirectory'>): Promise<Site> {
    const folder = temporaryFolder('copies');
    onTestFinished(folder.remove);
    const cluster = await ClusterProcess.create({ ...options, workDirectory: folder.path });
    onTestFinished(() => cluster.dispose());
    await cluster.start();
    await cluster.waitUntilHealthy([]);
    const assignments = [1, 2, 3].map(id => [id, (id % 3) + 1, ((id + 1) % 3) + 1]);
    await createTopic(cluster, { name: TOPIC, partitions: 3, assignments });
    const site = new Site(cluster, folder.path);
    await site.write();
    return site;
  }

  /** Writes one record to each partition, with acks=all. */
  async write(): Promise<void> {
    for (const partition of [0, 1, 2]) {
      await untilPasses(async () => {
        const leader = this.cluster.node((await leadersOf(this.cluster, TOPIC))[partition]!);
        const producer = await WireProducer.open(leader.process.port, null);
        const records = [{ partition, value: `${this.written++}` }];
        try {
          this.ledger.takeBatch(await producer.produce(TOPIC, partition, { records }), records);
        } catch (error) {
          this.ledger.takeWrite({ ...records[0]!, outcome: 'unknown' });
          throw error;
        } finally {
          producer.close();
        }
      }, PATIENCE);
    }
  }

  /** Returns the copy, which is none of the cluster's nodes and has not started. */
  async snapshot(
    { id, roles, process }: ClusterNode,
    properties: NodeProperties = {},
  ): Promise<BrokerProcess> {
    const { cluster } = this;
    const { host, port, controllerPort } = process;
    const workDirectory = join(this.folder, 'copy');
    process.pause();
    cpSync(process.dataDirectory, join(workDirectory, 'data'), { recursive: true, preserveTimestamps: true });
    process.resume();
    const advertised = [
      ...(roles.includes('broker') ? [`PLAINTEXT://${host}:${port}`] : []),
      ...(roles.includes('controller') ? [`CONTROLLER://${host}:${controllerPort}`] : []),
    ];
    const { nodes } = cluster;
    const copy = await cluster.add({
      ...{ id, roles, launch: await launchOf(), host: COPY_HOST, port, controllerPort, workDirectory },
      properties: { 'advertised.listeners': advertised.join(','), 'metrics.listener': null, ...properties },
      ready: async () => true,
    });
    cluster.nodes = nodes;
    onTestFinished(() => (copy.process.running ? copy.process.kill() : undefined));
    return copy.process;
  }

  /** The messages of the verdict's problems of two processes with one id. */
  async duplicates(): Promise<string[]> {
    const { stdout } = await runTool(['cluster', 'status', '--json', '-b', this.cluster.bootstrap]);
    const problems: { kind: string; message: string }[] = JSON.parse(stdout).problems;
    return problems.filter(({ kind }) => kind === 'duplicate-id').map(({ message }) => message);
  }

  async untilReported(id: number): Promise<void> {
    const refused = new RegExp(
      `^Two processes claim the node id ${id}\\. The one that connects from 127.* is refused`,
    );
    await until('the verdict reports the copy', () => this.duplicates(), {
      ...PATIENCE,
      holds: messages => messages.length === 1 && refused.test(messages[0]!),
    });
  }

  async expectWhole(): Promise<void> {
    await this.cluster.waitUntilHealthy([TOPIC]);
    await electPreferredLeaders(this.cluster, TOPIC);
    await this.write();
    await untilPasses(
      async () => expect(this.ledger.problems(await readEntries(this.cluster.bootstrap, TOPIC))).toEqual([]),
      PATIENCE,
    );
  }
}

/** A session that no busy machine lets run out, so that a quick start cannot come from its end. */
const LONG_SESSION = { 'broker.session.timeout.ms': '600000' };
/** Two such sessions of a copy are over when it gives up. */
const IMPATIENT = { 'broker.session.timeout.ms': '3000', 'initial.broker.registration.timeout.ms': '15000' };

async function expectRefusal(copy: BrokerProcess, original: BrokerProcess): Promise<void> {
  await until('the copy has ended, or has got in', () => [copy.unexpectedExit, logOf(copy)] as const, {
    ...PATIENCE,
    holds: ([exit, log]) => exit !== undefined || log.includes('has unfenced this broker'),
  });
  expect(logOf(original)).not.toContain('another process has registered');
  expect(logOf(copy)).not.toContain('ending the session');
  expect(copy.logTail()).toContain('If one machine is a copy of the other, stop Odradek on the copy');
}

/** Gives a stopped node's directory another place, as a reboot does. */
function reboot({ dataDirectory }: BrokerProcess): void {
  renameSync(dataDirectory, `${dataDirectory}.old`);
  cpSync(`${dataDirectory}.old`, dataDirectory, { recursive: true, preserveTimestamps: true });
  rmSync(`${dataDirectory}.old`, { recursive: true });
}

async function untilVoterCounts(cluster: ClusterProcess, id: number): Promise<void> {
  const { highWatermark } = await describeQuorum(cluster, 'a leader', ({ leaderId }) => leaderId >= 0);
  await describeQuorum(cluster, `voter ${id} counts`, ({ currentVoters }) =>
    currentVoters.some(({ replicaId, logEndOffset }) => replicaId === id && logEndOffset > highWatermark),
  );
}

describe('the copy of a broker', () => {
  test('is refused and reported, and becomes a new broker by the advice', async () => {
    const launch = await launchOf();
    const nodes = [{ id: 11, roles: ['controller'], launch } as const, ...brokers(launch)];
    const site = await Site.start({ nodes, properties: LONG_SESSION });
    const { cluster } = site;
    const copy = await site.snapshot(cluster.node(3), IMPATIENT);
    await site.write();
    await copy.start();
    await Promise.all([expectRefusal(copy, cluster.node(3).process), site.untilReported(3)]);
    await site.expectWhole();

    rmSync(copy.dataDirectory, { recursive: true });
    const added = await cluster.add({ id: 4, roles: ['broker'], launch, dataDirectory: copy.dataDirectory });
    await added.process.start();
    await site.expectWhole();
    await until('the report ends', () => site.duplicates(), {
      ...PATIENCE,
      holds: ({ length }) => length === 0,
    });
  });

  test('stays refused once it is reported, also when its original is down', async () => {
    const launch = await launchOf();
    const site = await Site.start({ nodes: [{ id: 11, roles: ['controller'], launch }, ...brokers(launch)] });
    const original = site.cluster.node(3).process;
    const copy = await site.snapshot(site.cluster.node(3));
    await copy.start();
    await site.untilReported(3);
    await original.stop();
    await site.write();
    await expectRefusal(copy, original);
    await original.start();
    await site.expectWhole();
  });

  test('gets the id of a paused original, which then leads nothing until it is restarted', async () => {
    const launch = await launchOf();
    const metricsPort = await freePort();
    const properties = { 'metrics.listener': `127.0.0.1:${metricsPort}` };
    const nodes = brokers(launch).map(node => (node.id === 3 ? { ...node, properties } : node));
    const site = await Site.start({
      nodes: [{ id: 11, roles: ['controller'], launch }, ...nodes],
      // The handover would keep the leadership away from the copy, which nobody reaches.
      properties: { 'healing.handover.enable': 'false' },
    });
    const { cluster } = site;
    const original = cluster.node(3).process;
    const copy = await site.snapshot(cluster.node(3));
    original.pause();
    await copy.start();
    await until('the copy is in sync', () => cluster.metadata([TOPIC]), {
      ...PATIENCE,
      holds: ({ topics }) =>
        logOf(copy).includes('has unfenced this broker') &&
        topics[0]!.partitions.every(({ isrNodes }) => isrNodes.includes(3)),
    });
    await site.write();
    await electPreferredLeaders(cluster, TOPIC);
    original.resume();

    await until(
      'the original knows',
      () => logOf(original).includes('another process has registered'),
      PATIENCE,
    );
    const client = await WireClient.open(original);
    onTestFinished(() => client.close());
    const partitionData = [{ index: 2, records: batch() }];
    const answer = await client.send(PRODUCE, 9, {
      acks: 1,
      timeoutMs: 5_000,
      topicData: [{ name: TOPIC, partitionData }],
    });
    expect(answer.responses[0]!.partitionResponses[0]!.errorCode).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
    const ready = await fetch(`http://127.0.0.1:${metricsPort}/readyz`);
    expect([ready.status, await ready.text()]).toEqual([
      503,
      expect.stringContaining('stop the copy and then restart this process'),
    ]);
    expect(await site.duplicates()).toEqual([expect.stringContaining('was replaced, and leads nothing')]);

    await copy.kill();
    await original.stop();
    await original.start();
    await site.expectWhole();
  });
});

describe.each(['static', 'dynamic'] as const)('with %s voters', quorum => {
  test.each(['follower', 'leader'])('the copy of a %s does not count, and is reported', async role => {
    const launch = await launchOf();
    const site = await Site.start({ nodes: combinedNodes(launch), quorum, properties: LONG_SESSION });
    const { cluster } = site;
    const leaderId = await activeController(cluster);
    const original = cluster.node(role === 'leader' ? leaderId : (leaderId % 3) + 1);
    const copy = await site.snapshot(original);
    await copy.start();
    await site.untilReported(original.id);
    await until(
      'the copy knows',
      () => logOf(copy).includes('This process neither votes nor leads'),
      PATIENCE,
    );

    // One voter and the copy would be a majority.
    const survivor = cluster.nodes.find(
      ({ id }) => id !== original.id && (id === leaderId || role === 'leader'),
    )!;
    const paused = cluster.nodes.filter(node => node !== survivor);
    const client = await WireClient.open(survivor.process, { patienceMs: PATIENCE.timeout });
    onTestFinished(() => client.close());
    for (const { process } of paused) process.pause();
    const body = { topics: [{ name: 'minority', numPartitions: 1, replicationFactor: 1 }], timeoutMs: 8_000 };
    expect((await client.send(CREATE_TOPICS, 7, body)).topics[0]!.errorCode).toBe(Errors.REQUEST_TIMED_OUT);
    for (const { process } of paused) process.resume();

    await original.process.stop();
    await original.process.start();
    expect(logOf(copy)).not.toMatch(/is confirmed|has unfenced this broker/);
    await site.expectWhole();
  });

  test('all voters count again after all machines have rebooted', async () => {
    const site = await Site.start({ nodes: combinedNodes(await launchOf()), quorum });
    const { cluster } = site;
    await cluster.dispose();
    for (const { process } of cluster.nodes) reboot(process);
    await cluster.start();
    for (const { id } of cluster.nodes) await untilVoterCounts(cluster, id);
    await site.expectWhole();
  });
});

test('a voter that has rebooted with a new address counts again, while another voter is down', async () => {
  const launch = await launchOf();
  const site = await Site.start({ nodes: combinedNodes(launch), quorum: 'dynamic' });
  const { cluster } = site;
  const [down, moved, other] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await down.process.kill();
  await moved.process.kill();
  reboot(moved.process);
  cluster.nodes = [down, other];
  const { id, roles, process } = moved;
  await (await cluster.add({ id, roles, launch, dataDirectory: process.dataDirectory })).process.start();
  await untilVoterCounts(cluster, id);
  await down.process.start();
  await site.expectWhole();
});

test('a voter that has rebooted where its address does not lead says what to do', async () => {
  const launch = await launchOf();
  const site = await Site.start({ nodes: [...controllers(launch), ...brokers(launch)] });
  const { cluster } = site;
  const leaderId = await activeController(cluster);
  const moved = cluster.node(leaderId === 11 ? 12 : 11);
  const unreachable = await site.snapshot(moved);
  await moved.process.kill();
  await unreachable.start();
  await until('it warns', () => logOf(unreachable).includes('does not count as a voter until'), PATIENCE);
  expect(logOf(unreachable)).toContain('Make sure that its address leads to this machine');
  expect(logOf(unreachable)).not.toContain('is confirmed');
});

test('a leader does not count the fetches of a copy of the only controller', async () => {
  const launch = await launchOf();
  const nodes = brokers(launch).map(node => (node.id === 1 ? combinedNodes(launch)[0]! : node));
  const site = await Site.start({ nodes });
  const { cluster } = site;
  const original = cluster.node(1);
  const leader = await WireClient.open(cluster.node(2).process);
  onTestFinished(() => leader.close());
  const { topicId } = (await cluster.metadata([TOPIC])).topics[0]!;
  const fetchAs = async (replicaEpoch: number) => {
    const { responses } = await leader.send(FETCH, 17, {
      replicaState: { replicaId: original.id, replicaEpoch },
      incarnationId: 'YW5vdGhlci1wcm9jZXNzIQ',
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topicId, partitions: [{ partition: 1, fetchOffset: 0, partitionMaxBytes: 1 }] }],
    });
    return responses[0]!.partitions[0]!.errorCode;
  };
  // The copy can register its broker with any epoch, also with that of the original.
  const { highWatermark } = await describeQuorum(cluster, 'a leader', ({ leaderId }) => leaderId >= 0);
  const codes = new Set<number>();
  for (let epoch = 0; epoch <= highWatermark; epoch++) codes.add(await fetchAs(epoch));
  expect([...codes]).toEqual([Errors.NOT_LEADER_OR_FOLLOWER]);
  await site.expectWhole();
});

describe('under a controller of Apache Kafka', () => {
  test('a copy is refused, and a killed broker starts without waiting for its session', async () => {
    const controller: NodeOptions = { id: 11, roles: ['controller'], launch: await apacheKafka('4.4.0') };
    const site = await Site.start({
      nodes: [controller, ...brokers(await launchOf())],
      properties: LONG_SESSION,
    });
    const original = site.cluster.node(3).process;
    const copy = await site.snapshot(site.cluster.node(3), IMPATIENT);
    await copy.start();
    await expectRefusal(copy, original);

    await original.kill();
    await original.start();
    expect(logOf(original)).toContain('ending the session of the previous process');
    await site.expectWhole();
  });

  test('a voter counts again after a reboot', async () => {
    const kafka = await apacheKafka('4.4.0');
    const launch = await launchOf();
    const voters = controllers(kafka).map(node => (node.id === 13 ? { ...node, launch } : node));
    const { cluster } = await Site.start({ nodes: [...voters, ...brokers(launch)] });
    const voter = cluster.node(13).process;
    await voter.stop();
    await describeQuorum(cluster, 'Apache Kafka leads', ({ leaderId }) => leaderId === 11 || leaderId === 12);
    reboot(voter);
    await voter.start();
    await until('it is confirmed', () => logOf(voter).includes('is confirmed as the voter'), PATIENCE);
    await untilVoterCounts(cluster, 13);
  });
});
