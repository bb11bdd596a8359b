import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { fetchWithMaven } from '../../support/apache-kafka/apache-kafka.ts';
import {
  compileAgainst,
  goProgram,
  JAVA_FLAGS,
  npmPackages,
  pythonEnvironment,
} from '../../support/clients/client-tools.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import { certificateFiles, SECRET } from './certificates.ts';
import { Engine } from './engine.ts';
import { Container, Machine } from './machine.ts';

/*
 * The Kafka modules of Testcontainers start the image. Each program in testcontainers/ takes a variant as its last
 * argument, prints `started CONTAINER ADDRESS`, and removes the container when its standard input ends.
 */

const VERSIONS = { java: '2.0.5', python: '4.16.0', node: '12.2.0' };
const source = (name: string): string => join(projectRoot, 'test/release/container/testcontainers', name);
const fetched = (...names: string[]): string => join(toolsDirectory, 'testcontainers', names.join('-'));

const PROGRAMS = {
  async Java() {
    const jars = await fetchWithMaven(
      source('java/pom.xml'),
      'module.version',
      VERSIONS.java,
      fetched('java', VERSIONS.java),
    );
    return [
      'java',
      ...JAVA_FLAGS,
      '-cp',
      await compileAgainst(jars, source('java'), 'testcontainers'),
      'Main',
    ];
  },
  Go: async () => [await goProgram(fetched('go'), ['.'], source('go'))],
  async Python() {
    // The Kafka module imports packaging without declaring it.
    const install = ['--no-compile', 'packaging==25.0', `testcontainers==${VERSIONS.python}`];
    return [await pythonEnvironment(fetched('python', VERSIONS.python), install, ''), source('start.py')];
  },
  async Node() {
    const packages = await npmPackages(fetched('node', VERSIONS.node), [
      `@testcontainers/kafka@${VERSIONS.node}`,
    ]);
    return [
      'env',
      `NODE_PATH=${packages}`,
      `STORE_PASSWORD=${SECRET}-store`,
      engine.node,
      source('start.cjs'),
    ];
  },
};

const LOGIN =
  'security.protocol=SASL_SSL ssl.ca.location=secrets/kafka.truststore.pem sasl.mechanism=SCRAM-SHA-512 ' +
  'sasl.username=app sasl.password=of-the-script';

const engine = await Engine.start();
afterAll(() => engine.stop());

test.for([
  ['Python', 'zookeeper'],
  ['Python', 'kraft'],
  ['Node', 'zookeeper'],
  ['Node', 'kraft'],
  ['Node', 'sasl'],
  ['Java', 'apache'],
  ['Java', 'listener'],
  ['Java', 'confluent'],
  ['Java', 'legacy'],
  ['Java', 'legacy-kraft'],
  ['Go', 'default'],
  ['Go', 'cluster-id'],
] as const)('%s, %s', async ([language, variant], context) => {
  const machine = new Machine(engine, context);
  if (variant === 'sasl') machine.write(await certificateFiles());
  let onLine = (_line: string): void => {};
  const started = new Promise<string[]>(resolve => {
    onLine = line => line.startsWith('started ') && resolve(line.split(' '));
  });
  const options = { cwd: machine.folder, keepInputOpen: true, timeoutMs: 280_000, onLine };
  const program = engine.spawn([...(await PROGRAMS[language]()), variant], options);
  try {
    const [, id, address] = await Promise.race([started, program.result.then((): string[] => [])]);
    const client = variant === 'sasl' ? `${address} ${LOGIN}` : address!;
    const container = new Container(engine, id!);
    // Node's module waits only for the first line of its own script, whatever the image.
    if (language === 'Node') await container.ready();
    await machine.produce(client, 'first');
    const args = ['-G', 'group', '-o', 'beginning', '-e', '-q', '-X', 'fetch.wait.max.ms=10', 'orders'];
    expect((await machine.kcat(client, args)).stdout).toBe('first\n');
    await (await container.ready()).healthy();
    // The modules go on after an error in their scripts.
    expect(container.log).not.toMatch(/denied|not found|No such file|"level":"error"/);
    await container.expectHidden(SECRET);
  } finally {
    program.child.stdin!.end();
  }
  await program.result;
});
