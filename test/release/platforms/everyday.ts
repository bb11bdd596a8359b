import * as fs from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { Installation } from './installation.ts';
import type { System } from './systems.ts';

export const STARTED = /\bstarted\b/;
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'];
const RECORDS = Array.from({ length: 500 }, (_, index) => `Grüße, record ${index}\n`).join('');

/** Writes the file of a single node, and returns its address. */
export async function configure(installation: Installation, file: string, logDir: string): Promise<string> {
  const [port, controllerPort] = await freePorts(2);
  const lines = [
    'node.id=1',
    'process.roles=broker,controller',
    `listeners=PLAINTEXT://localhost:${port},CONTROLLER://localhost:${controllerPort}`,
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=1@localhost:${controllerPort}`,
    `log.dirs=${logDir}`,
    'compression.type=zstd',
  ];
  fs.writeFileSync(installation.path(file), lines.join('\r\n'));
  return `127.0.0.1:${port}`;
}

/** Declares the tests for every system. `addon` is the name of its native codecs. */
export function testEverydayUse(prepare: () => Promise<System>, addon: string): () => Installation {
  let there: Installation;

  beforeAll(async () => {
    there = await Installation.on(await prepare());
  }, 1_200_000);

  afterAll(() => there && fs.rmSync(there.folder, { recursive: true, maxRetries: 5 }));

  test('the prebuilt addon loads, and computes the check value of CRC-32C', async () => {
    const program = `require('./src/native/build/${addon}.node').crc32c(Buffer.from('123456789'), 0, 9, 0) >>> 0`;
    expect(await there.node('-p', program).ended).toEqual({ exitCode: 0, output: `${0xe306_9283}\n` });
  });

  test('a node takes each codec, keeps out a second node, survives a kill and stops cleanly', {
    timeout: 900_000,
  }, async () => {
    const address = await configure(there, 'node.properties', 'data');
    const kcat = async (input: string, ...args: string[]) =>
      runCommand(await fetchKcat(), ['-b', address, '-m', '60', '-t', 'events', ...args], { input });
    const start = () => there.odradek('server', 'start', 'node.properties', '--format-if-new');
    const first = start();
    await first.printed(STARTED);
    for (const codec of CODECS) await kcat(RECORDS, '-P', '-z', codec, '-X', 'enable.idempotence=true');
    await start().printed(/in use by process/);
    await first.kill();

    const second = start();
    await second.printed(STARTED);
    expect((await kcat('', '-Ce', '-X', 'check.crcs=true')).stdout).toBe(RECORDS.repeat(CODECS.length));
    await there.odradek('server', 'stop', 'node.properties').printed(/Stopped process/);
    expect(await second.ended).toMatchObject({ exitCode: 0 });
    expect(fs.readdirSync(there.path('data'))).toContain('.kafka_cleanshutdown');
    for (const { ended } of [first, second])
      expect((await ended).output).not.toMatch(/"level":"error"|native addon/);
  });

  return () => there;
}
