import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import type { BrokerLaunch } from '../../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../../support/processes/cluster-process.ts';

/** A program that prints its name and ends, so that its start fails. */
function printing(name: string): BrokerLaunch {
  const args = ['--eval', `process.stdout.write('${name} ')`];
  return { name, format: async () => {}, command: () => ({ file: process.execPath, args }) };
}

test('switchTo changes the program of one node or of all, and a node keeps its log file', async () => {
  const folder = temporaryFolder('switch');
  onTestFinished(folder.remove);
  const nodes = combinedNodes(printing('old'), [1, 2]);
  const cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes });
  const startEach = async (): Promise<string[]> => {
    for (const { process } of cluster.nodes)
      await expect(process.start()).rejects.toThrow('did not start (0)');
    return cluster.nodes.map(({ process }) => readFileSync(process.logFile, 'utf8'));
  };

  cluster.node(2).process.switchTo(printing('new'));
  expect(await startEach()).toEqual(['old ', 'new ']);
  cluster.switchTo(printing('newest'));
  expect(await startEach()).toEqual(['old newest ', 'new newest ']);
});

test('a node that runs is not started a second time', async () => {
  const folder = temporaryFolder('twice');
  onTestFinished(folder.remove);
  const args = ['--eval', 'setTimeout(() => {}, 60_000)'];
  const launch = { ...printing('idle'), command: () => ({ file: process.execPath, args }) };
  const nodes = combinedNodes(launch, [1]).map(node => ({ ...node, ready: async () => true }));
  const cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes });
  onTestFinished(() => cluster.dispose());
  await cluster.start();
  const { pid } = cluster.node(1).process;
  await expect(cluster.start()).rejects.toThrow('idle is running already');
  expect(cluster.node(1).process.pid).toBe(pid);
});
