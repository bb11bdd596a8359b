import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { MIRROR_EXCLUSION } from '../../../src/programs/diagnosis/doctor/mirror-checks.ts';
import { quietLogging } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { CONNECT_FLAGS, fetchConnect } from '../../support/apache-kafka-connect/connect-worker.ts';

const KEYS = {
  plain: 'retention.ms=-1',
  checked: 'value.schema.bytes.validation=true',
  delayed: 'delivery.delay.ms=1',
};
const INTERNAL = [
  'checkpoints.topic',
  'heartbeats.topic',
  'offset-syncs.topic',
  'offset.storage',
  'status.storage',
  'config.storage',
];
const ON_ONE_BROKER = [
  'replication.factor=1',
  ...INTERNAL.map(name => `${name}.replication.factor=1`),
  'plugin.discovery=service_load',
];

async function startCluster() {
  const cluster = await createCluster({ brokers: 1 });
  onTestFinished(() => cluster.close());
  const address = cluster.bootstrapServers;
  return {
    address,
    run: (line: string) => runTool([...line.split(' '), '--bootstrap-server', address]),
    doctor: async () => (await runTool(['doctor', address, '--json'])).stdout,
  };
}

test("the manual's recipe mirrors topics with Odradek's own keys, and doctor prints its list", async () => {
  const [east, west] = [await startCluster(), await startCluster()];
  for (const [topic, key] of Object.entries(KEYS))
    for (const line of [
      `topic create ${topic} -p 1`,
      `produce ${topic} a b c`,
      `topic alter ${topic} -c ${key}`,
    ])
      expect(await east.run(line)).toMatchObject({ exitCode: 0 });
  expect(await east.doctor()).not.toContain('MirrorMaker');

  const recipe = snippetWith('east->west.enabled');
  expect(recipe).toContain(`${MIRROR_EXCLUSION}\n`);
  const folder = temporaryFolder('mirror');
  const file = join(folder.path, 'mirror.properties');
  writeFileSync(
    file,
    recipe.replace('east-1:9092', east.address).replace('west-1:9092', west.address) +
      ON_ONE_BROKER.join('\n'),
  );
  const main = ['-cp', `${await fetchConnect()}/*`, 'org.apache.kafka.connect.mirror.MirrorMaker', file];
  const mirror = spawn('java', [...CONNECT_FLAGS, ...quietLogging(), ...main], { stdio: 'ignore' });
  onTestFinished(() => {
    mirror.kill('SIGKILL');
    folder.remove();
  });

  const ends = async () => (await west.run('kafka-get-offsets --topic east.(plain|checked|delayed)')).stdout;
  await expect
    .poll(ends, { timeout: 240_000, interval: 1_000 })
    .toBe('east.checked:0:3\neast.delayed:0:3\neast.plain:0:3\n');
  expect(await west.doctor()).not.toContain('MirrorMaker');
  expect(await east.doctor()).toContain(MIRROR_EXCLUSION);
}, 600_000);
