import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { snippetsOf } from '../support/document-snippets.ts';
import { projectRoot } from '../support/project.ts';
import { certificateFiles, SECRET } from './certificates.ts';
import { Image } from './image.ts';
import { Machine, parseYaml, type Service } from './machine.ts';

/* Compose files run with the image's real entry. The top of environments.yaml explains the fields of `x-check`. */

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
    readonly data?: string;
    readonly files?: Readonly<Record<string, string>>;
  };
}

const [image, certificates] = await Promise.all([Image.build(), certificateFiles()]);
afterAll(() => image.remove());

const files = await parseYaml<ComposeFile>(
  readFileSync(join(projectRoot, 'test/container/environments.yaml'), 'utf8'),
);
for (const { place, text } of [
  ...snippetsOf('docs/operators/CONTAINERS.md', 'yaml'),
  ...snippetsOf('README.md', 'yaml'),
]) {
  const { services } = (await parseYaml<ComposeFile>(text))[0]!;
  const clients = Object.values(services).map(({ ports }) => `localhost:${ports![0]!.split(':')[0]}`);
  files.push({ services, 'x-check': { name: place, clients, brokers: clients.length, named: [] } });
}

test.concurrent.for(files.map(file => [file['x-check'].name, file] as const))(
  '%s',
  async ([, file], context) => {
    const {
      clients = [],
      refused = [],
      inside,
      brokers = 1,
      named,
      configs = {},
      data,
      files,
    } = file['x-check'];
    const machine = await Machine.create(image, context);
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
    if (inside !== undefined) {
      const { app } = await machine.up({
        app: { command: ['sh', '-c', 'echo waiting; exec sleep infinity'] },
      });
      await app.logs(/waiting/);
      await expectServed((args, input = '') => app.exec(['kcat', '-b', inside, ...args], { input }));
    }
    expect(written).not.toBe('');
    for (const client of refused) {
      const args = ['-C', '-t', 'orders', '-e', '-m', '1'];
      expect(await machine.kcat(client, args, { allowedExitCodes: [1] })).toMatchObject({
        exitCode: 1,
        stdout: '',
      });
    }
    if (Object.keys(configs).length > 0) {
      const flags = [
        '--bootstrap-server',
        'localhost:9092',
        '--entity-type',
        'brokers',
        '--describe',
        '--all',
      ];
      const { stdout } = await nodes[0]!.exec(['/opt/kafka/bin/kafka-configs.sh', ...flags]);
      for (const [key, value] of Object.entries(configs)) expect(stdout).toContain(` ${key}=${value} `);
    }
    if (data !== undefined) expect(existsSync(machine.volume(data))).toBe(true);

    expect(await Promise.all(nodes.map(node => node.stop()))).toEqual(nodes.map(() => 0));
    for (const node of nodes) {
      expect(node.namedVariables, node.log).toEqual(named);
      if (!JSON.stringify(node.service).includes('ROOT_LOGLEVEL'))
        expect(node.log).toContain('"msg":"stopped"');
    }
    await machine.expectHidden(SECRET);
  },
);
