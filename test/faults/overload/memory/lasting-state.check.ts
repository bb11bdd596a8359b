import { describe, expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../../src/common/protocol/messages/10-find-coordinator.ts';
import { DESCRIBE_HEALTH } from '../../../../src/common/protocol/messages/30005-describe-health.ts';
import type { Problem } from '../../../../src/programs/diagnosis/health/problem.ts';
import type { BrokerProcess } from '../../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import {
  ClusterProcess,
  type ClusterOptions,
  singleNode,
} from '../../../support/processes/cluster-process.ts';
import { LiveMemory } from '../../../support/memory/live-memory.ts';
import { odradek } from '../../../support/processes/odradek-process.ts';
import { wordsOfAdvice } from '../../../support/commands/suggested-commands.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { until } from '../../../support/runner/until.ts';
import { openPingedClient, waitForCoordinators } from '../../../support/wire/pinged-client.ts';
import { batch } from '../../../support/wire/raw-batch.ts';
import type { WireClient } from '../../../support/wire/wire-client.ts';
import {
  createTopic,
  LASTING_LOADS,
  type LastingLoad,
  PARTITIONS,
  produce,
  range,
  TOPIC,
} from './lasting-loads.ts';
import { MemoryLimit } from './memory-limit.ts';

/* Clients add state until a node under a memory limit refuses it. `MEMORY_MIB=1024` prints the table of SIZING.md. */

const MIB = Number(process.env['MEMORY_MIB'] ?? 384);
const PATIENCE = { timeout: 200_000, interval: 200 };

function limit(): MemoryLimit {
  const made = new MemoryLimit(MIB);
  onTestFinished(() => made.remove());
  return made;
}

async function start(optionsIn: (workDirectory: string) => ClusterOptions): Promise<ClusterProcess> {
  const folder = temporaryFolder('memory');
  onTestFinished(folder.remove);
  const cluster = await ClusterProcess.create(optionsIn(folder.path));
  onTestFinished(async () => void (await Promise.all(cluster.nodes.map(({ process }) => process.kill()))));
  await cluster.start();
  return cluster;
}

async function connect({ port }: BrokerProcess): Promise<WireClient> {
  const client = await openPingedClient(port);
  onTestFinished(() => client.close());
  return client;
}

/** One broker with the topic, and with piece 0 of `load`. */
async function startSingle(load: LastingLoad) {
  const cgroup = limit();
  let live!: LiveMemory;
  const cluster = await start(workDirectory => {
    live = new LiveMemory(workDirectory);
    const launch = cgroup.limited(live.watched(odradek()));
    // The pieces of one connection are added in turn, and a sync for each would take a quarter of an hour.
    const properties = { 'log.durability': 'page-cache', ...load.properties };
    return singleNode(launch, { workDirectory, properties });
  });
  const broker = cluster.node(1).process;
  const client = await connect(broker);
  expect(await createTopic(client, TOPIC, PARTITIONS)).toBe(Errors.NONE);
  await waitForCoordinators(client);
  await client.send(FIND_COORDINATOR, 4, { keyType: 1, coordinatorKeys: ['any'] });
  await untilAdded(load, client, 0);
  const liveBytes = async (): Promise<number> => {
    const { heapBytes, externalBytes } = await live.of(broker.pid);
    return heapBytes + externalBytes;
  };
  return { broker, client, cgroup, liveBytes };
}

const untilAdded = (load: LastingLoad, client: WireClient, n: number) =>
  until(`piece ${n}`, async () => (await load.add(client, n)) === Errors.NONE, PATIENCE);

async function budgetsOf(client: WireClient) {
  const { memory } = await client.send(DESCRIBE_HEALTH, 0, {});
  const lasting = memory.filter(({ isLasting }) => isLasting);
  return {
    usedBytes: lasting.reduce((sum, { usedBytes }) => sum + Number(usedBytes), 0),
    refusing: lasting.filter(({ refusals }) => refusals > 0).map(({ name }) => name),
    ratioOf(budget: string): number {
      const { usedBytes, limitBytes } = lasting.find(({ name }) => name === budget)!;
      return Number(usedBytes) / Number(limitBytes);
    },
  };
}

/** Adds pieces from `first` on, until a budget refuses one or `isEnough`. Returns the number of the next piece. */
async function fill(load: LastingLoad, client: WireClient, first: number, isEnough?: () => Promise<boolean>) {
  for (let n = first; ; n += load.depth) {
    const codes = await Promise.all(range(load.depth).map(i => load.add(client, n + i)));
    const isRefused =
      codes.includes(load.refusal) && (await budgetsOf(client)).refusing.includes(load.budget);
    if (isRefused || (await isEnough?.())) return n + load.depth;
  }
}

async function problemsOf({ bootstrap }: BrokerProcess): Promise<Problem[]> {
  const { stdout } = await runTool(['cluster', 'status', '--json', '-b', bootstrap]);
  return (JSON.parse(stdout).problems as Problem[]).filter(({ kind }) => kind.startsWith('memory'));
}

