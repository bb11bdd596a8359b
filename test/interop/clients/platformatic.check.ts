import { symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type ClusterOptions, createCluster } from '../../../src/cluster/create-cluster.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { fetchPlatformaticKafka } from '../../support/clients/client-tools.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/* `clientSettings().platformatic` with Platformatic's client. */

/** With `strict`, the client checks its options. */
const PROGRAM = `
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka';
const settings = { ...JSON.parse(process.argv[1]), strict: true };
const admin = new Admin(settings);
console.log((await admin.listTopics()).join());
await admin.close();
const producer = new Producer({ ...settings, serializers: stringSerializers });
await producer.send({ messages: [{ topic: 'orders', value: 'tea' }] });
await producer.close();
const consumer = new Consumer({ ...settings, groupId: 'shop', deserializers: stringDeserializers, maxWaitTime: 100 });
for await (const { value } of await consumer.consume({ topics: ['orders'], mode: 'earliest' })) {
  console.log(value);
  break;
}
await consumer.close(true);
`;

async function project(): Promise<string> {
  const { path, remove } = temporaryFolder('platformatic');
  onTestFinished(remove);
  symlinkSync(await fetchPlatformaticKafka(), join(path, 'node_modules'));
  return path;
}

const allow = { producer: true, consumer: true, topic: 'orders', group: 'shop' };

test.for<[string, ClusterOptions['security'], string | undefined, string]>([
  ['without security', false, undefined, 'orders,others'],
  ['by TLS as admin', true, undefined, 'orders,others'],
  ['by TLS with SCRAM-SHA-256', { users: { shop: { allow, mechanism: 'SCRAM-SHA-256' } } }, 'shop', 'orders'],
  ['by TLS with PLAIN', { users: { shop: { allow, mechanism: 'PLAIN' } } }, 'shop', 'orders'],
])('the client lists, writes and reads %s', async ([, security = false, user, topics]) => {
  const cwd = await project();
  await using cluster = await createCluster({ brokers: 2, topics: { orders: 2, others: 1 }, security });
  const settings = JSON.stringify(cluster.clientSettings(user).platformatic);
  const { stdout } = await runCommand(process.execPath, ['--input-type=module', '-e', PROGRAM, settings], {
    cwd,
  });
  expect(stdout).toBe(`${topics}\ntea\n`);
});

test("the settings fit the client's types", async () => {
  const cwd = await project();
  const program = `
    import { Admin, Consumer, Producer } from '@platformatic/kafka';
    import type { ClientSettings } from '${relative(cwd, projectRoot)}/src/programs/local-cluster/cluster.ts';
    declare const settings: ClientSettings['platformatic'];
    export const clients = [new Admin(settings), new Producer(settings), new Consumer({ ...settings, groupId: 'a' })];
    // @ts-expect-error: without types this would be right.
    new Consumer(settings);`;
  writeFileSync(join(cwd, 'use.mts'), program);
  const compilerOptions = {
    noEmit: true,
    rootDir: '/',
    typeRoots: [join(projectRoot, 'node_modules/@types')],
  };
  const config = { extends: join(projectRoot, 'tsconfig.json'), compilerOptions, include: ['use.mts'] };
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify(config));
  const compiler = join(projectRoot, 'node_modules/typescript/bin/tsc');
  expect(await runCommand(process.execPath, [compiler], { cwd })).toMatchObject({ stdout: '' });
});
