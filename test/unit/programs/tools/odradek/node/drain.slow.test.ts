import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { topLevel } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { DRAIN_NODES } from '../../../../../../src/common/protocol/messages/30012-drain-nodes.ts';
import { withCluster } from '../../../../../../src/programs/tools/frame/with-cluster.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { builtFile } from '../../../../../support/checkout/built-program.ts';
import { scrape } from '../../../../../support/metrics/scrape.ts';
import { wordsOfAdvice } from '../../../../../support/commands/suggested-commands.ts';
import { TestCluster, type TestClusterOptions } from '../../../../../support/in-process/test-cluster.ts';
import { runTool, toolContext } from '../../../../../support/commands/tool-runner.ts';
import { until } from '../../../../../support/runner/until.ts';

const PROGRAM = builtFile('../bin/odradek.mjs');
const PATIENT = { timeout: 120_000 };
const POLL = { timeout: 60_000 };
const BOTH = 'broker,controller';

/** Runs `run` on a cluster with the topic `orders`, whose three partitions prefer brokers 1, 2 and 3. */
async function withOrders(
  options: Partial<TestClusterOptions>,
  run: (site: ReturnType<typeof siteOf>) => Promise<void>,
): Promise<void> {
  const properties = {
    'min.insync.replicas': '2',
    'broker.session.timeout.ms': '30000',
    'controller.quorum.fetch.timeout.ms': '4000',
    ...options.properties,
  };
  const cluster = await TestCluster.start({ roles: [BOTH, BOTH, BOTH], ...options, properties });
  try {
    const site = siteOf(cluster);
    await site.create('orders', '1:2:3,2:3:1,3:1:2');
    await run(site);
  } finally {
    await cluster.close();
  }
}

function siteOf(cluster: TestCluster) {
  const bootstrap = cluster.brokers.map(node => node.bootstrap).join();
  const tool = (line: string) => runTool([...line.split(' '), '--bootstrap-server', bootstrap]);
  const json = async (line: string) => JSON.parse((await tool(`${line} --json`)).stdout);
  const partitions = (topic = 'orders') =>
    cluster.activeController?.server.metadata()?.topics.topic(topic)?.partitions;
  return {
    cluster,
    bootstrap,
    tool,
    json,
    leaders: (topic = 'orders') => partitions(topic)?.map(({ leader }) => leader),
    inSync: () => partitions()?.map(({ isr }) => isr.length),
    drained: async (): Promise<number[]> => (await json('cluster status')).drainedNodes,
    async create(topic: string, replicas: string) {
      expect(
        await tool(`kafka-topics --create --topic ${topic} --replica-assignment ${replicas}`),
      ).toMatchObject({
        exitCode: 0,
      });
    },
  };
}

