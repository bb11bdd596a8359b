import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { contentsOf, readReplica } from '../../support/logs/replicas.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { clusterIdOf } from '../../support/config/cluster-id.ts';
import {
  type ClusterNode,
  ClusterProcess,
  type NodeOptions,
} from '../../support/processes/cluster-process.ts';
import { createTopic, describeQuorum } from '../../support/processes/cluster-process-admin.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { flipBit } from './bit-rot.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { runRunbook } from './runbook.ts';

/* The runbooks of docs/operators/OPERATIONS.md, on voters 1 to 3, which are brokers too, and broker 4. */

const VALUES = Array.from({ length: 30 }, (_, number) => `${number}`);

let cluster: ClusterProcess;
let folder: ReturnType<typeof temporaryFolder>;

beforeAll(() => installSystemPackages('curl'));

afterEach(async () => {
  await cluster?.dispose();
  folder?.remove();
});

async function startCluster(
  quorum: 'static' | 'dynamic',
  { hasSecondDisks = false, racks = 'abcd' } = {},
): Promise<void> {
  folder = temporaryFolder('runbooks');
  const nodes: NodeOptions[] = [];
  for (const id of [1, 2, 3, 4]) {
    const disks = ['data', 'second'].map(name => join(folder.path, `node-${id}`, name));
    nodes.push({
      id,
      roles: id === 4 ? ['broker'] : ['broker', 'controller'],
      launch: odradek(),
      properties: {
        'metrics.listener': `${await freePort()}`,
        // Otherwise a corrupt replica could be whole before its runbook.
        'healing.repair.enable': 'false',
        'broker.rack': racks[id - 1]!,
        ...(hasSecondDisks ? { 'log.dirs': disks.join(',') } : {}),
      },
    });
  }
  cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes, quorum });
  await cluster.start();
}

function run(snippet: string, id: number, words: Record<string, string> = {}): Promise<string> {
  const first = cluster.node(1);
  return runRunbook(snippet, {
    node: cluster.node(id),
    clusterId: clusterIdOf(first),
    bootstrap: first.process.bootstrap,
    words,
  });
}

const tool = (words: string, input = '') => {
  const living = cluster.brokers.filter(({ process }) => process.running);
  return runTool([...words.split(' '), '-b', living.map(({ process }) => process.bootstrap).join(',')], {
    input,
  });
};

/** Creates a topic with {@link VALUES} in each partition. */
async function fill(name: string, ...assignments: number[][]): Promise<void> {
  await createTopic(cluster, { name, partitions: assignments.length, assignments });
  for (const partition of assignments.keys()) {
    expect(await tool(`produce ${name} -p ${partition}`, `${VALUES.join('\n')}\n`)).toMatchObject({
      exitCode: 0,
    });
  }
}

const valuesOn = (id: number, partition: string) =>
  contentsOf(readReplica(cluster.node(id), partition)).values;

async function replicasOf(topic: string): Promise<(readonly number[])[]> {
  const { partitions } = (await cluster.metadata([topic])).topics[0]!;
  return partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map(each => each.replicaNodes);
}

/** Kills a node, and moves its data to the folder `name` beside it. */
async function lose(id: number, name = 'lost'): Promise<void> {
  const { process } = cluster.node(id);
  await process.kill();
  renameSync(process.dataDirectory, besideData(cluster.node(id), name));
}

function besideData({ process }: ClusterNode, name: string): string {
  return join(dirname(process.dataDirectory), name);
}

/** Shows that voters 2 and 3 are a working majority, and that node 3 serves its copy of `orders-0`. */
async function expectQuorumWithoutNode1(): Promise<void> {
  await cluster.node(1).process.kill();
  await fill('later', [3, 2]);
  expect(valuesOn(3, 'orders-0')).toEqual(VALUES);
}

