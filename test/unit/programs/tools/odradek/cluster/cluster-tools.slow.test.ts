import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { type Admin, Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { SPARE_ROOM_FILE } from '../../../../../../src/broker/log/disk/spare-room.ts';
import { silentLogger } from '../../../../../../src/common/base/logger.ts';
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
} from '../../../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import {
  applySettings,
  type ConfigResource,
  ConfigType,
  ownSettings,
} from '../../../../../../src/common/client/admin/configs.ts';
import { describeLogDirs, replicaSizes } from '../../../../../../src/common/client/admin/log-dirs.ts';
import { alterQuotas, describeQuotas } from '../../../../../../src/common/client/admin/quotas.ts';
import { listReassignments, reassign } from '../../../../../../src/common/client/admin/reassignments.ts';
import { listPartitions } from '../../../../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../../../src/common/client/cluster/cluster-nodes.ts';
import { decommission } from '../../../../../../src/programs/tools/odradek/cluster/decommission.ts';
import { rebalance } from '../../../../../../src/programs/tools/odradek/cluster/rebalance.ts';
import { printStatus } from '../../../../../../src/programs/tools/odradek/cluster/status.ts';
import type { ToolContext } from '../../../../../../src/programs/tools/frame/tool-context.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { builtFile } from '../../../../../support/checkout/built-program.ts';
import { createTopicsWithLeaders } from '../../../../../support/clients/kafkajs-topics.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { until } from '../../../../../support/runner/until.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import {
  type RateNote,
  restoreThrottles,
  throttleChanges,
} from '../../../../../../src/common/client/reassignment/move-throttles.ts';
import { ReassignmentExecutor } from '../../../../../../src/common/client/reassignment/reassignment-executor.ts';
import { planDecommission } from '../../../../../../src/common/client/reassignment/reassignment-planner.ts';
import { ALTER_REPLICA_LOG_DIRS } from '../../../../../../src/common/protocol/messages/34-alter-replica-log-dirs.ts';
import { Errors } from '../../../../../../src/common/protocol/errors.ts';

const PROGRAM = builtFile('../bin/odradek.mjs');
const runtime = new NodeRuntime();
const open: (() => unknown)[] = [];

async function closeAll(closers: typeof open): Promise<void> {
  for (const close of closers.splice(0).reverse()) await close();
}

afterEach(() => closeAll(open));

function status(context: ToolContext, { bootstrapServers }: Cluster, json: boolean): Promise<number> {
  return printStatus(context, {
    bootstrapServer: bootstrapServers,
    commandConfig: undefined,
    json,
    check: false,
  });
}

async function start(options: ClusterOptions, closers = open) {
  const cluster = await createCluster({ controllers: 1, ...options });
  closers.push(() => cluster.close());
  return { cluster, ...(await connect(cluster.brokers, closers)) };
}

/** Kafka's own kind of client to the brokers, and our tools, whose output is in `printed`. */
async function connect(brokers: readonly { host: string; port: number }[], closers = open) {
  const kafka = new Kafka({
    brokers: brokers.map(({ host, port }) => `${host}:${port}`),
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 40 },
  });
  const admin = kafka.admin();
  closers.push(() => admin.disconnect());
  await admin.connect();
  const bootstrap = brokers.map(({ host, port }) => ({ host, port }));
  const tool = new ClusterClient(runtime, silentLogger, bootstrap);
  closers.push(() => tool.close());
  const printed: string[] = [];
  const context: ToolContext = {
    runtime,
    workingDirectory: '/',
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: line => printed.push(line),
    complain: line => printed.push(line),
  };
  return { kafka, admin, tool, context, printed };
}

/** A topic whose partitions are where `assignment` has them, with some records in each. */
async function fill(
  kafka: Kafka,
  admin: Admin,
  topic: string,
  assignment: readonly number[][],
): Promise<void> {
  const replicaAssignment = assignment.map((replicas, partition) => ({ partition, replicas }));
  await createTopicsWithLeaders(admin, [{ topic, replicaAssignment }]);
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = assignment.flatMap((_, partition) =>
    Array.from({ length: 20 }, (_value, at) => ({
      partition,
      value: `${partition}-${at}-${'x'.repeat(1000)}`,
    })),
  );
  await producer.send({ topic, acks: -1, messages });
  await producer.disconnect();
}

/** Writes to a partition of `orders`. */
async function write(kafka: Kafka, megabytes: number, partition = 0): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = Array.from({ length: 10 }, () => ({ partition, value: randomBytes(100_000) }));
  for (let round = 0; round < megabytes; round++)
    await producer.send({ topic: 'orders', acks: -1, messages });
  await producer.disconnect();
}

