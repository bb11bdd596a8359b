import { type Admin, Kafka, logLevel, type Producer } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { buildFranzGoMember, fetchPythonClients } from '../../support/clients/client-tools.ts';
import { GroupMembers } from './group-members.ts';
import { createTopic } from '../../support/clients/client-records.ts';

/** Heartbeats and sessions short enough for a check. */
const QUICK_GROUPS = {
  'group.consumer.min.heartbeat.interval.ms': '200',
  'group.consumer.heartbeat.interval.ms': '300',
  'group.consumer.min.session.timeout.ms': '4000',
  'group.consumer.session.timeout.ms': '4000',
  'group.consumer.assignment.interval.ms': '200',
};

let target: StartedTarget;
let members: GroupMembers;
let admin: Admin;
let producer: Producer;
const sent = new Set<string>();

beforeAll(async () => {
  // Before anything runs: sessions of 4 s do not last beside a compiler.
  await Promise.all([buildFranzGoMember(), fetchPythonClients('newest')]);
  target = await startTarget('consumer-groups', { properties: QUICK_GROUPS });
  members = new GroupMembers(target.broker.bootstrap);
  const kafka = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING });
  admin = kafka.admin();
  producer = kafka.producer({ metadataMaxAge: 500 });
  await Promise.all([admin.connect(), producer.connect()]);
  await createTopic(target.broker.bootstrap, 'work', 6);
});

afterAll(async () => {
  await members?.dispose();
  await Promise.allSettled([admin?.disconnect(), producer?.disconnect()]);
  await target?.dispose();
});

/** Sends a record to each partition of a topic. */
async function send(topic: string, partitions: number): Promise<void> {
  const messages = Array.from({ length: partitions }, (_, partition) => ({
    partition,
    value: `${topic}-${partition}-${sent.size}`,
  }));
  for (const { value } of messages) sent.add(value);
  await producer.send({ topic, messages });
}

async function describeGroups(...args: string[]): Promise<string> {
  const server = ['--bootstrap-server', target.broker.bootstrap];
  const { stdout } = await runKafkaTool('org.apache.kafka.tools.consumer.group.ConsumerGroupCommand', [
    ...server,
    ...args,
  ]);
  return stdout;
}

test('consumers join, leave, die and change their protocol, and no partition has two of them', async () => {
  const group = await members.java('workers');
  const victim = await members.java('workers');
  const finder = await members.java('finders');
  finder.join('finder', 'consumer', '~fou.*');
  group.join('one', 'consumer', 'work');
  await members.settled('work', 6, ['one']);
  victim.join('victim', 'consumer', 'work');
  group.join('two', 'consumer', 'work');
  await send('work', 6);
  await createTopic(target.broker.bootstrap, 'found', 1);
  await members.settled('work', 6, ['one', 'two', 'victim']);
  members.kill(victim.program, ['victim']);
  await send('work', 6);
  await members.settled('work', 6, ['one', 'two']);
  await admin.createPartitions({ topicPartitions: [{ topic: 'work', count: 8 }] });
  await members.settled('work', 8, ['one', 'two']);
  await send('work', 8);
  const python = await members.python('workers', 'python', 'work');
  await members.settled('work', 8, ['one', 'two', 'python']);
  await send('work', 8);
  expect(await describeGroups('--describe', '--group', 'workers', '--state')).toMatch(/uniform +Stable +3/);
  python.child.stdin?.end();
  await group.leave('two');
  group.join('old', 'classic', 'work');
  await members.settled('work', 8, ['one', 'old']);
  await send('work', 8);
  await group.leave('one');
  await members.settled('work', 8, ['old']);
  expect(await describeGroups('--list', '--type', 'classic')).toContain('workers');
  group.join('new', 'consumer', 'work');
  await members.settled('work', 8, ['old', 'new']);
  await group.leave('old');
  await members.settled('work', 8, ['new']);
  await send('work', 8);
  await members.settled('found', 1, ['finder']);
  const isAllRead = () => [...sent].every(value => members.values('work').has(value));
  await members.until(isAllRead, () => `${sent.size} records were sent`);
  expect(members.events.filter(([, event]) => event === 'failed')).toEqual([]);
});

test.each(['classic', 'consumer'] as const)(
  'members of franz-go divide a topic in a %s group',
  async protocol => {
    const name = `go-${protocol}`;
    const names = [`${name}-1`, `${name}-2`];
    await createTopic(target.broker.bootstrap, name, 4);
    const programs = await Promise.all(names.map(member => members.go(protocol, name, member, name)));
    await members.settled(name, 4, names);
    await send(name, 4);
    await members.until(
      () => members.values(name).size === 4,
      () => 'not all records are read',
    );
    expect(await describeGroups('--list', '--type', protocol)).toContain(name);
    programs[0]!.child.stdin?.end();
    await members.settled(name, 4, names.slice(1));
  },
);

test('a member that outsleeps its session comes back, and commits outlive a killed coordinator', async () => {
  await createTopic(target.broker.bootstrap, 'naps', 2);
  (await members.java('nappers')).join('awake', 'consumer', 'naps');
  const sleeper = await members.go('consumer', 'nappers', 'sleeper', 'naps');
  await members.settled('naps', 2, ['awake', 'sleeper']);
  const committed = async () => {
    const [topic] = await admin.fetchOffsets({ groupId: 'nappers', topics: ['naps'] });
    return topic!.partitions.map(({ offset }) => offset);
  };
  members.kill(sleeper, ['sleeper'], 'SIGSTOP');
  try {
    await members.settled('naps', 2, ['awake']);
    await send('naps', 2);
    await expect.poll(committed).toEqual(['1', '1']);
    await target.broker.kill();
    await target.broker.start();
    await expect.poll(committed).toEqual(['1', '1']);
  } finally {
    sleeper.child.kill('SIGCONT');
  }
  await members.settled('naps', 2, ['awake', 'sleeper']);
  await send('naps', 2);
  await members.until(
    () => members.values('naps').size === 4,
    () => 'not all records are read',
  );
});

test('members with franz-go hand over the tasks of a streams group', async () => {
  await createTopic(target.broker.bootstrap, 'tasks', 4);
  const first = await members.go('streams', 'application', 'first', 'tasks');
  await members.settled('tasks', 4, ['first']);
  await members.go('streams', 'application', 'second', 'tasks');
  await members.settled('tasks', 4, ['first', 'second']);
  expect(members.owners('tasks').get('second')).toHaveLength(2);
  first.child.stdin?.end();
  await members.settled('tasks', 4, ['second']);
  expect((await first.result).exitCode).toBe(0);
});
