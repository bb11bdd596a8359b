import { type Admin, Kafka, logLevel, type Producer } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ShareGroup } from '../../support/groups/share-group-requests.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { buildFranzGoMember, compileJava, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { createTopic } from '../../support/clients/client-records.ts';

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
/** The kills of a member, or of the broker, and the times in which answers could be lost through them. */
const kills: { member?: string; from: number; to: number }[] = [];

/** The time in microseconds, rounded down to a millisecond. */
const now = (): number => Date.now() * 1_000;

const note = (name: string, member: string): void => {
  events.push({ time: now(), name, member, offset: -1, word: '' });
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

/** The offsets whose acceptance or rejection the broker has confirmed to a member. */
function confirmed(): Set<number> {
  const lastWords = new Map<string, string>();
  const done = new Set<number>();
  for (const { name, member, offset, word } of events) {
    if (name === 'ending') lastWords.set(`${member} ${offset}`, word);
    else if (name === 'ended' && lastWords.get(`${member} ${offset}`) !== 'release') done.add(offset);
  }
  return done;
}

/**
 * Whether a kill may have lost the answer that finished a record. That needs all of this: the record's last delivery was
 * accepted or rejected, and the member or the broker was killed before that member had moved on to other records.
 */
function mayHaveLostAnswer(offset: number): boolean {
  const timeline = events.toSorted((a, b) => a.time - b.time);
  const at = timeline.findLastIndex(event => event.offset === offset);
  const last = timeline[at];
  if (last?.name !== 'ending' || last.word === 'release') return false;
  const next = timeline.slice(at).find(({ name, member }) => member === last.member && name === 'acquired');
  return kills.some(
    ({ member, from, to }) =>
      (member ?? last.member) === last.member && last.time <= to && (next === undefined || next.time >= from),
  );
}

/** The number of records that are not finished, by the broker's stored state. */
async function storedLag(): Promise<unknown> {
  const client = await WireClient.open(target.broker.port, { patienceMs: PATIENCE_MS });
  const topics = [{ topicName: TOPIC, partitions: [0] }];
  const [group] = await new ShareGroup(client, GROUP).offsets([{ groupId: GROUP, topics }]);
  client.close();
  return group?.topics[0]?.partitions[0]?.lag;
}

async function untilConfirmed(count: number): Promise<void> {
  await expect
    .poll(() => confirmed().size, { timeout: PATIENCE_MS, interval: 10 })
    .toBeGreaterThanOrEqual(count);
}

/** Waits until the broker has finished every record, and each was confirmed to a member or lost its answer in a kill. */
async function untilAllFinished(): Promise<void> {
  const unexplained = () => {
    const done = confirmed();
    const offsets = [...keys.keys()].filter(offset => !done.has(offset) && !mayHaveLostAnswer(offset));
    return offsets.map(offset => ({ offset, events: events.filter(event => event.offset === offset) }));
  };
  await expect.poll(storedLag, { timeout: PATIENCE_MS, interval: 200 }).toBe(0);
  await expect.poll(unexplained).toEqual([]);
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

async function configure(values: Record<string, string>): Promise<void> {
  const client = await WireClient.open(target.broker.port, { patienceMs: 10_000 });
  const configs = Object.entries(values).map(([name, value]) => ({ name, configOperation: 0, value }));
  const answer = await client.send(INCREMENTAL_ALTER_CONFIGS, 1, {
    resources: [{ resourceType: ConfigResourceType.GROUP, resourceName: GROUP, configs }],
  });
  client.close();
  expect(answer.responses.map(({ errorMessage }) => errorMessage)).toEqual([null]);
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
  await configure({
    'share.key.order.enable': 'true',
    'share.auto.offset.reset': 'earliest',
    'errors.deadletterqueue.topic.name': DEAD_LETTERS,
  });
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
  await untilConfirmed(20);
  note('killed', 'victim');
  kills.push({ member: 'victim', from: now(), to: Number.POSITIVE_INFINITY });
  victim.child.kill('SIGKILL');
  await untilConfirmed(40);
  note('leader', '');
  const from = now();
  await target.broker.kill();
  kills.push({ from, to: now() + 1_000 });
  note('leader', '');
  await target.broker.start();
  note('leader', '');
  await send(40);
  await untilAllFinished();
  expect(findAnomalies()).toEqual([]);
  expect(events.filter(({ name }) => name === 'failed')).toEqual([]);
  const [partition] = await admin.fetchTopicOffsets(DEAD_LETTERS);
  // A dead letter is written again if the leader ends before it has noted the first one.
  expect(Number(partition!.high)).toBeGreaterThanOrEqual(keys.length / 25);
});

test('with a back-off a released record waits, also through a crash, and only its key waits with it', async () => {
  const timesOf = (name: string, offset: number): number[] =>
    events.filter(event => event.name === name && event.offset === offset).map(({ time }) => time / 1_000);
  const sendFlaky = async (): Promise<number> => {
    const messages = [
      { key: 'slow', value: 'flaky' },
      { key: 'slow', value: 'good' },
      { key: 'other', value: 'good' },
    ];
    const offset = keys.length;
    keys.push(...messages.map(({ key }) => key));
    await producer.send({ topic: TOPIC, messages });
    return offset;
  };
  await configure({ 'share.release.backoff.mode': 'exponential', 'share.release.backoff.ms': '1000' });
  const flaky = await sendFlaky();
  await untilAllFinished();
  const [deliveries, releases] = [timesOf('acquired', flaky), timesOf('ending', flaky)];
  expect(deliveries).toHaveLength(4);
  for (const [index, waitMs] of [1_000, 2_000, 4_000].entries())
    expect(deliveries[index + 1]! - releases[index]!).toBeGreaterThanOrEqual(waitMs);
  expect(timesOf('ended', flaky + 2)[0]).toBeLessThan(deliveries[1]!);

  await configure({ 'share.release.backoff.ms': '600000' });
  const held = await sendFlaky();
  await expect.poll(() => timesOf('ended', held), { timeout: PATIENCE_MS }).toHaveLength(1);
  await expect.poll(() => confirmed().has(held + 2), { timeout: PATIENCE_MS }).toBe(true);
  await target.broker.kill();
  await target.broker.start();
  await send(2);
  await expect.poll(() => confirmed().has(keys.length - 1), { timeout: PATIENCE_MS }).toBe(true);
  expect(timesOf('acquired', held)).toHaveLength(1);
  await configure({ 'share.release.backoff.mode': 'off' });
  await untilAllFinished();
  expect(findAnomalies()).toEqual([]);
});

test('members of franz-go take over, and accept, release and reject in the order of the keys', async () => {
  for (const { child } of programs) child.stdin?.end();
  await Promise.allSettled(programs.map(({ result }) => result));
  const program = await buildFranzGoMember();
  const before = events.length;
  for (const name of ['go-1', 'go-2']) start(program, [target.broker.bootstrap, 'share', GROUP, name, TOPIC]);
  await send(50);
  await untilAllFinished();
  expect(findAnomalies()).toEqual([]);
  const endings = events.slice(before).filter(({ name }) => name === 'ending');
  expect(new Set(endings.map(({ word }) => word))).toEqual(new Set(['accept', 'release', 'reject']));
});
