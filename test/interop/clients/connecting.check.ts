import { copyFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  fetchConfluentJavaScript,
  fetchJavaClient,
  fetchKcat,
  fetchPlatformaticKafka,
  fetchPython,
  JAVA_FLAGS,
  NEWEST_JAVA_CLIENT,
} from '../../support/clients/client-tools.ts';
import { atBroker, propertiesOf, snippetWith } from '../../support/manual/document-snippets.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';

/* The examples of docs/applications/CONNECTING.md. */

/** A row has the file, its text, the command that runs it, and the folder of its npm packages. */
test.for<[string, string, () => Promise<string[]>, (() => Promise<string>)?]>([
  ['confluent.mjs', snippetWith('hello-confluent'), async () => [process.execPath], fetchConfluentJavaScript],
  [
    'platformatic.mjs',
    snippetWith('hello-platformatic'),
    async () => [process.execPath],
    fetchPlatformaticKafka,
  ],
  ['hello.mjs', snippetWith('hello-node'), async () => [process.execPath]],
  ['hello.py', snippetWith('hello-python'), async () => [await fetchPython()]],
  ['kcat.sh', snippetWith('kcat -b'), () => fetchKcat().then(() => ['sh', '-e'])],
  [
    'Hello.java',
    snippetWith('hello-java'),
    async () => ['java', ...JAVA_FLAGS, '-cp', `${await fetchJavaClient(NEWEST_JAVA_CLIENT)}/*`],
  ],
  ['main.go', snippetWith('hello-go'), async () => ['go', 'run']],
])('%s reads what it has written', { timeout: 900_000 }, async ([file, text, command, fetchPackages]) => {
  const [program, ...args] = await command();
  const packages = (await fetchPackages?.()) ?? join(projectRoot, 'node_modules');
  const { path: cwd, remove } = temporaryFolder('connecting');
  onTestFinished(remove);
  const cluster = await createCluster({ brokers: 1, topics: { events: 1 } });
  onTestFinished(() => cluster.close());
  symlinkSync(packages, join(cwd, 'node_modules'));
  for (const name of ['go.mod', 'go.sum'])
    copyFileSync(join(projectRoot, 'docs/examples/go', name), join(cwd, name));
  writeFileSync(join(cwd, file), atBroker(text, cluster.bootstrapServers));
  expect((await runCommand(program!, [...args, file], { cwd, timeoutMs: 280_000 })).stdout).toMatch(
    /^hello$/m,
  );
});

test('each of two listeners advertises its own address', async () => {
  const [internal, external, controller] = await freePorts(3);
  const text = snippetWith('listeners=INTERNAL://0.0.0.0:19092')
    .replace(/0\.0\.0\.0|kafka|localhost(?=:9093)/g, '127.0.0.1')
    .replaceAll(':19092', `:${internal}`)
    .replaceAll(':9092', `:${external}`)
    .replaceAll(':9093', `:${controller}`);
  const broker = await TestBroker.start({
    properties: { ...propertiesOf(text), 'controller.quorum.voters': `1@127.0.0.1:${controller}` },
  });
  onTestFinished(() => broker.close());
  const brokersAt = async (port: number) =>
    (await runCommand(await fetchKcat(), ['-L', '-b', `127.0.0.1:${port}`])).stdout;
  expect(await brokersAt(internal!)).toContain(`broker 1 at 127.0.0.1:${internal}`);
  expect(await brokersAt(external!)).toContain(`broker 1 at localhost:${external}`);
});
