import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { OLD_PEER_MESSAGE } from '../../../src/common/protocol/old-peers.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

const TEST_MS = 420_000;

test.for([
  { commit: '2ce9b21c', older: 'broker', isTooOld: true },
  { commit: '2ce9b21c', older: 'controller', isTooOld: true },
  { commit: '834a8d88', older: 'broker', isTooOld: true },
  { commit: LAST_RELEASE, older: 'broker', isTooOld: false },
  { commit: LAST_RELEASE, older: 'controller', isTooOld: false },
] as const)(
  'a node beside a $older of release $commit calls it too old: $isTooOld',
  { timeout: TEST_MS },
  async ({ commit, older, isTooOld }) => {
    const folder = temporaryFolder('too-old');
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: [
        { id: 1, roles: [older === 'broker' ? 'controller' : 'broker'], launch: odradek() },
        { id: 2, roles: [older], launch: await releasedOdradek(commit) },
      ],
    });
    onTestFinished(() => cluster.dispose().then(folder.remove));
    await cluster.start();
    await cluster.waitUntilHealthy([]);
    const saysSo = () => readFileSync(cluster.node(1).process.logFile, 'utf8').includes(OLD_PEER_MESSAGE);
    await expect.poll(saysSo).toBe(isTooOld);
  },
);

test(
  'a mirror and a broker of Apache Kafka exclude each other, and that broker serves the promoted topics afterwards',
  async () => {
    const [older, current] = [await apacheKafka(), odradek()];
    const east = await ClusterWithClients.start({ topics: { orders: 1 } });
    const folder = temporaryFolder('older-nodes');
    writeFileSync(join(folder.path, 'east.properties'), `bootstrap.servers=${east.cluster.bootstrapServers}`);
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: [
        { id: 1, roles: ['broker'], launch: current },
        { id: 2, roles: ['broker'], launch: older },
        { id: 3, roles: ['controller'], launch: current },
      ],
      properties: {
        'odradek.mirror.directory': folder.path,
        'odradek.mirror.interval.ms': '200',
        'default.replication.factor': '2',
        'offsets.topic.replication.factor': '2',
        'min.insync.replicas': '1',
        'initial.broker.registration.timeout.ms': '30000',
      },
    });
    onTestFinished(() => cluster.dispose().then(folder.remove));
    const { process } = cluster.node(2);
    const run = (line: string, id = 1) =>
      runTool([...line.split(' '), '-b', cluster.node(id).process.bootstrap]);
    const must = async (line: string, id = 1): Promise<string> => {
      const { exitCode, stdout, stderr } = await run(line, id);
      expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(0);
      return stdout;
    };
    const restartAs = async (next: BrokerLaunch): Promise<void> => {
      if (process.running) await process.stop();
      process.switchTo(next);
      await process.start();
    };

    await cluster.start();
    await cluster.waitUntilHealthy([]);
    const refused = await run('mirror create east');
    expect(refused.stdout + refused.stderr).toContain('node 2 runs Apache Kafka');
    expect(refused.exitCode).toBe(1);

    await restartAs(current);
    await cluster.waitUntilHealthy([]);
    const producer = await east.producer('writer');
    for (const end of ['commit', 'abort'] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: 'orders', messages: [{ value: end }] });
      await transaction[end]();
    }
    await east.must('consume orders -g billing --from beginning -n 1');
    await must('mirror create east');
    await cluster.waitUntilHealthy(['orders']);

    await expect(restartAs(older)).rejects.toThrow('did not start (1)');
    await process.dispose();
    expect(readFileSync(process.logFile, 'utf8')).toContain('unable to register');
    expect(readFileSync(cluster.node(3).process.logFile, 'utf8')).toContain(
      "the topics of the mirror 'east'",
    );

    await restartAs(current);
    await must('mirror promote east');
    await must('mirror delete east');
    await must('produce orders first');
    await cluster.waitUntilHealthy(['orders', '__consumer_offsets']);
    await restartAs(older);
    await cluster.waitUntilHealthy(['orders', '__consumer_offsets']);
    await cluster.node(1).process.stop();
    await must('produce orders second', 2);
    expect(await must('consume orders --from beginning --committed -e', 2)).toBe('commit\nfirst\nsecond\n');
    expect(await must('consume orders -g billing --committed -n 1', 2)).toBe('first\n');
  },
  TEST_MS,
);
