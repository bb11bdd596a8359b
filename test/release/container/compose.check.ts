import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { snippetsOf } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { certificateFiles, SECRET } from './certificates.ts';
import { Engine } from './engine.ts';
import { Machine, parseYaml, type Service } from './machine.ts';

/* Compose files run with docker-compose and the image. The top of environments.yaml explains the fields of `x-check`. */

interface ComposeFile {
  readonly services: Readonly<Record<string, Service>>;
  readonly 'x-check': {
    readonly name: string;
    readonly clients?: readonly string[];
    readonly refused?: readonly string[];
    readonly inside?: string;
    readonly brokers?: number;
    readonly named: readonly string[];
    readonly configs?: Readonly<Record<string, string>>;
    readonly commands?: Readonly<Record<string, string>>;
    readonly data?: string;
    readonly files?: Readonly<Record<string, string>>;
  };
}

const [engine, certificates] = await Promise.all([Engine.start(), certificateFiles()]);
afterAll(() => engine.stop());

const files = await parseYaml<ComposeFile>(
  readFileSync(join(projectRoot, 'test/release/container/environments.yaml'), 'utf8'),
);
for (const { place, text } of snippetsOf('docs/operators/CONTAINERS.md', 'yaml')) {
  const { services } = (await parseYaml<ComposeFile>(text))[0]!;
  // The page also has values of the Helm chart.
  if (services === undefined) continue;
  const clients = Object.values(services).map(({ ports }) => `localhost:${ports![0]!.split(':')[0]}`);
  files.push({ services, 'x-check': { name: place, clients, brokers: clients.length, named: [] } });
}

test.for(files.map(file => [file['x-check'].name, file] as const))('%s', async ([, file], context) => {
  const {
    clients = [],
    refused = [],
    inside,
    brokers = 1,
    named,
    configs = {},
    commands = {},
    data,
    files,
  } = file['x-check'];
  const machine = new Machine(engine, context);
  machine.write({ ...certificates, ...files });
  const nodes = Object.values(await machine.up(file.services));
  for (const node of nodes) await (await node.ready()).healthy();

  let written = '';
  const expectServed = async (
    kcat: (args: string[], input?: string) => Promise<{ stdout: string }>,
  ): Promise<void> => {
    await context.expect
      .poll(async () => JSON.parse((await kcat(['-L', '-J'])).stdout).brokers.length)
      .toBe(brokers);
    const record = `record ${written.length}\n`;
    await kcat(['-P', '-t', 'orders', '-k', 'one-key', '-X', 'acks=all'], record);
    written += record;
    const from = /REBALANCE_DELAY_MS/.test(JSON.stringify(file.services))
      ? ['-G', `group-${written.length}`, '-o', 'beginning', 'orders']
      : ['-C', '-t', 'orders'];
    expect((await kcat(['-e', '-q', '-X', 'fetch.wait.max.ms=10', ...from])).stdout).toBe(written);
  };
  for (const client of clients)
    await expectServed((args, input = '') => machine.kcat(client, args, { input }));
  if (inside !== undefined) await expectServed((args, input) => machine.kcatInside(inside, args, input));
  expect(written).not.toBe('');
  for (const client of refused) {
    const args = ['-C', '-t', 'orders', '-e', '-m', '1'];
    expect(await machine.kcat(client, args, { allowedExitCodes: [1] })).toMatchObject({
      exitCode: 1,
      stdout: '',
    });
  }
  if (Object.keys(configs).length > 0) {
    const flags = ['--bootstrap-server', 'localhost:9092', '--entity-type', 'brokers', '--describe', '--all'];
    const { stdout } = await nodes[0]!.exec(['/opt/kafka/bin/kafka-configs.sh', ...flags]);
    for (const [key, value] of Object.entries(configs)) expect(stdout).toContain(` ${key}=${value} `);
  }
  for (const [command, output] of Object.entries(commands))
    expect((await nodes[0]!.exec(['sh', '-c', command])).stdout).toContain(output);
  if (data !== undefined) expect(existsSync(data.replace(/^[^/]+/, name => machine.volume(name)))).toBe(true);

  expect(await Promise.all(nodes.map(node => node.stop()))).toEqual(nodes.map(() => 0));
  for (const node of nodes) {
    expect(node.namedVariables, node.log).toEqual(named);
    if (!JSON.stringify(file.services).includes('ROOT_LOGLEVEL'))
      expect(node.log).toContain('"msg":"stopped"');
    await node.expectHidden(SECRET);
  }
});

test('up --wait ends with containers that run no node, and a node that cannot start is not healthy', async context => {
  const machine = new Machine(engine, context);
  const services = {
    kafka: { environment: { ADVERTISED_HOST: 'kafka' } },
    tools: { command: ['sleep', 'infinity'] },
  };
  const { tools } = await engine.withHealthChecks(machine.up(services, '--wait'));
  await tools.exec(['cub', 'kafka-ready', '-b', 'kafka:9092', '1', '60']);

  const environment = {
    KAFKA_NODE_ID: 1,
    KAFKA_PROCESS_ROLES: 'controller',
    KAFKA_LISTENERS: 'CONTROLLER://:9093',
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9093,2@localhost:9094',
  };
  const { waiting, late } = await machine.up({
    waiting: {
      command: ['/etc/kafka/docker/run', ...Object.entries(environment).map(each => each.join('='))],
    },
    late: { ...services.tools, environment },
  });
  await expect(late.exec(['odradek-health'])).rejects.toThrow('ended with 1\n');
  await waiting.logs(/cannot be reached/);
  await expect(waiting.exec(['odradek-health'])).rejects.toThrow('ended with 1\n');
});

test('several brokers with ZooKeeper form a cluster with the lines that they print', async context => {
  const machine = new Machine(engine, context);
  const broker = (id: number, more = {}): Service => ({
    environment: {
      KAFKA_BROKER_ID: id,
      KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181',
      KAFKA_ADVERTISED_HOST_NAME: `k${id}`,
      KAFKA_DEFAULT_REPLICATION_FACTOR: 2,
      KAFKA_CREATE_TOPICS: 'orders:1:2',
      ...more,
    },
  });
  const refused = Object.values(await machine.up({ k1: broker(1), k2: broker(2) }));
  expect(await Promise.all(refused.map(each => each.ended()))).toEqual([1, 1]);
  const advice = refused.map(({ log }) =>
    log
      .replace(/ID@SERVICE(:\d+).*/, '1@k1$1,2@k2$1')
      .match(/(?<= {2})KAFKA_.*/g)!
      .join('\n'),
  );
  const [one, two] = await parseYaml<object>(advice.join('\n---\n'));
  for (const each of Object.values(await machine.up({ k1: broker(1, one), k2: broker(2, two) })))
    await each.ready();
  await expect
    .poll(async () => (await machine.kcatInside('k1:9092', ['-L'])).stdout)
    .toMatch(/replicas: (1,2|2,1)/);
});
