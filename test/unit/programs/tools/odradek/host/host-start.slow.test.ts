import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../../../../support/processes/free-ports.ts';
import { runCommand } from '../../../../../support/processes/run-command.ts';
import { builtFile } from '../../../../../support/checkout/built-program.ts';
import { until } from '../../../../../support/runner/until.ts';

const PROGRAM = builtFile('programs/tools/odradek.js');

/** Lets `odradek host` see a single core. */
const ONE_CORE = `data:text/javascript,import os from 'node:os'; import module from 'node:module';
  os.availableParallelism = () => 1; module.syncBuiltinESMExports();`;

const canSharePorts = process.platform === 'linux';

interface TopicView {
  readonly partitions: readonly { readonly leader: number; readonly isr: readonly number[] }[];
}

/** One file, three brokers. */
describe('odradek host', { timeout: 120_000 }, () => {
  let root: string;
  let host: ChildProcess;
  let output = '';
  /** The port of the first broker, and that of all. */
  let bootstrap: string;
  let shared: string;

  async function odradek(...args: string[]): Promise<string> {
    return (await runCommand(process.execPath, [PROGRAM, ...args], { cwd: root, timeoutMs: 100_000 })).stdout;
  }

  const starts = (id: number) =>
    output.split('\n').filter(line => line.startsWith(`{"node":${id},`) && /"started"/.test(line));

  async function untilHost(what: string, condition: () => boolean): Promise<void> {
    const look = () => {
      if (condition()) return true;
      if (host.exitCode !== null) throw new Error(`it ended: ${output}`);
      return false;
    };
    await until(what, look, { timeout: 120_000, interval: 50, details: () => output });
  }

  function start(brokers: string, ...more: string[]): void {
    output = '';
    const args = [PROGRAM, 'host', 'start', '-c', 'server.properties', '--brokers', brokers, ...more];
    host = spawn(process.execPath, ['--import', ONE_CORE, ...args], { cwd: root, stdio: 'pipe' });
    for (const stream of [host.stdout!, host.stderr!]) {
      stream.on('data', (chunk: Buffer) => {
        output += chunk.toString();
      });
    }
  }

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'odradek-host-'));
    const [port, controllerPort, sharedPort] = await freePorts(3);
    bootstrap = `127.0.0.1:${port}`;
    shared = `127.0.0.1:${sharedPort}`;
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`,
      `bootstrap.listeners=PLAINTEXT://127.0.0.1:${sharedPort}`,
      'max.connections=3000',
      'offsets.topic.num.partitions=3',
      'group.initial.rebalance.delay.ms=0',
      'log.dirs=data/node-1',
    ];
    writeFileSync(join(root, 'server.properties'), lines.join('\n'));
    start('3', '--divide-quotas');
    await untilHost('three brokers have started', () => [1, 2, 3].every(id => starts(id).length === 1));
  }, 100_000);

  afterAll(async () => {
    if (host.exitCode === null) {
      const ended = new Promise(resolve => host.on('exit', resolve));
      host.kill('SIGTERM');
      host.kill('SIGINT');
      await ended;
    }
    rmSync(root, { recursive: true, force: true });
  });

  /** Clients that start one after the other, each with one try, until `end` is settled. */
  async function bootstrapUntil(end: Promise<unknown>): Promise<{ refused: string[]; answered: number }> {
    const refused: string[] = [];
    let [answered, isOver] = [0, false];
    const over = (): void => {
      isOver = true;
    };
    end.then(over, over);
    while (!isOver) {
      const kafka = new Kafka({ brokers: [shared], retry: { retries: 0 }, logLevel: logLevel.NOTHING });
      const admin = kafka.admin();
      try {
        await admin.connect();
        answered++;
      } catch (error) {
        if (/ECONNREFUSED/.test(String(error))) refused.push(String(error));
      }
      await admin.disconnect();
    }
    return { refused, answered };
  }

  const leadersOf = async (topic: string): Promise<number[]> => {
    const [{ partitions }] = JSON.parse(
      await odradek('topic', 'describe', topic, '-b', bootstrap, '--json'),
    ) as [TopicView];
    return partitions.map(({ leader }) => leader).toSorted();
  };

  test('spreads a topic without replicas over all brokers, and clients reach them by one port', async () => {
    await odradek('topic', 'create', 'spread', '-p', '6', '-r', '1', '-b', bootstrap);
    expect(await leadersOf('spread')).toEqual([1, 1, 2, 2, 3, 3]);
    expect(output).toContain(`Starting 3 brokers; clients: ${shared}`);
    expect(output).toContain('Each broker gets its part of max.connections=3000: 1000');
    await odradek('produce', 'spread', 'a', 'b', 'c', 'd', 'e', 'f', '-b', shared);
  });

  test('holds a client to a third of its quota at each broker', async () => {
    await odradek('quota', 'set', 'producer_byte_rate=30000', '--client', 'greedy', '-b', bootstrap);
    await odradek('topic', 'create', 'limited', '-p', '1', '-r', '1', '-b', bootstrap);
    const producer = new Kafka({
      clientId: 'greedy',
      brokers: [bootstrap],
      logLevel: logLevel.NOTHING,
    }).producer();
    await producer.connect();
    const heldBack = () => /^.*a client is held back by its quota.*\n/m.exec(output)?.[0];
    while (heldBack() === undefined)
      await producer.send({ topic: 'limited', messages: [{ value: 'x'.repeat(5_000) }] });
    await producer.disconnect();
    expect(heldBack()).toContain('"bound":10000,');
    await odradek('topic', 'delete', 'limited', '-b', bootstrap);
  });

  test('restarts the brokers one after the other, and keeps what they have', async () => {
    const restarted = odradek('host', 'restart', '--rolling', '-c', 'server.properties');
    const { refused, answered } = await bootstrapUntil(restarted);
    expect(answered).toBeGreaterThan(0);
    // Otherwise the port moves from one broker to another, which takes a moment.
    if (canSharePorts) expect(refused).toEqual([]);
    const printed = await restarted;
    expect(printed.match(/Broker \d is in sync again/g)).toEqual(
      [3, 2, 1].map(id => `Broker ${id} is in sync again`),
    );
    expect([1, 2, 3].map(id => starts(id).length)).toEqual([2, 2, 2]);
    expect(await leadersOf('spread')).toEqual([1, 1, 2, 2, 3, 3]);
  });

  async function stop(): Promise<void> {
    const ended = new Promise(resolve => host.on('close', resolve));
    host.kill('SIGTERM');
    expect(await ended).toBe(0);
  }

  async function resize(brokers: string): Promise<void> {
    await stop();
    start(brokers, '--resize');
    await untilHost('the report of the new size', () => /its new size|has not finished/.test(output));
    expect(output).toContain('The host has its new size');
  }

  const read = async (topic: string, ...more: string[]): Promise<string[]> =>
    (await odradek('consume', topic, ...more, '-b', bootstrap)).trim().split('\n').toSorted();

  test('says which replicas are offline when it is started with fewer brokers', async () => {
    await odradek('topic', 'create', 'copied', '-p', '1', '-r', '3', '-b', bootstrap);
    await odradek('produce', 'copied', 'x', 'y', 'z', '-b', bootstrap);
    expect(await read('copied', '-g', 'readers', '-n', '1')).toEqual(['x']);
    await stop();
    expect(
      output.split('Stopping the nodes')[1]!.match(/^\{"node":\d,.*"ended with exit code 0"/gm),
    ).toHaveLength(3);
    start('2');
    await untilHost('two brokers have started', () => [1, 2].every(id => starts(id).length === 1));
    expect(output).toMatch(/"Broker 3 is not started, and its replicas in \S+node-1-3 are offline/m);
  });

  test('starts all brokers that have replicas by default, also with fewer cores', async () => {
    await stop();
    start('auto');
    await untilHost('a broker is starting', () => /Starting \d/.test(output));
    expect(output).toContain('Starting 3 brokers');
    await untilHost('three brokers have started', () => [1, 2, 3].every(id => starts(id).length === 1));
  });

  test('goes back to one broker with one command, and keeps records and committed offsets', async () => {
    await resize('auto');
    expect(output).toMatch(/replication factor to 1, .*: __consumer_offsets, copied"/);
    expect(output.match(/^\{"node":[23],.*"ended with exit code 0"/gm)).toHaveLength(2);
    expect(await leadersOf('spread')).toEqual([1, 1, 1, 1, 1, 1]);
    expect(await read('spread', '--exit')).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
    expect(await read('copied', '-g', 'readers', '-n', '1')).toEqual(['y']);
  });

  test('grows again with one command', async () => {
    await resize('2');
    expect(starts(3)).toEqual([]);
    expect(new Set(await leadersOf('spread'))).toEqual(new Set([1, 2]));
    expect(await read('spread', '--exit')).toEqual(['a', 'b', 'c', 'd', 'e', 'f']);
    expect(await read('copied', '-g', 'readers', '-n', '1')).toEqual(['z']);
  });
});