/** The throttles that are set on `orders` and on the running brokers. */
async function throttlesOf(tool: ClusterClient) {
  const keys = ['leader', 'follower'].flatMap(side =>
    ['rate', 'replicas'].map(kind => `${side}.replication.throttled.${kind}`),
  );
  const found = await ownSettings(tool, [{ type: ConfigType.topic, name: 'orders' }], keys);
  for (const broker of (await describeCluster(tool, { withFenced: false })).brokers)
    found.push(
      ...(await ownSettings(tool, [{ type: ConfigType.broker, name: String(broker.id) }], keys, broker)),
    );
  return found;
}

async function endOffsets(admin: Admin, topic: string): Promise<string[]> {
  return (await admin.fetchTopicOffsets(topic)).map(({ offset }) => offset);
}

function counts(ids: readonly number[]): Record<number, number> {
  const found: Record<number, number> = {};
  for (const id of ids) found[id] = (found[id] ?? 0) + 1;
  return found;
}

async function logDirOf(tool: ClusterClient, broker: number): Promise<string> {
  const { brokers } = await describeCluster(tool);
  return (await describeLogDirs(tool, brokers.find(({ id }) => id === broker)!))[0]!.path;
}

const straysIn = (logDir: string): string[] =>
  readdirSync(logDir).flatMap(name => /-stray$/.exec(name)?.[0] ?? []);

const LIMITS = { throttle: 50_000_000, concurrency: 3, removeVoter: false };