describe('a drain', PATIENT, () => {
  test('takes all leaderships from a node, outlasts restarts, and ends by the advice of the verdict', async () => {
    const properties = {
      'leader.imbalance.check.interval.seconds': '1',
      'healing.handover.enable': 'false',
      'metrics.listener': '127.0.0.1:0',
    };
    await withOrders({ properties }, async ({ cluster, tool, json, leaders, inSync, drained, create }) => {
      const { id } = cluster.activeController!;
      expect(await json(`node drain ${id}`)).toEqual({ nodeIds: [id], isDrained: true, pauses: [] });
      expect(cluster.activeController!.id).not.toBe(id);
      expect(leaders()).not.toContain(id);
      expect(inSync()).toEqual([3, 3, 3]);
      const [{ sinceMs }] = (await json('cluster status')).drainTimes;

      await cluster.node(id).restart();
      await expect.poll(inSync, POLL).toEqual([3, 3, 3]);
      await cluster.activeController!.restart();
      await expect.poll(inSync, POLL).toEqual([3, 3, 3]);
      await expect.poll(() => [undefined, id].includes(cluster.activeController?.id), POLL).toBe(false);
      await tool('kafka-leader-election --election-type preferred --all-topic-partitions');
      await expect.poll(() => leaders()?.includes(id), POLL).toBe(false);
      await create('later', `${id}:${(id % 3) + 1}`);
      await expect.poll(() => leaders('later'), POLL).toEqual([(id % 3) + 1]);

      await json(`node drain ${id}`);
      const { problems, drainTimes } = await json('cluster status');
      expect(drainTimes).toMatchObject([{ nodeId: id, sinceMs }]);
      const ages = async () =>
        [...(await scrape(cluster.activeController!.server.metricsPort!))].filter(([name]) =>
          name.startsWith('odradek_node_drained_seconds'),
        );
      const [[series, seconds]] = (await ages()) as [[string, number]];
      expect(series).toContain(`{node_id="${id}"}`);
      expect(seconds).toBeGreaterThanOrEqual(Math.floor(drainTimes[0].ageMs / 1_000));
      const problem = problems.find(({ kind }: { kind: string }) => kind === 'drained');
      expect(problem).toMatchObject({
        severity: 'warning',
        message: expect.stringMatching(
          `^Node ${id} is drained for maintenance, since [\\d-]+ [\\d:]+ UTC\\S* \\(\\d+ \\w+ ago\\)\\.$`,
        ),
      });
      expect(await runTool(await wordsOfAdvice(problem.next))).toMatchObject({ exitCode: 0 });
      expect([leaders()![id - 1], leaders('later')]).toEqual([id, [id]]);
      expect([await drained(), await ages()]).toEqual([[], []]);
    });
  });

  test('is granted to one of three administrators at a time, and to each in the end', async () => {
    await withOrders({}, async ({ tool, drained }) => {
      const holders: number[][] = [];
      await Promise.all(
        [1, 2, 3].map(async id => {
          expect(await tool(`node drain ${id}`)).toMatchObject({ exitCode: 0 });
          holders.push(await drained());
          expect(await tool(`node undrain ${id}`)).toMatchObject({ exitCode: 0 });
        }),
      );
      expect(holders.sort()).toEqual([[1], [2], [3]]);
    });
  });

  test('names the node that is missing, is granted to that node, and is not held up by a topic with one replica', async () => {
    await withOrders({}, async ({ cluster, tool, json, create, drained, inSync }) => {
      await create('scratch', '1');
      await cluster.node(3).server.stop();
      const refused = await tool('node drain 1 --timeout 1');
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toMatch(
        /broker 3 is down, and is a replica of orders-0.*Bring node 3 back in sync first/,
      );
      expect(await drained()).toEqual([]);

      expect(await json('node drain 3')).toMatchObject({ isDrained: true, pauses: [] });
      await cluster.node(3).restart();
      await expect.poll(inSync, POLL).toEqual([3, 3, 3]);
      const second = await tool('node drain 1 --timeout 1');
      expect(second.stderr).toMatch(/broker 3 is drained.*first, and then run: odradek node undrain 3$/m);
      expect(await tool('node undrain 3')).toMatchObject({ exitCode: 0 });

      const { pauses } = await json('node drain 1');
      expect(pauses).toEqual([
        {
          kind: 'pause',
          reason:
            'scratch-0 is unavailable while broker 1 is down, because it has no replica on another broker',
          names: ['scratch-0'],
        },
      ]);
    });
  });

  test('leaves a replica for reads where every stop fails writes, and says at Ctrl-C how it ends', async () => {
    await withOrders(
      { roles: ['broker', 'broker', 'broker', 'controller'] },
      async ({ cluster, bootstrap, tool, create, drained }) => {
        await tool('config set topic orders min.insync.replicas=1');
        await create('pair', '1:2');
        expect((await tool('node drain 1 2')).stderr).toMatch(/cannot be stopped together: pair-0/);
        expect((await tool('node drain 1')).stdout).toContain(
          'writes with acks=all to pair-0 fail while broker 1 is down',
        );
        expect((await tool('node drain 2 --timeout 1')).stderr).toContain(
          'broker 1 is drained, and is a replica of pair-0.',
        );
        await cluster.node(1).server.stop();

        const child = spawn(process.execPath, [PROGRAM, 'node', 'drain', '2', '-b', bootstrap]);
        onTestFinished(() => void child.kill('SIGKILL'));
        const [stderr, closed] = [text(child.stderr), once(child, 'close')];
        let stdout = '';
        child.stdout.on('data', chunk => {
          stdout += chunk;
        });
        await until(
          'the drain waits',
          () => stdout.includes('broker 1 is down, and is a replica of pair-0'),
          POLL,
        );
        child.kill('SIGINT');
        expect(await closed).toEqual([null, 'SIGINT']);
        expect(await stderr).toContain('Interrupted. Nothing was stopped. A drain of node 2 may be in place');
        expect(await runTool(await wordsOfAdvice((await stderr).trim()))).toMatchObject({ exitCode: 0 });
        expect(await drained()).toEqual([1]);
      },
    );
  });

  test('of a host, of an unknown node or by a configuration key is refused, and changes nothing', async () => {
    await withOrders(
      { roles: ['broker', 'broker', 'broker', 'controller'] },
      async ({ tool, drained, json }) => {
        expect((await tool('node drain 1 2')).stderr).toMatch(
          /cannot be stopped together.*orders-0.*cluster rebalance/s,
        );
        expect((await tool('config set broker 1 node.drained.since.ms=1600000000000')).stderr).toContain(
          "only 'odradek node drain'",
        );
        expect((await tool('node drain 9')).stderr).toContain('has no node with the id or the host 9');
        expect((await tool('config set broker 1 node.drained=true')).stderr).toContain(
          "only 'odradek node drain'",
        );
        expect(await drained()).toEqual([]);
        const { nodeIds, pauses } = await json('node drain 127.0.0.1');
        expect([nodeIds, pauses.length]).toEqual([[1, 2, 3, 4], 2]);
      },
    );
  });

  test('is not undone or repeated by a request that arrives late, and ends with its broker', async () => {
    const roles = [BOTH, 'broker', 'broker', 'broker'] as const;
    await withOrders({ roles }, async ({ cluster, bootstrap, tool, drained }) => {
      const address = { bootstrapServer: bootstrap, commandConfig: undefined };
      const send = (isDrained: boolean, revision: string) =>
        withCluster(toolContext(), address, client =>
          client.ask(
            'drain',
            DRAIN_NODES,
            { nodeIds: [4], isDrained, revision, timeoutMs: 30_000 },
            topLevel,
          ),
        );
      const beforeUndrain = (await send(true, '')).revision;
      await tool('node undrain 4');
      const { outcome, revision: beforeDrain } = await send(true, beforeUndrain);
      expect([outcome, await drained()]).toEqual(['outdated', []]);
      await tool('node drain 4');
      expect([(await send(false, beforeDrain)).outcome, await drained()]).toEqual(['outdated', [4]]);

      await cluster.node(4).server.stop();
      await tool('kafka-cluster unregister --id 4');
      expect(cluster.node(1).server.metadata()!.configs.broker(4).size).toBe(0);
      expect(await tool('node undrain 3 4')).toMatchObject({
        exitCode: 0,
        stdout: expect.stringMatching(
          /^Node 3: in sync.*\nNode 4: not drained. The cluster has no registered broker/,
        ),
      });
    });
  });

  test('keeps the other voters in the quorum, as a voter that is down does', async () => {
    await withOrders({ roles: [BOTH, BOTH, BOTH, 'broker'] }, async ({ cluster, tool, json }) => {
      const voters = async () =>
        (await json('quorum describe')).nodes.filter(({ role }: { role: string }) => role !== 'observer')
          .length;
      const refusals = async (reason: string) => {
        let advice = '';
        for (const line of ['cluster decommission 2 --remove-voter', 'quorum remove 2']) {
          const { exitCode, stdout, stderr } = await tool(line);
          expect([exitCode, stdout, stderr]).toEqual([1, '', expect.stringContaining(reason)]);
          advice = /: odradek (.*)$/.exec(stderr.trim())![1]!;
        }
        expect(await voters()).toBe(3);
        return advice;
      };
      await expect.poll(() => tool('feature set kraft.version=1'), POLL).toMatchObject({ exitCode: 0 });
      await tool('node drain 3');
      expect(await tool(await refusals('controller 3 is drained'))).toMatchObject({ exitCode: 0 });
      await tool('node drain 3');
      await cluster.node(3).server.stop();
      expect(await tool(await refusals('controller 3 is down'))).toMatchObject({ exitCode: 0 });
      expect(await voters()).toBe(2);
    });
  });

  test('keeps the other voters in the quorum while only controllers run', async () => {
    const cluster = await TestCluster.start({
      roles: ['controller', 'controller', 'controller', 'broker'],
      properties: { 'controller.quorum.fetch.timeout.ms': '4000' },
    });
    onTestFinished(() => cluster.close());
    const { tool } = siteOf(cluster);
    const { stderr } = await tool('node drain 1 2');
    expect(stderr).toMatch(/quorum would lose its majority.*move one of them to another machine/s);
    expect(stderr).not.toContain('rebalance');
    await expect.poll(() => tool('feature set kraft.version=1'), POLL).toMatchObject({ exitCode: 0 });
    expect(await tool('node drain 3')).toMatchObject({ exitCode: 0 });
    await cluster.node(4).server.stop();
    const controllers = [3, 2, 1].map(id => `127.0.0.1:${cluster.node(id).server.port('CONTROLLER')}`).join();
    const remove = (id: number) => runTool(['quorum', 'remove', `${id}`, '-b', controllers]);
    expect(await remove(2)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('controller 3 is drained'),
    });
    expect(await remove(3)).toMatchObject({ exitCode: 0, stderr: '' });
  });

  test('needs the right to alter the cluster, and is refused at once without it', async () => {
    const users = {
      reader: { allow: { operation: 'Describe', cluster: true } },
      operator: { allow: { operation: 'Alter', cluster: true } },
    } as const;
    const cluster = await createCluster({ brokers: 1, security: { users } });
    const folder = temporaryFolder('drain');
    try {
      const drainAs = (user: string) => {
        const file = join(folder.path, user);
        const lines = Object.entries(cluster.clientSettings(user).java).map(
          ([key, value]) => `${key}=${value}\n`,
        );
        writeFileSync(file, lines.join(''));
        return runTool(['node', 'drain', '1', '-b', cluster.bootstrapServers, '--command-config', file]);
      };
      expect(await drainAs('reader')).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining('CLUSTER_AUTHORIZATION_FAILED'),
      });
      expect(await drainAs('operator')).toMatchObject({ exitCode: 0 });
    } finally {
      await cluster.close();
      folder.remove();
    }
  });
});
