import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { endTopicRestore } from '../../../../../src/common/client/admin/configs.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { RestoreTarget } from '../../../../../src/programs/nodes/restore/topic/restore-target.ts';
import { TestBroker, type TestBrokerOptions } from '../../../../support/test-broker.ts';
import { runTool } from '../../../../support/tool-runner.ts';

const MARKED = '-c backup.restore.in.progress=mine';

async function start(options: TestBrokerOptions) {
  const broker = await TestBroker.start(options);
  const client = new ClusterClient(broker.services.runtime, silentLogger, [{ host: broker.host, port: broker.port }], {});
  onTestFinished(async () => {
    client.close();
    await broker.close();
  });
  const run = (line: string) => runTool([...line.split(' '), '--bootstrap-server', broker.bootstrap]);
  return { broker, client, run, target: new RestoreTarget(client, 'jobs', 'mine') };
}

test("a restore needs an administrator's permission", async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  };
  const { run, target } = await start({ properties });
  await run(`topic create jobs ${MARKED}`);
  await target.send(0, {});
  await run('kafka-acls --add --allow-principal User:* --operation ClusterAction --operation Describe --cluster');
  await expect(target.send(0, {})).rejects.toThrow('Alter Cluster');
  expect((await run(`topic create other ${MARKED}`)).stderr).toContain('Alter Cluster');
  expect(await run('topic create other')).toMatchObject({ exitCode: 0 });
});

test('policies that refuse everything let the steps of a restore pass, and nothing beside them', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-policy-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const policy = join(folder, 'never.mjs');
  writeFileSync(policy, "export default { validate() { throw new Error('never'); } };");
  const properties = { 'create.topic.policy': policy, 'alter.config.policy': policy };
  const { client, run } = await start({ properties, environment: {} });
  expect((await run('topic create jobs')).stderr).toContain('never');
  expect(await run(`topic create jobs -c retention.ms=-1 ${MARKED}`)).toMatchObject({ exitCode: 0 });
  expect((await run(`topic alter jobs -c retention.ms=5 ${MARKED}`)).stderr).toContain('never');
  await endTopicRestore(client, 'jobs', 'mine', true);
  expect(await run('topic alter jobs --delete-config backup.retention.paused')).toMatchObject({ exitCode: 0 });
});
