import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { loadKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { loadIdentity } from '../../../../src/broker/membership/node-identity.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { runCommand } from '../../../support/processes/run-command.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { buildProgram } from '../../../support/checkout/built-program.ts';

buildProgram();

const PROGRAM = join(projectRoot, 'bin/odradek.mjs');

function twoDirectories(): { root: string; first: string; second: string } {
  const { path: root, remove } = temporaryFolder('identity');
  onTestFinished(remove);
  return { root, first: join(root, 'first'), second: join(root, 'second') };
}

describe('a log directory that was in use and is empty at a start', () => {
  test.each([
    ['the list of used directories', true],
    ['only the registration of the broker, as on the data of Apache Kafka', false],
  ])('stays untouched and offline until its disk is back, with %s', async (_, keepsList) => {
    const { root, first, second } = twoDirectories();
    const logger = new MemoryLogger();
    const broker = await TestBroker.start({ logger, properties: { 'log.dirs': `${first},${second}` } });
    onTestFinished(() => broker.close());
    const run = (...words: string[]) => runTool([...words, '-b', broker.bootstrap]);
    await run('topic', 'create', 'orders', '-p', '2');
    for (const partition of ['0', '1'])
      await run('produce', 'orders', '--partition', partition, `in ${partition}`);
    await broker.stop();
    const [lost] = readdirSync(second).filter(name => name.startsWith('orders-'));

    renameSync(second, join(root, 'unmounted'));
    mkdirSync(second);
    if (!keepsList) rmSync(join(first, 'used-log-dirs'));
    await broker.restart();
    const offline = logger.entries.find(({ message }) => message === 'a log directory is offline');
    expect(String(offline?.fields?.['error'])).toContain(
      `${second} is missing or empty, but this node ${keepsList ? 'has' : 'may have'} used it`,
    );
    await broker.stop();
    // The broker has now registered without the directory. The next start must still know it.
    await broker.restart();
    await broker.stop();
    expect(readdirSync(second)).toEqual([]);
    expect(existsSync(join(first, lost!))).toBe(false);

    rmSync(second, { recursive: true });
    renameSync(join(root, 'unmounted'), second);
    await broker.restart();
    const { stdout } = await run('consume', 'orders', '--exit');
    expect(stdout.trim().split('\n').sort()).toEqual(['in 0', 'in 1']);
  });

  test.each([
    ['static voters', 'controller.quorum.voters=1@localhost:9093', []],
    ['dynamic voters', 'controller.quorum.bootstrap.servers=localhost:9093', ['--standalone']],
  ])('is used again after the command of the message, with %s', async (_, quorum, formatFlags) => {
    const { root, first, second } = twoDirectories();
    const file = join(root, 'server.properties');
    const identityWith = (logDirs: string) => {
      const lines = [
        ...['process.roles=broker,controller', 'node.id=1', 'controller.listener.names=CONTROLLER', quorum],
        ...['listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093', `log.dirs=${logDirs}`],
      ];
      writeFileSync(file, lines.join('\n'));
      const overrides = lines.map(line => line.split('=') as [string, string]);
      const { config } = loadKafkaConfig({
        file: undefined,
        overrides,
        workingDirectory: root,
        hostName: 'localhost',
      });
      return () => loadIdentity(new NodeRuntime(), new MemoryLogger(), config);
    };
    identityWith(first);
    await runCommand(PROGRAM, [
      'storage',
      'format',
      '-t',
      'MkU3OEVBNTcwNTJENDM2Qk',
      '-c',
      file,
      ...formatFlags,
    ]);
    // A path that is new in log.dirs is formatted by the start.
    const start = identityWith(`${first},${second}`);
    expect([...start().directoryIds.keys()]).toEqual([first, second]);

    rmSync(second, { recursive: true });
    const [, command] = /'odradek (.*) FILE'/.exec(start().unreadable.get(second)!.message)!;
    await runCommand(PROGRAM, [...command!.split(' '), file]);
    expect(start().unreadable.size).toBe(0);
    expect([...start().directoryIds.keys()]).toEqual([first, second]);
  });
});

test.each([
  ['is formatted', false],
  ['is left alone if corruption hides the directories that it has used', true],
])('a path that is new in log.dirs of a broker that has run %s', async (_, isCorrupt) => {
  const { first, second } = twoDirectories();
  const broker = await TestBroker.start({ properties: { 'log.dirs': first } });
  onTestFinished(() => broker.close());
  await broker.stop();
  if (isCorrupt)
    writeFileSync(join(first, '__cluster_metadata-0', `${'0'.repeat(20)}.log`), Buffer.alloc(99, 0xff), {
      flag: 'r+',
    });
  const { config } = loadKafkaConfig({
    file: undefined,
    overrides: Object.entries({
      'process.roles': 'broker',
      'node.id': String(broker.config.nodeId),
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.bootstrap.servers': 'localhost:9093',
      'log.dirs': `${first},${second}`,
    }),
    workingDirectory: first,
    hostName: 'localhost',
  });
  const { directoryIds } = loadIdentity(new NodeRuntime(), new MemoryLogger(), config);
  expect([...directoryIds.keys()]).toEqual(isCorrupt ? [first] : [first, second]);
});
