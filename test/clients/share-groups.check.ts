import { type Admin, Kafka, logLevel, type Producer } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConfigResourceType } from '../../src/metadata/config-resource.ts';
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../src/protocol/messages/44-incremental-alter-configs.ts';
import { WireClient } from '../oracle/wire-client.ts';
import { type StartedTarget, startTarget } from '../support/broker-target.ts';
import { buildFranzGoMember, compileJava, JAVA_FLAGS } from '../support/client-tools.ts';
import { type RunningCommand, startCommand } from '../support/run-command.ts';
import { createTopic } from './records.ts';

const GROUP = 'workers';
const TOPIC = 'jobs';
const DEAD_LETTERS = 'dlq.jobs';
const KEYS = 6;
const PATIENCE_MS = 120_000;

/** What members have printed: the time in microseconds, event, member, partition, offset, and more. */
interface Event {
  readonly time: number;
  readonly name: string;
  readonly member: string;
  readonly offset: number;
  readonly word: string;
}

let target: StartedTarget;
let admin: Admin;
let producer: Producer;
const events: Event[] = [];
const programs: RunningCommand[] = [];
/** The key of each record of the only partition. */
const keys: string[] = [];
let wake: () => void = () => {};

const note = (name: string, member: string): void => {
  events.push({ time: Date.now() * 1_000, name, member, offset: -1, word: '' });
};

async function startMembers(...names: string[]): Promise<RunningCommand> {
  const classPath = await compileJava('share', '4.4.0');
  const args = ['-cp', classPath, 'Main', target.broker.bootstrap, GROUP, TOPIC];
  const program = start('java', [...JAVA_FLAGS, ...args]);
  for (const name of names) program.child.stdin?.write(`join\t${name}\n`);
  return program;
}

function start(file: string, args: readonly string[]): RunningCommand {
  const program = startCommand(file, args, {
    keepInputOpen: true,
    timeoutMs: 300_000,
    onLine: line => {
      const [time, name, member, , offset, word = ''] = line.split('\t');
      if (name === undefined || member === undefined) return;
      events.push({ time: Number(time), name, member, offset: Number(offset ?? -1), word });
      wake();
    },
  });
  program.result.catch(() => {});
  programs.push(program);
  return program;
}

async function send(count: number): Promise<void> {
  const messages = Array.from({ length: count }, (_, index) => {
    const offset = keys.length;
    keys.push(`key-${(offset * 7) % KEYS}`);
    return { key: keys[offset]!, value: `${offset % 25 === 5 ? 'bad' : 'good'} ${index}` };
  });
  await producer.send({ topic: TOPIC, messages });
}

/**
 * The offsets that the broker has taken as accepted or rejected. A kill of the member or of the broker can lose the answer
 * to an acknowledgement that was taken: such a record counts as finished unless it is delivered again.
 */
function finished(): Set<number> {
  const killed = new Set(events.filter(({ name }) => name === 'killed').map(({ member }) => member));
  const restartedAt = events.findLast(({ name }) => name === 'leader')?.time ?? 0;
  const last = new Map<string, string>();
  const done = new Set<number>();
  const inDoubt = new Set<number>();
  for (const { time, name, member, offset, word } of events.toSorted((a, b) => a.time - b.time)) {
    if (name === 'acquired') inDoubt.delete(offset);
    if (name === 'ended' && last.get(`${member} ${offset}`) !== 'release') done.add(offset);
    if (name !== 'ending') continue;
    last.set(`${member} ${offset}`, word);
    if (word !== 'release' && (killed.has(member) || time < restartedAt)) inDoubt.add(offset);
  }
  return new Set([...done, ...inDoubt]);
}

async function untilFinished(count: number): Promise<void> {
  const endMs = Date.now() + PATIENCE_MS;
  while (finished().size < count) {
    if (Date.now() > endMs) {
      const missing = keys.flatMap((_, offset) => (finished().has(offset) ? [] : [offset]));
      const last = events
        .filter(({ offset }) => missing.slice(0, KEYS).includes(offset))
        .map(event => JSON.stringify(event));
      throw new Error(
        `${finished().size} of ${count} are done, not ${missing.join()}; of these: ${last.join('\n')}`,
      );
    }
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, 1_000);
      wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}