describe(`a broker with ${MIB} MiB`, { timeout: 900_000 }, () => {
  test.for(Object.entries<LastingLoad>(LASTING_LOADS))('refuses further %s in time', async ([name, load]) => {
    const { broker, client, cgroup, liveBytes } = await startSingle(load);
    const before = { counted: (await budgetsOf(client)).usedBytes, real: await liveBytes() };
    const count = await fill(load, client, 1);
    const { anonymousMib } = cgroup;
    const counted = (await budgetsOf(client)).usedBytes - before.counted;
    const realShare = ((await liveBytes()) - before.real) / counted;
    console.log(
      `${count} ${name}: ${anonymousMib} MiB, and ${realShare.toFixed(2)} of the counted bytes are real`,
    );
    expect.soft(realShare, 'the real memory for each counted byte').toBeLessThan(1.15);
    expect.soft(realShare, 'the real memory for each counted byte').toBeGreaterThan(load.realShareMin ?? 0.5);

    expect(await load.add(client, count)).toBe(load.refusal);
    expect(await load.add(client, 0)).toBe(Errors.NONE);
    expect(await produce(client, TOPIC, 1, batch({ producerId: 0, producerEpoch: 1, baseSequence: 0 }))).toBe(
      Errors.NONE,
    );
    expect(await problemsOf(broker)).not.toEqual([]);

    await broker.kill();
    await broker.start();
    const next = await connect(broker);
    await waitForCoordinators(next);
    await untilAdded(load, next, 1);
  });

  test('warns before groups are refused, and takes new ones when the advice is followed', async () => {
    const load = LASTING_LOADS['groups with 40 KB of offset metadata'];
    const { broker, client } = await startSingle(load);
    expect(await problemsOf(broker)).toEqual([]);
    const nearly = await fill(load, client, 1, async () => (await budgetsOf(client)).ratioOf('groups') > 0.8);
    expect(await problemsOf(broker)).toMatchObject([{ kind: 'memory-nearly-full' }]);
    const count = await fill(load, client, nearly);
    const [problem] = await problemsOf(broker);
    expect(problem).toMatchObject({ kind: 'memory-full', severity: 'critical' });
    const { stdout } = await runTool(['why', 'memory', '-b', broker.bootstrap]);
    expect(stdout).toMatch(/The budget groups of node 1 .* is full/);

    const unused = range(Math.floor(count / 2)).map(n => `group-${n}`);
    const words = (await wordsOfAdvice(problem!.next)).flatMap(word => (word === 'GROUP' ? unused : word));
    expect((await runTool(words)).exitCode).toBe(0);
    expect(await load.add(client, count)).toBe(Errors.NONE);
    expect(await problemsOf(broker)).toEqual([]);
  });

  test('takes new producers at once when the advice is followed', async () => {
    const hourOld = (producerId: number) =>
      batch({ producerId, producerEpoch: 0, baseSequence: 0, baseTimestamp: Date.now() - 3_600_000 });
    const load: LastingLoad = {
      ...LASTING_LOADS['producers on 50 partitions'],
      add: (client, n) => produce(client, TOPIC, PARTITIONS, hourOld(n)),
    };
    const { broker, client } = await startSingle(load);
    const count = await fill(load, client, 1);
    const [problem] = await problemsOf(broker);
    expect(await runTool(await wordsOfAdvice(problem!.next))).toMatchObject({ exitCode: 0 });
    await untilAdded(load, client, count);
    // There is room as soon as the sweep has begun.
    await until('the end of the sweep', async () => (await problemsOf(broker)).length === 0, PATIENCE);
  });

  test('takes over the groups of another full broker', async () => {
    const ids = [1, 2, 3];
    const cgroups = ids.map(limit);
    const cluster = await start(workDirectory => ({
      workDirectory,
      // A broker that misses its session closes the connections of the load.
      properties: { 'broker.session.timeout.ms': '30000' },
      nodes: ids.map((id, i) => ({
        id,
        roles: ['broker', 'controller'],
        launch: cgroups[i]!.limited(odradek()),
      })),
    }));
    const clients = await Promise.all(cluster.nodes.map(({ process }) => connect(process)));
    expect(await createTopic(clients[0]!, TOPIC, PARTITIONS, 3)).toBe(Errors.NONE);
    const find = () => clients[0]!.send(FIND_COORDINATOR, 4, { keyType: 0, coordinatorKeys: ['any'] });
    await until(
      'a coordinator',
      async () => (await find()).coordinators[0]!.errorCode === Errors.NONE,
      PATIENCE,
    );
    const load = LASTING_LOADS['groups with 40 KB of offset metadata'];
    const isTaken = async (some: readonly WireClient[], n: number): Promise<boolean> =>
      (await Promise.all(some.map(client => load.add(client, n)))).includes(Errors.NONE);
    const areFull = async () =>
      (await Promise.all(clients.map(budgetsOf))).every(({ refusing }) => refusing.length > 0);
    const taken: number[] = [];
    for (let n = 0; !(await areFull()); n += load.depth)
      await Promise.all(
        range(load.depth).map(async i => (await isTaken(clients, n + i)) && taken.push(n + i)),
      );

    await cluster.node(3).process.kill();
    const survivors = clients.slice(0, 2);
    for (const n of taken.filter(each => each % 10 === 0))
      await until(`a commit of group ${n}`, () => isTaken(survivors, n), PATIENCE);
    // The shards of different brokers are not equally full, so a survivor may exceed its budget.
    for (const { anonymousMib } of cgroups.slice(0, 2)) expect(anonymousMib).toBeLessThan(0.75 * MIB);
  });
});