test('a corrupt replica, a dead broker and a static voter are replaced', async () => {
  await startCluster('static');
  await fill('orders', [4, 3, 2]);

  const { dataDirectory } = cluster.node(4).process;
  flipBit(join(dataDirectory, 'orders-0'));
  await run(snippetWith('# Replace a corrupt replica\n'), 4, {
    '/var/lib/odradek/data': dataDirectory,
    '/var/lib/odradek': folder.path,
  });
  expect(valuesOn(4, 'orders-0')).toEqual(VALUES);

  await lose(4);
  await run(snippetWith('# Replace a dead broker\n'), 4);
  expect(valuesOn(4, 'orders-0')).toEqual(VALUES);

  await lose(3);
  await run(snippetWith('# Replace a static voter\n'), 3);
  await expectQuorumWithoutNode1();
});

test('the runbook for static voters replaces a voter that was made dynamic, but not a running one', async () => {
  await startCluster('static');
  await fill('orders', [4, 3, 2]);
  await expect.poll(() => tool('feature set kraft.version=1')).toMatchObject({ exitCode: 0 });

  const { configFile, dataDirectory } = cluster.node(3).process;
  const twin = join(folder.path, 'twin');
  writeFileSync(`${twin}.properties`, readFileSync(configFile, 'utf8').replaceAll(dataDirectory, twin));
  await run(`# A second node 3\nodradek storage format -t "$CLUSTER_ID" -c ${twin}.properties`, 3);
  const addTwin = async () => (await tool(`quorum add -c ${twin}.properties`)).stderr;
  expect(await addTwin()).toContain('another running controller has the id 3');
  await lose(3);
  expect(await addTwin()).toContain('node 3 does not follow the leader');

  expect(await run(snippetWith('# Replace a static voter\n'), 3)).toContain('Added 3 to the voters');
  await expectQuorumWithoutNode1();
});

test('static voters are made dynamic, and the verdict leads to a vote for one with a new disk and address', async () => {
  await startCluster('static');
  await fill('orders', [4, 3, 2]);
  const edit = ({ process }: ClusterNode, change: (text: string) => string) =>
    writeFileSync(process.configFile, change(readFileSync(process.configFile, 'utf8')));
  const problems = async () => {
    const { exitCode, stdout, stderr } = await tool('cluster status --check');
    return exitCode === 0 ? null : stdout + stderr;
  };
  const isHealthy = () => expect.poll(problems).toBeNull();
  await expect.poll(() => tool('feature set kraft.version=1')).toMatchObject({ exitCode: 0 });
  for (const node of cluster.nodes) {
    await node.process.stop();
    edit(node, text =>
      text.replace(
        /^controller.quorum.voters(=.*)$/m,
        (_, list: string) => `controller.quorum.bootstrap.servers${list.replaceAll(/\d+@/g, '')}`,
      ),
    );
    await node.process.start();
    await isHealthy();
  }

  await lose(3);
  const port = await freePort();
  edit(cluster.node(3), text => text.replaceAll(/(CONTROLLER:\/\/[^:]*):\d+/g, `$1:${port}`));
  await run(snippetWith('# Replace a dynamic voter\n').replaceAll(/^.*quorum (add|remove).*\n/gm, ''), 3);
  const advice = async () => /on its machine: (.*)/.exec((await tool('cluster status')).stdout)?.[1];
  await expect.poll(advice).toBeDefined();
  await run(`# The advice\n${await advice()}`, 3);
  await isHealthy();
  await expectQuorumWithoutNode1();
});

test('an unclean election prefers a surviving replica to the empty successor of the last leader', async () => {
  await startCluster('static');
  await fill('orders', [4, 3]);
  const { bootstrap } = cluster.node(1).process;
  const ask = async (line: string) =>
    (await runTool([...line.split(' '), '--bootstrap-server', bootstrap])).stdout;
  await ask('config set topic orders min.insync.replicas=1');
  await cluster.node(3).process.stop();
  await cluster.node(4).process.kill();
  await cluster.node(4).process.wipe();
  await cluster.node(4).process.start();
  await cluster.node(3).process.start();
  await expect.poll(() => ask('why isr orders')).toContain('no leader although all its brokers run');
  await ask('kafka-leader-election --election-type unclean --topic orders --partition 0');
  await expect.poll(() => ask('why isr orders')).toContain('All replicas are in sync');
  expect([valuesOn(3, 'orders-0'), valuesOn(4, 'orders-0')]).toEqual([VALUES, VALUES]);
});