describe('the tools of a cluster', { timeout: 60_000 }, () => {
  test('decommission moves everything off a broker and takes it out', async () => {
    const { kafka, admin, tool, context, printed } = await start({ brokers: 4 });
    await fill(kafka, admin, 'orders', [
      [4, 1, 2],
      [1, 4, 3],
      [2, 3, 4],
      [1, 2, 3],
      [4, 3, 2],
    ]);
    const logDir = await logDirOf(tool, 4);
    await decommission(context, tool, 4, LIMITS);
    expect(straysIn(logDir)).toEqual([]);
    const partitions = await listPartitions(tool);
    expect(partitions.flatMap(({ replicas }) => replicas)).not.toContain(4);
    for (const { leader, replicas, isr } of partitions) {
      expect(leader).toBe(replicas[0]);
      expect(isr.toSorted()).toEqual(replicas.toSorted());
    }
    expect((await describeCluster(tool)).brokers.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(await endOffsets(admin, 'orders')).toEqual(['20', '20', '20', '20', '20']);
    expect(printed[0]).toBe('Moving 4 partitions off broker 4');
    expect(printed.some(line => line.startsWith('Moved 4 of 4 partitions'))).toBe(true);
    expect(printed.at(-1)).toContain('Broker 4 holds nothing and is unregistered. Stop its process now');
    // Nothing of the throttle is left.
    const { resources } = await admin.describeConfigs({
      includeSynonyms: false,
      resources: [
        { type: 2, name: 'orders', configNames: ['leader.replication.throttled.replicas'] },
        { type: 4, name: '1', configNames: ['leader.replication.throttled.rate'] },
      ],
    });
    expect(
      resources.flatMap(({ configEntries }) => configEntries.map(({ configValue }) => configValue ?? '')),
    ).toEqual(expect.not.arrayContaining([expect.stringMatching(/./)]));
  });

  test.each([
    ['is stopped', /^Broker 3 is not running, so its disks were not checked/],
    ['has set files aside', /set-aside files: .*orders-0\.\w+(\*|-stray)\.$/],
    ['has loose files', /set-aside files: \S*lost\+found, \S*orders\.tar\.$/],
    ['has directories that it has not loaded', /set-aside files: \S*old-0, \S*orders-0\.bak\.$/],
  ])('decommission does not call a broker empty that %s', async (state, reason) => {
    const { cluster, kafka, admin, tool, context, printed } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 3]]);
    const logDir = await logDirOf(tool, 3);
    mkdirSync(`${logDir}/lost+found`);
    if (state === 'is stopped') await cluster.brokers[2]!.stop();
    else if (state === 'has set files aside')
      writeFileSync(`${logDir}/orders-0/set-aside-0-1.bytes`, 'records');
    else if (state === 'has loose files')
      for (const name of ['lost+found/#12', 'orders.tar', SPARE_ROOM_FILE])
        writeFileSync(`${logDir}/${name}`, 'records');
    else for (const name of ['old-0', 'orders-0.bak']) mkdirSync(`${logDir}/${name}`);
    expect(await decommission(context, tool, 3, LIMITS)).toBe(false);
    expect(printed.at(-2)).toMatch(reason);
    expect(printed.at(-1)).toContain('Broker 3 is unregistered, but its disks may have the only copy');
  });

  test('decommission exits with 0 after an absence, and with 1 if a disk has records that may have no other copy', async () => {
    const { cluster, kafka, admin, tool } = await start({ brokers: 4 });
    await fill(kafka, admin, 'moved', [[1, 3, 4]]);
    await fill(kafka, admin, 'deleted', [[1, 3]]);
    const [routine, doubtful] = [await logDirOf(tool, 3), await logDirOf(tool, 4)];
    await cluster.brokers[2]!.stop();
    await admin.deleteTopics({ topics: ['deleted'] });
    await reassign(tool, [{ topic: 'moved', partition: 0, replicas: [1, 2] }]);
    await expect.poll(() => listReassignments(tool), { timeout: 20_000 }).toEqual([]);
    await cluster.brokers[2]!.restart();
    await expect.poll(() => straysIn(routine), { timeout: 20_000 }).toHaveLength(1);
    mkdirSync(`${doubtful}/old-0.1-stray`);
    const exitCodeFor = async (node: string) =>
      (await runTool(['cluster', 'decommission', node, '-b', cluster.bootstrapServers])).exitCode;
    expect([await exitCodeFor('3'), await exitCodeFor('4')]).toEqual([0, 1]);
    expect([straysIn(routine).length, straysIn(doubtful).length]).toEqual([0, 1]);
  });

  test('decommission goes on with what an earlier one has started', async () => {
    const { kafka, admin, tool, context, printed } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [
      [1, 2],
      [2, 3],
      [3, 1],
    ]);
    await reassign(tool, [{ topic: 'orders', partition: 0, replicas: [2, 3] }]);
    await decommission(context, tool, 1, LIMITS);
    expect((await listPartitions(tool)).flatMap(({ replicas }) => replicas)).not.toContain(1);
    expect(printed.at(-1)).toContain('Broker 1 holds nothing');
  });

  test('two decommissions at once empty both brokers, and keep the replication factor', async () => {
    const { kafka, admin, tool, context } = await start({ brokers: 5 });
    await fill(kafka, admin, 'orders', [
      [1, 4, 5],
      [4, 5, 2],
      [5, 1, 2],
      [4, 1, 2],
      [1, 2, 3],
    ]);
    await write(kafka, 2);
    const limits = { ...LIMITS, throttle: 1_000_000, concurrency: 2 };
    expect(await Promise.all([4, 5].map(id => decommission(context, tool, id, limits)))).toEqual([
      true,
      true,
    ]);
    const replicas = (await listPartitions(tool)).map(each => each.replicas.toSorted());
    expect(replicas).toEqual(Array(5).fill([1, 2, 3]));
  });

  test('a plan starts no move of a partition that has changed since', async () => {
    const { kafka, admin, tool } = await start({ brokers: 4 });
    await fill(kafka, admin, 'orders', [[1, 2, 3]]);
    const executor = new ReassignmentExecutor(tool, { ...LIMITS, onNotice() {}, onProgress() {} });
    const change = { topic: 'orders', partition: 0, from: [1, 2], to: [1, 4], directories: [], bytes: 0 };
    await expect(executor.execute([change])).rejects.toThrow(
      'orders-0 has been reassigned since the plan was made',
    );
    expect((await listPartitions(tool))[0]!.replicas).toEqual([1, 2, 3]);
  });

  test('a drained broker gets no replica of a plan or of a new topic, until it is undrained', async () => {
    const { cluster, kafka, admin, tool, context } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    const node = (verb: string) => runTool(['node', verb, '3', '-b', cluster.bootstrapServers]);
    expect(await node('drain')).toMatchObject({ exitCode: 0 });
    await expect(decommission(context, tool, 2, LIMITS)).rejects.toThrow(
      'broker 3 is drained. Start, undrain,',
    );
    await createTopicsWithLeaders(admin, [{ topic: 'new', numPartitions: 6, replicationFactor: 2 }]);
    expect((await listPartitions(tool)).flatMap(({ replicas }) => replicas)).not.toContain(3);
    expect(await node('undrain')).toMatchObject({ exitCode: 0 });
    expect(await decommission(context, tool, 2, LIMITS)).toBe(true);
  });

  test('a plan is outdated if a target is drained after it was made', async () => {
    const { cluster, kafka, admin, tool } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1], [1], [1], [1]]);
    const executor = new ReassignmentExecutor(tool, { ...LIMITS, onNotice() {}, onProgress() {} });
    const { changes } = planDecommission(await executor.readAfterMoves({ leaving: [1] }), 1);
    expect(changes.flatMap(({ to }) => to)).toContain(3);
    await runTool(['node', 'drain', '3', '-b', cluster.bootstrapServers]);
    await expect(executor.execute(changes)).rejects.toMatchObject({
      message: expect.stringContaining('broker 3 is drained'),
      obstacle: { kind: 'outdated' },
    });
    expect((await listPartitions(tool)).flatMap(({ replicas }) => replicas)).not.toContain(3);
  });

  test('kafka-reassign-partitions proposes the replication factor with which a moving partition will end', async () => {
    const { cluster, kafka, admin, tool } = await start({ brokers: 4 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    await cluster.brokers[3]!.stop();
    await reassign(tool, [{ topic: 'orders', partition: 0, replicas: [1, 4] }]);
    for (const broker of cluster.brokers.slice(0, 3))
      await until(
        'the move is known',
        async () => (await listPartitions(tool, broker))[0]!.replicas.length === 3,
      );
    const folder = temporaryFolder('generate');
    open.push(folder.remove);
    const file = `${folder.path}/topics.json`;
    writeFileSync(file, JSON.stringify({ version: 1, topics: [{ topic: 'orders' }] }));
    const { stdout } = await runTool([
      'kafka-reassign-partitions',
      '--bootstrap-server',
      cluster.bootstrapServers,
      '--generate',
      '--broker-list',
      '1,2,3',
      '--topics-to-move-json-file',
      file,
    ]);
    expect(JSON.parse(stdout.trim().split('\n').at(-1)!).partitions[0].replicas).toHaveLength(2);
  });

  test('decommission refuses what would lower a replication factor, and a broker that is not there', async () => {
    const { kafka, admin, tool, context } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2, 3]]);
    await expect(decommission(context, tool, 3, LIMITS)).rejects.toThrow(
      'orders-0 has 3 replicas and 2 other brokers are running: without broker 3 its replication factor cannot be kept',
    );
    await expect(decommission(context, tool, 7, LIMITS)).rejects.toThrow(
      'there is no broker 7 in this cluster; its brokers are 1, 2, 3',
    );
    expect((await listPartitions(tool))[0]!.replicas).toEqual([1, 2, 3]);
  });

  test('decommission refuses a partition that is only on a broker that does not run, and says what to do', async () => {
    const { cluster, kafka, admin, tool, context } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[3], [1]]);
    await cluster.brokers[2]!.kill();
    while ((await listPartitions(tool))[0]!.leader >= 0)
      await new Promise(resolve => setTimeout(resolve, 50));
    await expect(decommission(context, tool, 3, LIMITS)).rejects.toThrow(
      'orders-0 cannot be moved off broker 3: the only complete replica is on broker 3, which is not running. ' +
        'Start it, then run this again.',
    );
    await cluster.brokers[2]!.restart();
    while ((await listPartitions(tool))[0]!.leader < 0) await new Promise(resolve => setTimeout(resolve, 50));
    await decommission(context, tool, 3, LIMITS);
    expect(await endOffsets(admin, 'orders')).toEqual(['20', '20']);
  });

  test('decommission says how a voter of a fixed quorum is replaced, and cannot remove it', async () => {
    const { tool, context, printed } = await start({ brokers: 4, controllers: 'combined' });
    await expect(decommission(context, tool, 4, { ...LIMITS, removeVoter: true })).rejects.toThrow(
      '--remove-voter: node 4 is no voter of the metadata quorum',
    );
    await expect(decommission(context, tool, 3, { ...LIMITS, removeVoter: true })).rejects.toThrow(
      '--remove-voter: node 3 is a controller too and one of the 3 voters of the metadata quorum, which ' +
        'controller.quorum.voters of every node names: to replace it, start another controller with the id 3',
    );
    await decommission(context, tool, 3, LIMITS);
    expect(printed.at(-1)).toContain('to do without it, stop all nodes, take it out of that key');
  });

  test('a throttle slows a move to its rate, and an interrupted move leaves none behind when it is run again', async () => {
    const { kafka, admin, tool, context, printed, cluster } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    await write(kafka, 6);
    const bytes = (await replicaSizes(tool, (await describeCluster(tool)).brokers[0]!)).get('orders-0')!;
    const throttle = bytes / 4;
    const limits = { ...LIMITS, throttle: Math.round(throttle) };
    const startMs = performance.now();
    // As Ctrl-C: nobody watches over the move any more.
    const bootstrap = cluster.brokers.map(({ host, port }) => ({ host, port }));
    const interrupted = new ClusterClient(runtime, silentLogger, bootstrap);
    const first = decommission(context, interrupted, 2, limits).catch(() => {});
    while ((await listReassignments(tool)).length === 0)
      await new Promise(resolve => setTimeout(resolve, 20));
    interrupted.close();
    await first;
    const keys = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas'];
    const rates = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'];
    const orders = { type: ConfigType.topic, name: 'orders' };
    // Whichever broker is asked: one hears of a change a moment later than the others.
    const untilSet = async (resource: ConfigResource, what: string[], count: number): Promise<void> => {
      for (const { id, host, port } of cluster.brokers) {
        if (resource.type === ConfigType.broker && resource.name !== String(id)) continue;
        await expect
          .poll(() => ownSettings(tool, [resource], what, { host, port }), { timeout: 20_000 })
          .toHaveLength(count);
      }
    };
    await untilSet(orders, keys, 2);

    await decommission(context, tool, 2, limits);
    const seconds = (performance.now() - startMs) / 1000;
    expect(printed).toContain('Waiting for 1 partitions that are being moved already');
    // Four seconds at the rate that was asked for.
    expect(seconds).toBeGreaterThan(2);
    await untilSet(orders, keys, 0);
    for (const name of ['1', '3']) await untilSet({ type: ConfigType.broker, name }, rates, 0);
  });

  test("an operator's throttles are back after an interrupted move and a second run, and nothing else is left", async () => {
    const { kafka, admin, tool, context, cluster } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    await write(kafka, 3);
    const standing = [
      {
        type: ConfigType.topic,
        name: 'orders',
        key: 'leader.replication.throttled.replicas',
        value: '0:1,7:7',
      },
      { type: ConfigType.broker, name: '1', key: 'leader.replication.throttled.rate', value: '1000' },
      { type: ConfigType.broker, name: '1', key: 'follower.replication.throttled.rate', value: '2000' },
    ];
    await applySettings(tool, standing);
    await expect.poll(() => throttlesOf(tool)).toHaveLength(3);
    const interrupted = new ClusterClient(
      runtime,
      silentLogger,
      cluster.brokers.map(({ host, port }) => ({ host, port })),
    );
    const first = decommission(context, interrupted, 2, { ...LIMITS, throttle: 10_000 }).catch(() => {});
    await expect.poll(() => listReassignments(tool), { timeout: 20_000 }).toHaveLength(1);
    interrupted.close();
    await first;
    expect(await throttlesOf(tool)).toContainEqual({ ...standing[1], value: '10000' });
    await decommission(context, tool, 2, LIMITS);
    await expect.poll(async () => new Set(await throttlesOf(tool))).toEqual(new Set(standing));
    await expect.poll(() => describeQuotas(tool, [])).toEqual([]);
  });

  test('a command puts back rates whose notes another command has deleted', async () => {
    const { kafka, admin, tool } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [[1]]);
    const change = { topic: 'orders', partition: 0, from: [1], to: [1, 2], directories: [], bytes: 0 };
    const written: RateNote[] = [];
    await throttleChanges(tool, [change], 5_000, written);
    for (const { entity } of await describeQuotas(tool, []))
      await alterQuotas(tool, entity, new Map([['controller_mutation_rate', null]]));
    await expect.poll(() => describeQuotas(tool, [])).toEqual([]);
    expect(await throttlesOf(tool)).toHaveLength(4);
    await restoreThrottles(tool, written);
    await expect.poll(() => throttlesOf(tool)).toEqual([]);
  });

  test('throttles wait for the fencing of a broker that has just died, and then leave it out', async () => {
    const { cluster, kafka, admin, tool } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    // Broker 3 is still listed as running, but refuses connections. It is fenced after the command's notice.
    const dead = cluster.brokers[2]!;
    let stopped: Promise<void> | undefined;
    const own = new NodeRuntime();
    vi.spyOn(own.network, 'connect').mockImplementation(async options => {
      if (options.port !== dead.port) return await runtime.network.connect(options);
      throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
    });
    const client = new ClusterClient(own, silentLogger, [cluster.brokers[0]!]);
    open.push(() => client.close());
    const change = { topic: 'orders', partition: 0, from: [1, 2], to: [1, 3], directories: [], bytes: 0 };
    const notes: RateNote[] = [];
    const said: string[] = [];
    await throttleChanges(client, [change], 1000, notes, text => {
      said.push(text);
      stopped ??= dead.stop();
    });
    expect(said).toEqual([expect.stringMatching(/^Broker 3 cannot be reached\. Waiting/)]);
    await stopped;
    expect(notes.map(({ broker }) => broker).sort()).toEqual([1, 2]);
    expect((await describeCluster(tool, { withFenced: false })).brokers).toHaveLength(2);
  });

  test('Ctrl-C in a change of the replication factor says what goes on, and a second run cleans up', async () => {
    const { cluster, kafka, admin, tool } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[1, 2]]);
    await write(kafka, 4);
    const words = ['topic', 'alter', 'orders', '-r', '3', '-b', cluster.bootstrapServers];
    const child = spawn(process.execPath, [PROGRAM, ...words, '--throttle', '10000']);
    open.push(() => child.kill('SIGKILL'));
    const [stderr, closed] = [text(child.stderr), once(child, 'close')];
    await until('the move has started', async () => (await listReassignments(tool)).length > 0, {
      timeout: 30_000,
    });
    child.kill('SIGINT');
    expect(await closed).toEqual([null, 'SIGINT']);
    expect(await stderr).toMatch(/^Interrupted\. Moves .* throttles .*\nRun the same command again/);
    expect(await runTool(words)).toMatchObject({ exitCode: 0 });
    await until('the throttles are gone', async () => (await throttlesOf(tool)).length === 0);
  });

  test('a command reads the throttles of other topics once, and removes earlier marks from them', async () => {
    const { kafka, admin, tool } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [[2]]);
    await fill(kafka, admin, 'other', [[1]]);
    const change = { topic: 'other', partition: 0, from: [1], to: [1, 2], directories: [], bytes: 0 };
    await throttleChanges(tool, [change], 5_000, []);
    const executor = new ReassignmentExecutor(tool, { ...LIMITS, onNotice() {}, onProgress() {} });
    await executor.takeOver();
    const send = vi.spyOn(tool, 'send');
    await executor.execute([{ ...change, topic: 'orders', from: [2], to: [1] }]);
    const bodies = JSON.stringify(send.mock.calls.map(([, , , body]) => body));
    expect(bodies).toContain('"resourceName":"orders"');
    expect(bodies).not.toContain('"resourceName":"other"');
    await expect.poll(() => throttlesOf(tool)).toEqual([]);
  });

  test('a second run puts the rates back although its topic has been deleted', async () => {
    const { kafka, admin, tool, cluster } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [[1]]);
    await fill(kafka, admin, 'gone', [[1]]);
    const change = { topic: 'gone', partition: 0, from: [1], to: [1, 2], directories: [], bytes: 0 };
    await throttleChanges(tool, [change], 5_000, []);
    await admin.deleteTopics({ topics: ['gone'] });
    await expect.poll(() => listPartitions(tool)).toHaveLength(1);
    expect(await throttlesOf(tool)).toHaveLength(2);
    const again = await runTool(['topic', 'alter', 'gone', '-r', '2', '-b', cluster.bootstrapServers]);
    expect(again).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('gone') });
    await expect.poll(() => throttlesOf(tool)).toEqual([]);
    await expect.poll(() => describeQuotas(tool, [])).toEqual([]);
  });

  test.concurrent.for([
    [
      'is slower than the writes',
      /orders-0 cannot catch up: producers write .* --throttle above the write rate/,
    ],
    ['fills its disk', /orders-0 waits for \S+ of broker 3, which is short of space\. It is cancelled/],
    ['loses its target', /orders-0 waits for broker 3, which is not running\. It is cancelled/],
  ] as const)(
    'a move that %s is given up, and leaves nothing behind',
    { timeout: 150_000 },
    async ([fault, reason], { expect, onTestFinished }) => {
      const own: typeof open = [];
      onTestFinished(() => closeAll(own));
      const { kafka, admin, tool, context, cluster } = await start({ brokers: 3 }, own);
      await fill(kafka, admin, 'orders', [[1, 2]]);
      await write(kafka, 8);
      let failure: Error | boolean | undefined;
      const keep = (result: Error | boolean): void => {
        failure = result;
      };
      void decommission(context, tool, 2, { ...LIMITS, throttle: 20_000 }).then(keep, keep);
      await expect.poll(() => listReassignments(tool), { timeout: 20_000 }).toHaveLength(1);
      if (fault === 'loses its target') await cluster.brokers[2]!.kill();
      if (fault === 'fills its disk')
        await applySettings(tool, [
          { type: ConfigType.broker, name: '3', key: 'log.dirs.min.free.bytes', value: `${2 ** 52}` },
        ]);
      for (; failure === undefined; await tool.pause(1_000))
        if (fault === 'is slower than the writes') await write(kafka, 1);
      expect(String(failure)).toMatch(reason);
      await expect.poll(async () => (await listPartitions(tool))[0]!.replicas.toSorted()).toEqual([1, 2]);
      await expect.poll(() => throttlesOf(tool)).toEqual([]);
      await expect.poll(() => describeQuotas(tool, [])).toEqual([]);
    },
  );

  test('rebalance evens out the log directories of a broker', async () => {
    const folder = temporaryFolder('disks');
    open.push(() => folder.remove());
    const paths = ['a', 'b'].map(name => `${folder.path}/${name}`);
    const broker = await TestBroker.start({
      properties: { 'log.dirs': paths.join(), 'metadata.log.dir': paths[0]! },
    });
    open.push(() => broker.close());
    const { kafka, admin, tool, context, printed } = await connect([broker]);
    await fill(kafka, admin, 'orders', [[1], [1], [1], [1]]);
    const directories = async () => describeLogDirs(tool, (await describeCluster(tool)).brokers[0]!);
    for (const { partition } of (await directories())[0]!.replicas) await write(kafka, 1, partition);
    await rebalance(context, tool, { execute: true, json: false, ...LIMITS });
    expect(printed.at(-1)).toMatch(/^Done/);
    for (const { replicas, device } of await directories()) {
      expect(replicas.filter(({ size }) => size > 500_000)).toHaveLength(1);
      expect(device).toBe(statSync(folder.path).dev);
    }
    await rebalance(context, tool, { execute: false, json: true, ...LIMITS });
    expect(JSON.parse(printed.at(-1)!).partitions).toEqual([]);
  });

  test('a broker takes the directory of a replica that it does not have yet, with the code of Apache Kafka', async () => {
    const { kafka, admin, tool } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [[1]]);
    const broker = (await describeCluster(tool)).brokers.find(({ id }) => id === 2)!;
    const { path } = (await describeLogDirs(tool, broker))[0]!;
    const dirs = [{ path, topics: [{ name: 'orders', partitions: [0] }] }];
    await expect
      .poll(
        async () =>
          (await tool.send('move', broker, ALTER_REPLICA_LOG_DIRS, { dirs })).results[0]!.partitions[0]!
            .errorCode,
      )
      .toBe(Errors.REPLICA_NOT_AVAILABLE);
    const change = { topic: 'orders', partition: 0, from: [1], to: [2], bytes: 0 };
    await new ReassignmentExecutor(tool, { ...LIMITS, onProgress() {}, onNotice() {} }).execute([
      { ...change, directories: [{ broker: 2, from: undefined, to: path }] },
    ]);
    expect((await describeLogDirs(tool, broker))[0]!.replicas).toMatchObject([{ topic: 'orders' }]);
  });

  test('rebalance evens out the traffic of leaders whose numbers are even', async () => {
    const { kafka, admin, tool, context } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [
      [1, 2],
      [1, 2],
      [2, 1],
      [2, 1],
    ]);
    let isDone = false;
    const work = rebalance(context, tool, { execute: true, json: true, ...LIMITS }).finally(() => {
      isDone = true;
    });
    for (; !isDone; await tool.pause(100))
      await Promise.all([0, 1].map(partition => write(kafka, 1, partition)));
    await work;
    const leaders = (await listPartitions(tool)).map(({ leader }) => leader);
    expect([leaders.slice(0, 2).toSorted(), leaders.slice(2).toSorted()]).toEqual([
      [1, 2],
      [1, 2],
    ]);
  });

  test('a cluster that does not answer is said to be one soon', async () => {
    const nobody = new ClusterClient(runtime, silentLogger, [{ host: '127.0.0.1', port: 1 }]);
    open.push(() => nobody.close());
    await expect(describeCluster(nobody)).rejects.toThrow(
      'cannot describe the cluster: 127.0.0.1:1 cannot be reached: connect ECONNREFUSED 127.0.0.1:1',
    );
  });

  test('rebalance shows a plan, and moves only when it is told to', async () => {
    const { kafka, admin, tool, context, printed } = await start({ brokers: 4, racks: ['a', 'b'] });
    const crowded = Array.from({ length: 8 }, () => [1, 2]);
    await fill(kafka, admin, 'orders', crowded);
    await rebalance(context, tool, { execute: false, json: false, ...LIMITS });
    expect(printed[0]).toMatch(/^partition +replicas +will be +copied$/);
    expect(printed.join('\n')).toContain('Nothing has been moved');
    expect((await listPartitions(tool)).map(({ replicas }) => replicas)).toEqual(crowded);

    printed.length = 0;
    await rebalance(context, tool, { execute: true, json: false, ...LIMITS });
    expect(printed.at(-1)).toBe('Done: replicas and leaders are where the plan has them.');
    const partitions = await listPartitions(tool);
    expect(counts(partitions.flatMap(({ replicas }) => replicas))).toEqual({ 1: 4, 2: 4, 3: 4, 4: 4 });
    expect(counts(partitions.map(({ leader }) => leader))).toEqual({ 1: 2, 2: 2, 3: 2, 4: 2 });
    const rack = (id: number): string => (id % 2 === 1 ? 'a' : 'b');
    for (const { replicas } of partitions) expect(new Set(replicas.map(rack)).size).toBe(2);
    expect(await endOffsets(admin, 'orders')).toEqual(Array.from({ length: 8 }, () => '20'));

    printed.length = 0;
    await rebalance(context, tool, { execute: true, json: true, ...LIMITS });
    expect(JSON.parse(printed.join('\n'))).toMatchObject({ version: 1, partitions: [], notes: [] });
  });

  test('rebalance gives a broker that was away its leaderships back', async () => {
    const { cluster, kafka, admin, tool, context, printed } = await start({ brokers: 2 });
    await fill(kafka, admin, 'orders', [
      [1, 2],
      [2, 1],
      [1, 2],
      [2, 1],
    ]);
    const leaders = async () => counts((await listPartitions(tool)).map(({ leader }) => leader));
    await cluster.brokers[1]!.restart();
    await expect
      .poll(async () => (await listPartitions(tool)).every(({ isr }) => isr.length === 2))
      .toBe(true);
    expect(await leaders()).toEqual({ 1: 4 });
    await rebalance(context, tool, { execute: true, json: false, ...LIMITS });
    expect(printed.join('\n')).toMatch(/^2 +4 +0 -> 2 /m);
    await expect.poll(leaders).toEqual({ 1: 2, 2: 2 });
  });

  test('why healing names the brokers that an offline partition waits for, until one of them is back', async () => {
    const { cluster, kafka, admin } = await start({ brokers: 3 });
    await fill(kafka, admin, 'orders', [[2, 3]]);
    await fill(kafka, admin, 'other', [[1]]);
    const why = async (...topic: string[]) =>
      (await runTool(['why', 'healing', ...topic, '-b', `127.0.0.1:${cluster.brokers[0]!.port}`])).stdout;
    await cluster.brokers[1]!.stop();
    await cluster.brokers[2]!.stop();
    await until('the partition is offline', async () => (await why()).startsWith('Blocked'));
    expect(await why()).toMatch(
      /^Blocked: orders-0 cannot get a leader until broker 2 or 3 is back\.\n.*Start broker 2 or 3, or restore its network/s,
    );
    expect(await why('other')).toMatch(/^Nothing is being healed/);
    await cluster.brokers[2]!.restart();
    await until('the partition is back', async () => (await why()).startsWith('Nothing is being healed'));
  });

  test('status shows brokers, controllers and what is not in sync', async () => {
    const { cluster, kafka, admin, tool, context, printed } = await start({
      brokers: 3,
      racks: ['a', 'b', 'c'],
    });
    await fill(kafka, admin, 'orders', [[1, 2, 3]]);
    await status(context, cluster, false);
    expect(printed.join('\n')).toMatch(/1 +127\.0\.0\.1:\d+ +a +running +1 +1 +1 +/);
    expect(printed.join('\n')).toMatch(/101 +leader +running +0/);
    expect(printed.at(-1)).toBe(
      '1 partitions: 0 without a leader, 0 with replicas that are not in sync, 0 being moved',
    );
    await cluster.brokers[2]!.kill();
    while ((await describeCluster(tool)).brokers.every(({ fenced }) => !fenced)) {
      await new Promise(resolve => setTimeout(resolve, 20));
    }
    printed.length = 0;
    await status(context, cluster, true);
    const json = JSON.parse(printed.join('\n'));
    expect(json.brokers.map(({ state }: { state: string }) => state)).toEqual([
      'running',
      'running',
      'not running',
    ]);
    expect(json.partitions.underReplicated).toMatchObject([{ topic: 'orders', partition: 0, isr: [1, 2] }]);
    printed.length = 0;
    await status(context, cluster, false);
    expect(printed.at(-1)).toBe('  orders-0: leader 1, not in sync: 3');
  });

  test('status names the partitions that are out of service among many others', async () => {
    const { cluster, admin, context, printed } = await start({ brokers: 2 });
    const topics = [
      {
        topic: 'audit',
        numPartitions: 30,
        replicationFactor: 2,
        configEntries: [{ name: 'min.insync.replicas', value: '1' }],
      },
      {
        topic: 'pay',
        numPartitions: 1,
        replicationFactor: 2,
        configEntries: [{ name: 'min.insync.replicas', value: '2' }],
      },
      { topic: 'solo', replicaAssignment: [{ partition: 0, replicas: [2] }] },
    ];
    await admin.createTopics({ topics, waitForLeaders: false });
    await cluster.brokers[1]!.kill();
    const output = async () => {
      await status(context, cluster, false);
      return printed.splice(0).join('\n');
    };
    await expect
      .poll(output)
      .toMatch(/moved\n +solo-0: no leader.*\n +pay-0: .*below min.insync.replicas[\s\S]*12 more/);
  });
});
