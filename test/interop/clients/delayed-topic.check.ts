import { setTimeout as sleep } from 'node:timers/promises';
import { type Consumer, Kafka, logLevel, Partitioners, type Producer } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import {
  compileJava,
  fetchKcat,
  JAVA_FLAGS,
  NEWEST_JAVA_CLIENT,
} from '../../support/clients/client-tools.ts';
import { keepConsuming } from '../../support/clients/kafkajs-consumer.ts';
import { type RunningCommand, runCommand, startCommand } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { createTopic } from '../../support/clients/client-records.ts';

const TOPIC = 'retries';
const DELAY_MS = 2_000;
const READERS = ['kcat', 'kafkajs', 'classic', 'consumer', 'share'];
const PATIENCE = { timeout: 120_000 };

let target: StartedTarget;
let kafka: Kafka;
let producer: Producer;
let consumer: Consumer;
const programs: RunningCommand[] = [];
/** The times before the request and after its answer, by value. */
const sent = new Map<string, { fromMs: number; toMs: number }>();
const received = new Map(READERS.map(name => [name, [] as { value: string; atMs: number }[]]));

const odradek = (line: string) => runTool([...line.split(' '), '-b', target.broker.bootstrap]);
const valuesOf = (name: string) => received.get(name)!.map(({ value }) => value);

function onLine(line: string): void {
  const [name = '', value = ''] = line.split('\t');
  received.get(name)?.push({ value, atMs: performance.now() });
}

async function send(value: string, sender: Pick<Producer, 'send'> = producer): Promise<void> {
  const fromMs = performance.now();
  await sender.send({ topic: TOPIC, messages: [{ value, timestamp: '1000' }] });
  sent.set(value, { fromMs, toMs: performance.now() });
}

async function untilAllHave(value: string): Promise<void> {
  await expect.poll(() => READERS.filter(name => !valuesOf(name).includes(value)), PATIENCE).toEqual([]);
}

beforeAll(async () => {
  await fetchKcat();
  const classPath = await compileJava('delay', NEWEST_JAVA_CLIENT);
  target = await startTarget('delayed-topic', {}, 'odradek');
  const { bootstrap } = target.broker;
  await createTopic(bootstrap, TOPIC, 1, { 'delivery.delay.ms': String(DELAY_MS) });
  await odradek(
    'config set group share share.auto.offset.reset=earliest share.isolation.level=read_committed',
  );
  const options = { onLine, keepInputOpen: true, timeoutMs: 600_000 };
  const kcat = ['-b', bootstrap, '-C', '-E', '-q', '-u', '-t', TOPIC, '-o', 'beginning', '-f', 'kcat\t%s\n'];
  programs.push(
    startCommand('java', [...JAVA_FLAGS, '-cp', classPath, 'Main', bootstrap, TOPIC], options),
    startCommand('kcat', [...kcat, '-X', 'fetch.wait.max.ms=5000', '-X', 'auto.offset.reset=error'], options),
  );
  for (const { result } of programs) result.catch(() => {});
  kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
  producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  consumer = kafka.consumer({ groupId: 'kafkajs' });
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  await keepConsuming(consumer, async ({ message }) => onLine(`kafkajs\t${message.value}`));
});

afterAll(async () => {
  for (const { child } of programs) child.kill();
  await Promise.all([consumer?.disconnect(), producer?.disconnect()]);
  await target?.dispose();
});

test('every client gets the records in order, never early, and as a rule within 100 ms of their time', async () => {
  // The first record shows that all clients have joined their groups.
  await send('first');
  await untilAllHave('first');
  const values = Array.from({ length: 21 }, (_, index) => `record-${index}`);
  for (const value of values) {
    await send(value);
    await sleep(130);
  }
  await untilAllHave(values.at(-1)!);
  for (const [name, records] of received) {
    expect(valuesOf(name), name).toEqual(['first', ...values]);
    expect(
      records.filter(({ value, atMs }) => atMs < sent.get(value)!.fromMs + DELAY_MS),
      name,
    ).toEqual([]);
    const lateMs = records.slice(1).map(({ value, atMs }) => atMs - sent.get(value)!.toMs - DELAY_MS);
    // The median, since a client on a busy machine can pause for longer.
    expect(lateMs.sort((a, b) => a - b)[10], name).toBeLessThan(100);
  }
});

test('no client gets an aborted record, also if its marker is due much later', async () => {
  const transactional = kafka.producer({
    transactionalId: 'payments',
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await transactional.connect();
  const aborted = await transactional.transaction();
  await send('aborted', aborted);
  await sleep(DELAY_MS / 2);
  await aborted.abort();
  const committed = await transactional.transaction();
  await send('committed', committed);
  await committed.commit();
  await transactional.disconnect();
  await untilAllHave('committed');
  expect(READERS.filter(name => valuesOf(name).includes('aborted'))).toEqual([]);
});

test('end offsets and lag leave out waiting records, and the clients go on after a raise and a restart', async () => {
  const { bootstrap } = target.broker;
  const end = async () => (await runCommand('kcat', ['-b', bootstrap, '-Q', '-t', `${TOPIC}:0:-1`])).stdout;
  await send('last');
  await untilAllHave('last');
  const endBefore = await end();
  await odradek(`config set topic ${TOPIC} delivery.delay.ms=3600000`);
  await send('held');
  await sleep(DELAY_MS + 500);
  expect(await end()).toBe(endBefore);
  for (const group of READERS.slice(1)) {
    const lags = async () => {
      const { stdout } = await odradek(`group describe ${group} --json`);
      return new Set(Array.from(stdout.matchAll(/"lag": ?(-?\d+)/g), ([, lag]) => lag));
    };
    await expect.poll(lags, PATIENCE).toEqual(new Set(['0']));
  }

  const before = READERS.map(valuesOf);
  await target.broker.stop();
  await target.broker.start();
  // The restarted broker holds back all records, so every client is ahead of the end.
  await expect.poll(() => end().catch(String), PATIENCE).toContain('offset 0');
  await sleep(10_000);
  expect(READERS.map(valuesOf)).toEqual(before);
  await odradek(`config unset topic ${TOPIC} delivery.delay.ms`);
  await untilAllHave('held');
  expect(READERS.map(valuesOf)).toEqual(before.map(values => [...values, 'held']));
});