/** What must never be: a record with two members at once, or back after its end; a key out of order. */
function findAnomalies(): string[] {
  const anomalies: string[] = [];
  const holders = new Map<number, string>();
  const killed = new Set<string>();
  const ending = new Map<string, string>();
  const done = new Set<number>();
  /** Records that a member has begun to accept or reject. */
  const isEnding = new Set<number>();
  for (const { name, member, offset, word } of events.toSorted((a, b) => a.time - b.time)) {
    if (name === 'acquired') {
      const holder = holders.get(offset);
      if (holder !== undefined) anomalies.push(`${member} got ${offset} while ${holder} had it`);
      if (done.has(offset)) anomalies.push(`${member} got ${offset} after its end`);
      const earlier = keys.findIndex(
        (key, each) => each < offset && key === keys[offset] && !isEnding.has(each),
      );
      if (earlier >= 0)
        anomalies.push(`${member} got ${offset} before ${earlier} with the same key was done`);
      if (!killed.has(member)) holders.set(offset, member);
    } else if (name === 'ending') {
      holders.delete(offset);
      ending.set(`${member} ${offset}`, word);
      if (word !== 'release') isEnding.add(offset);
    } else if (name === 'ended') {
      if (ending.get(`${member} ${offset}`) !== 'release') done.add(offset);
    } else {
      if (name === 'killed') killed.add(member);
      // A leader that begins anew does not know who has what; a member that is gone has nothing.
      for (const [each, holder] of holders) if (name === 'leader' || holder === member) holders.delete(each);
    }
  }
  return anomalies;
}

beforeAll(async () => {
  target = await startTarget('share-groups', {
    properties: {
      'share.coordinator.state.topic.num.partitions': '2',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
      'group.share.heartbeat.interval.ms': '5000',
      'errors.deadletterqueue.auto.create.topics.enable': 'true',
    },
  });
  const kafka = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING });
  admin = kafka.admin();
  producer = kafka.producer({ metadataMaxAge: 500 });
  await Promise.all([admin.connect(), producer.connect()]);
  await createTopic(target.broker.bootstrap, TOPIC, 1);
  const client = await WireClient.open(target.broker.port, 10_000);
  const configs = Object.entries({
    'share.key.order.enable': 'true',
    'share.auto.offset.reset': 'earliest',
    'errors.deadletterqueue.topic.name': DEAD_LETTERS,
  }).map(([name, value]) => ({ name, configOperation: 0, value }));
  const answer = await client.send(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, {
    resources: [{ resourceType: ConfigResourceType.GROUP, resourceName: GROUP, configs }],
  });
  client.close();
  expect(answer.responses.map(({ errorMessage }) => errorMessage)).toEqual([null]);
});

afterAll(async () => {
  for (const { child } of programs) child.stdin?.end();
  await Promise.allSettled(programs.map(({ result }) => result));
  await Promise.allSettled([admin?.disconnect(), producer?.disconnect()]);
  await target?.dispose();
});

test('members of a share group get each record once and each key in order, whoever dies', async () => {
  await send(60);
  const [, victim] = await Promise.all([startMembers('one', 'two'), startMembers('victim')]);
  await untilFinished(20);
  note('killed', 'victim');
  victim.child.kill('SIGKILL');
  await untilFinished(40);
  note('leader', '');
  await target.broker.kill();
  note('leader', '');
  await target.broker.start();
  note('leader', '');
  await send(40);
  await untilFinished(keys.length);
  expect(findAnomalies()).toEqual([]);
  expect(events.filter(({ name }) => name === 'failed')).toEqual([]);
  const [partition] = await admin.fetchTopicOffsets(DEAD_LETTERS);
  // A dead letter is written again if the leader ends before it has noted the first one.
  expect(Number(partition!.high)).toBeGreaterThanOrEqual(keys.length / 25);
});

test('members of franz-go take over, and accept, release and reject in the order of the keys', async () => {
  for (const { child } of programs) child.stdin?.end();
  await Promise.allSettled(programs.map(({ result }) => result));
  const program = await buildFranzGoMember();
  const before = events.length;
  for (const name of ['go-1', 'go-2']) start(program, [target.broker.bootstrap, 'share', GROUP, name, TOPIC]);
  await send(50);
  await untilFinished(keys.length);
  expect(findAnomalies()).toEqual([]);
  const endings = events.slice(before).filter(({ name }) => name === 'ending');
  expect(new Set(endings.map(({ word }) => word))).toEqual(new Set(['accept', 'release', 'reject']));
});