test('a dynamic voter is replaced, and a dead broker is given up', async () => {
  await startCluster('dynamic');
  await fill('orders', [4, 3, 2]);

  await lose(3);
  await run(snippetWith('# Replace a dynamic voter\n'), 3);

  await lose(4);
  await expect.poll(async () => (await cluster.metadata()).brokers.length).toBe(3);
  // The exit code says that the disks of the dead broker were not checked.
  await run(`${snippetWith('# Do without a dead broker\n').trim()}; test $? = 1`, 1);
  expect(valuesOn(1, 'orders-0')).toEqual(VALUES);
  await expectQuorumWithoutNode1();
});

test('a disk of a broker, and one of a dynamic voter, are replaced', async () => {
  await startCluster('dynamic', { hasSecondDisks: true });
  await fill('orders', [4, 3, 2], [3, 4, 2], [2, 3, 4], [4, 2, 3]);
  for (const id of [4, 3]) {
    const disks = ['data', 'second'].map(name => besideData(cluster.node(id), name));
    const partitionsOn = (disk: string) => readdirSync(disk).filter(name => name.startsWith('orders-'));
    expect(partitionsOn(disks[1]!)).not.toEqual([]);
    await cluster.node(id).process.kill();
    rmSync(disks[1]!, { recursive: true });
    mkdirSync(disks[1]!);
    await run(
      snippetWith('# Replace one of several disks\n'),
      id,
      id === 4 ? {} : { 'storage format': 'storage format --no-initial-controllers' },
    );
    const { process } = cluster.node(id);
    const values = disks.flatMap(dataDirectory =>
      partitionsOn(dataDirectory).map(name => {
        const onDisk = { id, process: { ...process, dataDirectory } } as ClusterNode;
        return contentsOf(readReplica(onDisk, name)).values;
      }),
    );
    expect(values).toEqual([VALUES, VALUES, VALUES, VALUES]);
  }
});

test('a coordinator waits at corruption without a copy, until its records are given up', async () => {
  folder = temporaryFolder('runbooks');
  const properties = {
    'metrics.listener': `${await freePort()}`,
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
  };
  const nodes: NodeOptions[] = [{ id: 1, roles: ['broker', 'controller'], launch: odradek(), properties }];
  cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes });
  await cluster.start();
  await createTopic(cluster, { name: 'orders', partitions: 1, assignments: [[1]] });
  const commit = async (value: string): Promise<void> => {
    const kafka = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ transactionalId: 'shop', retry: { retries: 20, maxRetryTime: 2_000 } });
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'orders', messages: [{ value }] });
    await transaction.commit();
    await producer.disconnect();
  };
  await commit('before');

  const { process } = cluster.node(1);
  await process.stop();
  const path = join(process.dataDirectory, '__transaction_state-0', `${'0'.repeat(20)}.log`);
  writeFileSync(path, readFileSync(path).fill('spoilt', 64, 70));
  await process.start();
  await expect
    .poll(async () => (await tool('why healing')).stdout)
    .toContain('healing.coordinator.skip.enable=true');
  await expect.poll(() => process.logTail()).toContain('a coordinator shard waits');

  await run(snippetWith('# Give up a coordinator'), 1);
  // The coordinator waits for 15 s. kafkajs asks for a producer id for about 9 s, whatever its settings.
  await expect.poll(() => process.logTail()).toContain('skipped a record that a coordinator cannot read');
  await commit('after');
  expect(await tool('consume orders -e')).toMatchObject({ stdout: 'before\nafter\n' });
});

