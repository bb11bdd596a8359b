import { expect, onTestFinished, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

test('config show lists the topics of Apache Kafka 3.9.1, and says that it cannot list groups', async () => {
  const folder = temporaryFolder('old-configs');
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [{ id: 1, roles: ['broker', 'controller'], launch: await apacheKafka('3.9.1') }],
  });
  onTestFinished(() => cluster.dispose().then(folder.remove));
  await cluster.start();
  const run = (line: string) => runTool([...line.split(' '), '-b', cluster.bootstrap]);
  expect(await run('topic create orders -r 1')).toMatchObject({ exitCode: 0, stderr: '' });
  expect(await run('config set topic orders retention.ms=12345')).toMatchObject({ exitCode: 0, stderr: '' });

  for (const line of ['config show topic', 'config show topic orders'])
    await expect.poll(async () => (await run(line)).stdout).toMatch(/orders\W+retention.ms\W+12345/);
  expect(await run('config show metrics')).toMatchObject({ exitCode: 0, stderr: '' });
  expect(await run('config show group')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('too old to list'),
  });
});
