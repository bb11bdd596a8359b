import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { QuorumController } from '../../../../src/broker/controller/quorum-controller.ts';
import { createCluster } from '../../../../src/cluster/create-cluster.ts';
import { Errors, KafkaError } from '../../../../src/common/protocol/errors.ts';
import { LocalCluster } from '../../../../src/programs/local-cluster/local-cluster.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test('the event loop runs while the start waits for another controller', async () => {
  const refusing = vi.spyOn(QuorumController.prototype, 'createTopics').mockImplementation(async () => {
    if (refusing.mock.calls.length > 100) throw new Error('the start spins');
    setImmediate(() => refusing.mockRestore());
    throw new KafkaError(Errors.NOT_CONTROLLER);
  });
  const cluster = await createCluster({ brokers: 1, topics: { orders: 1 } });
  onTestFinished(() => cluster.close());
  expect((await cluster.leaderOf('orders')).id).toBe(1);
});

test('only a cluster whose directory stays calls fsync', async () => {
  const spies = [vi.spyOn(fs, 'fsync'), vi.spyOn(fs, 'fsyncSync')];
  syncBuiltinESMExports();
  await (await createCluster({ brokers: 1 })).close();
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
  const directory = fs.mkdtempSync(join(tmpdir(), 'odradek-kept-'));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  await (await createCluster({ brokers: 1, directory })).close();
  for (const spy of spies) expect(spy).toHaveBeenCalled();
});

test('a command counts as a client, and the registry of the cluster does not', async () => {
  const cluster = new LocalCluster({ brokers: 1, registry: true });
  await cluster.start();
  onTestFinished(() => cluster.close());
  expect(cluster.hasHadClient).toBe(false);
  await runTool(['topic', 'list', '-b', cluster.bootstrapServers]);
  expect(cluster.hasHadClient).toBe(true);
});

test('the plan for more replicas is printed without escaped line ends', async () => {
  const cluster = await createCluster({ brokers: 2, topics: { orders: { replicationFactor: 1 } } });
  onTestFinished(() => cluster.close());
  const { stdout } = await runTool(['topic', 'alter', 'orders', '-r', '2', '-b', cluster.bootstrapServers]);
  expect(stdout).toContain('\n\n1 partitions change');
  expect(stdout).not.toContain('\\x0a');
});