test('the replication factor is raised and lowered', async () => {
  await startCluster('static', { racks: 'aabc' });
  await fill('orders', [1, 2], [1, 3]);

  expect(await run(snippetWith('# Change the replication factor\n'), 1)).toContain('Moved 2 of 2 partitions');
  const [first, second] = await replicasOf('orders');
  // Brokers 1 and 2 share a rack.
  expect(first![2]).toBeGreaterThan(2);
  expect(second).toEqual([1, 3, 4]);
  expect(valuesOn(4, 'orders-1')).toEqual(VALUES);

  const refused = await tool('topic alter orders -r 1');
  expect(refused).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('has min.insync.replicas=2'),
  });
  await cluster.node(1).process.stop();
  const advice = /odradek (topic alter .*)/.exec(refused.stderr)![1]!;
  expect(await tool(`${advice} -r 1`)).toMatchObject({ exitCode: 0 });
  const lowered = await replicasOf('orders');
  expect(lowered.flat()).toHaveLength(2);
  expect(lowered.map(([id], partition) => valuesOn(id!, `orders-${partition}`))).toEqual([VALUES, VALUES]);
  expect(lowered.flat()).not.toContain(1);
});

describe.each(['static', 'dynamic'] as const)('after the loss of two of three %s voters', quorum => {
  test('the cluster is recovered with the newer metadata of a broker, and the old voters cannot harm it', async () => {
    await startCluster(quorum);
    await fill('orders', [2, 3, 1]);
    await fill('risky', [2, 3]);
    // The surviving voter misses a topic, and is not in sync. Broker 4 is killed, so its stop is not clean.
    await cluster.node(1).process.stop();
    await fill('late', [2, 4, 3]);
    await Promise.all([lose(2), lose(3), cluster.node(4).process.kill()]);

    const words = {
      '/var/tmp/recovery': join(folder.path, 'recovery'),
      ...(quorum === 'dynamic' ? { 'storage format': 'storage format --no-initial-controllers' } : {}),
    };
    const onAll = (snippet: string, ids = [1, 2, 3, 4]) =>
      Promise.all(ids.map(id => run(snippet, id, words)));
    await onAll(snippetWith('# Recovery, step 1\n'), [2, 3]);
    await onAll(snippetWith('# Recovery, step 2\n'));
    const withLosses = (snippet: string): string => `${snippet.trim()}; test $? = 2`;
    const [plan] = await onAll(withLosses(snippetWith('# Recovery, step 3\n')), [1]);
    expect(plan).toMatch(/ 1 .* older\n +2 .* empty\n +3 .* empty\n +4 .* newest\n/);
    expect(plan).toContain('so their newest records may be lost: orders-0\n');
    expect(plan).toContain('No replica of these partitions has survived: risky-0\n');
    await onAll(withLosses(snippetWith('# Recovery, step 4\n')));
    await onAll(snippetWith('# Recovery, step 5\n'));
    await run(snippetWith('# Recovery, step 6\n'), 1, { orders: 'risky' });
    await cluster.waitUntilHealthy(['orders', 'late', 'risky']);

    expect(cluster.nodes.map(clusterIdOf)).toEqual(
      Array(4).fill(/new cluster id is (\S+)\./.exec(plan!)![1]),
    );
    expect([2, 3, 4].map(id => valuesOn(id, 'late-0'))).toEqual([VALUES, VALUES, VALUES]);
    await describeQuorum(cluster, 'three voters', ({ currentVoters }) => currentVoters.length === 3);
    await fill('new', [1, 4]);

    // The old voters return at their addresses, and are a majority of the old quorum.
    for (const id of [2, 3]) {
      await lose(id, 'replacement');
      renameSync(besideData(cluster.node(id), 'lost'), cluster.node(id).process.dataDirectory);
    }
    await Promise.all([2, 3].map(id => cluster.node(id).process.start()));
    for (const id of [2, 3]) {
      await lose(id);
      renameSync(besideData(cluster.node(id), 'replacement'), cluster.node(id).process.dataDirectory);
    }
    await Promise.all([2, 3].map(id => cluster.node(id).process.start()));
    await cluster.waitUntilHealthy(['late', 'new']);
    expect([valuesOn(4, 'late-0'), valuesOn(4, 'new-0'), valuesOn(1, 'new-0')]).toEqual([
      VALUES,
      VALUES,
      VALUES,
    ]);
    expect([1, 2, 3].map(id => valuesOn(id, 'orders-0'))).toEqual([VALUES, VALUES, VALUES]);
  });
});
