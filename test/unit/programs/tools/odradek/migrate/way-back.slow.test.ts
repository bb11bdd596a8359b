import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KafkaRaftServer } from '../../../../../../src/broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../../../../src/broker/server/wiring/worker-tasks.ts';
import { silentLogger } from '../../../../../../src/common/base/logger.ts';
import { loadKafkaConfig } from '../../../../../../src/common/config/loader/config-loader.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { formatStorage } from '../../../../../../src/programs/nodes/format/storage-formatter.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { freePorts } from '../../../../../support/processes/free-ports.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

const ID = '0123456789abcdef0123456789abcdef';
const STRAYS = [`__cluster_metadata-0.${ID}-stray`, `orders-1.${ID}held-stray`];
const HARMLESS = [`orders-2.${ID}-delete`, 'remote-log-index-cache'];

/** Starts a node at the feature levels of a release, and adds directories to its log directory. */
async function nodeAt(releaseVersion: string, names: readonly string[]) {
  const folder = temporaryFolder('way-back');
  const runtime = new NodeRuntime({ tasks: WORKER_TASKS });
  const [port, controllerPort] = await freePorts(2);
  const overrides = Object.entries({
    'process.roles': 'broker,controller',
    'node.id': '1',
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
    'log.dirs': 'data',
  });
  const { config } = loadKafkaConfig({
    file: undefined,
    overrides,
    workingDirectory: folder.path,
    hostName: '127.0.0.1',
  });
  const initialVoters = { kind: 'fixed' } as const;
  formatStorage(runtime, config, {
    clusterId: 'MkU3OEVBNTcwNTJENDM2Qk',
    releaseVersion,
    initialVoters,
    ignoreFormatted: false,
  });
  const server = new KafkaRaftServer(runtime, config, silentLogger);
  onTestFinished(async () => {
    await server.stop();
    await runtime.executor.close();
    folder.remove();
  });
  await server.start();
  const pathOf = (name: string): string => join(config.logDirs[0]!, name);
  for (const name of names) mkdirSync(pathOf(name));
  const words = ['migrate', 'status', '--back', '--allow-pause', '--json', '-b', `127.0.0.1:${port}`];
  return {
    pathOf,
    moveAway: (name: string): void => renameSync(pathOf(name), join(folder.path, name)),
    status: async (...more: string[]) => JSON.parse((await runTool([...words, ...more])).stdout),
  };
}

test('status --back names the directories at which Apache Kafka may not start, until they are moved', {
  timeout: 120_000,
}, async () => {
  const { status, pathOf, moveAway } = await nodeAt('3.6', [...STRAYS, ...HARMLESS, 'tier']);
  const { answer, obstacles } = await status();
  expect(answer).toBe('unknown');
  expect(obstacles.slice(-2)).toMatchObject([
    { kind: 'unknown', names: STRAYS.map(pathOf) },
    { kind: 'wait', names: [pathOf('tier')] },
  ]);
  STRAYS.forEach(moveAway);
  expect((await status()).answer).toBe('wait');
  moveAway('tier');
  expect((await status('--wait', '60')).answer).toBe('stop');
});

test('status --back accepts stray directories where the feature level needs Apache Kafka 3.7', {
  timeout: 120_000,
}, async () => {
  const { status } = await nodeAt('3.7', [...STRAYS, ...HARMLESS]);
  expect((await status('--wait', '60')).answer).toBe('stop');
});
