import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { untilPublishedAt } from './published.ts';
import { MAIN_CLASSES } from './tool-classes.ts';
import { sortedLines } from '../../support/kafka-tools/tool-side.ts';

/*
 * `kafka-streams-application-reset.sh` beside that of Apache Kafka 4.4, whose broker both use. `NAME` in a line stands
 * for each side's own application id.
 */

const TOOL = 'kafka-streams-application-reset';
const SIDES = ['ours', 'theirs'];
const INTERNAL = [
  'counts-changelog',
  'by-key-repartition',
  'join-subscription-response-topic',
  'KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic',
];

const folder = temporaryFolder('application-reset');
let target: StartedTarget;
let driver: KafkaToolDriver;

async function odradek(line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool([...line.split(' '), '-b', target.broker.bootstrap]);
  expect(exitCode, `${line}: ${stderr}`).toBe(0);
  return stdout;
}

beforeAll(async () => {
  const properties = { 'offsets.topic.num.partitions': '1', 'group.initial.rebalance.delay.ms': '0' };
  target = await startTarget('application-reset', { properties }, 'apache-kafka-4.4.0');
  driver = await KafkaToolDriver.start();
  for (const side of SIDES) {
    await odradek(`topic create ${side}-in -p 2`);
    for (const topic of ['through', 'out', ...INTERNAL]) await odradek(`topic create ${side}-${topic} -p 1`);
    await odradek(`produce ${side}-in a b c d e -p 0`);
    await odradek(`produce ${side}-through a b`);
    writeFileSync(join(folder.path, `${side}.csv`), `${side}-in,0,4\n${side}-in,1,9\n`);
  }
});

afterAll(async () => {
  await driver?.close();
  await target?.dispose();
  folder.remove();
});

/** The topics and the offsets of one side. */
async function stateOf(side: string): Promise<string[]> {
  await untilPublishedAt(target.broker.port);
  const admin = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING }).admin();
  try {
    const offsets = (await admin.fetchOffsets({ groupId: side })).flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, offset }) => `${topic}:${partition}@${offset}`),
    );
    const names = [...(await admin.listTopics()), ...offsets].filter(name => name.startsWith(side));
    return names.map(name => name.slice(side.length + 1)).sort();
  } finally {
    await admin.disconnect();
  }
}

/** Expects the same exit code, output and effect of both tools. Returns our exit code and the state after it. */
async function same(line: string, comparesOutput = true) {
  const results = [];
  for (const side of SIDES) {
    const own = `--application-id NAME ${line}`.trim().replaceAll('NAME', side);
    const args = [
      ...own.replace('FOLDER', folder.path).split(' '),
      '--bootstrap-server',
      target.broker.bootstrap,
    ];
    const { exitCode, stdout } = await (side === 'ours'
      ? runTool([TOOL, ...args])
      : driver.run(MAIN_CLASSES[TOOL]!, args));
    // Apache Kafka's tool takes topics and partitions from hash tables.
    const sorted = stdout.replaceAll(side, 'NAME').replace(/\[(.*)\]/g, (_, list) => list.split(', ').sort());
    results.push({ exitCode, output: comparesOutput ? sortedLines(sorted) : '', state: await stateOf(side) });
  }
  expect(results[0]).toEqual(results[1]);
  return results[0]!;
}

test.each([
  '',
  '--input-topics NAME-in',
  '--input-topics NAME-in --shift-by -2',
  '--input-topics NAME-in --to-latest',
  '--input-topics NAME-in --to-offset -3',
  '--input-topics NAME-in --to-datetime 2001-01-01T00:00:00.000',
  '--input-topics NAME-in --by-duration PT0S',
  '--input-topics NAME-in --from-file FOLDER/NAME.csv',
  '--input-topics NAME-in,nothing,NAME-counts-changelog --intermediate-topics NAME-through,nowhere --internal-topics NAME-by-key-repartition',
  '--input-topics NAME-in --to-latest --to-earliest',
])('a dry run: %s', async line => {
  const { state } = await same(`${line} --dry-run`.trim());
  expect(state).toEqual(['in', 'out', 'through', ...INTERNAL].sort());
});

test('a topic that is not internal is refused', async () => {
  expect(await same('--internal-topics NAME-out', false)).toMatchObject({ exitCode: 1 });
});

test('chosen offsets and topics', async () => {
  await same('--input-topics NAME-in --to-offset 3 --internal-topics NAME-by-key-repartition');
  const { state } = await same('--input-topics NAME-in --shift-by 1 --internal-topics NAME-counts-changelog');
  expect(state).toEqual([...INTERNAL.slice(2), 'in', 'in:0@4', 'in:1@0', 'out', 'through'].sort());
});

test('an active group is refused, and reset with --force', async () => {
  for (const groupId of SIDES) {
    // A member that stays without heartbeats, as after a crash.
    const kafka = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING });
    const timing = { sessionTimeout: 600_000, heartbeatInterval: 500_000, maxWaitTimeInMs: 100 };
    const consumer = kafka.consumer({ groupId, ...timing });
    onTestFinished(() => consumer.disconnect());
    await consumer.subscribe({ topic: `${groupId}-out` });
    await consumer.run({ autoCommit: false, eachMessage: async () => {} });
  }
  const line = '--input-topics NAME-in --intermediate-topics NAME-through';
  expect(await same(line)).toMatchObject({ exitCode: 1, state: expect.arrayContaining(INTERNAL.slice(2)) });
  const { exitCode, state } = await same(`${line} --force`);
  expect([exitCode, state]).toEqual([0, ['in', 'in:0@0', 'in:1@0', 'out', 'through', 'through:0@2']]);
});
