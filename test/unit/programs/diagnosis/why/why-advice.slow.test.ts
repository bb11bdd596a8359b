import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
} from '../../../../../src/cluster/create-cluster.ts';
import { METADATA } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import {
  CONSUMER_GROUP_HEARTBEAT,
  type ConsumerGroupHeartbeatRequest,
} from '../../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { askCoordinator } from '../../../../../src/common/client/cluster/coordinator.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import {
  CLIENT_ID,
  ClusterClient,
  topLevel,
} from '../../../../../src/common/client/cluster/cluster-client.ts';
import { GroupMember } from '../../../../../src/common/client/consumer/group-member.ts';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';
import { ProducerTransaction } from '../../../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../../../src/common/client/producer/record-producer.ts';
import { wordsOfAdvice } from '../../../../support/commands/suggested-commands.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* Each test does what `odradek why` advises, and looks at the outcome. */

let cluster: Cluster;
let client: ClusterClient;

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 3,
    controllers: 1,
    properties: {
      // Without the verification a partition takes records of a transaction that its coordinator does not know.
      'transaction.partition.verification.enable': false,
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': 100,
      'group.min.session.timeout.ms': 100,
      'group.consumer.min.session.timeout.ms': 100,
      'group.consumer.min.heartbeat.interval.ms': 50,
    },
  });
  client = new ClusterClient(new NodeRuntime(), silentLogger, cluster.brokers);
});

afterAll(async () => {
  client?.close();
  await cluster?.close();
});

const odradek = (line: string, at = cluster) => runTool([...line.split(' '), '-b', at.bootstrapServers]);

async function why(line: string, at = cluster): Promise<{ answers: string[]; advice: string[] }> {
  const { stdout, stderr } = await odradek(`why ${line} --json`, at);
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

/** Runs the command of a piece of advice as it stands, and returns its output. */
async function follow(advice: string | undefined): Promise<string> {
  const words = await wordsOfAdvice(advice ?? '');
  // A command without the address would go to whatever listens at the default one.
  expect(words.join(' ')).toMatch(/(-b|--bootstrap-server) /);
  const { exitCode, stdout, stderr } = await runTool(words);
  expect([exitCode, stderr]).toEqual([0, '']);
  return stdout;
}

async function ownCluster(options: ClusterOptions): Promise<Cluster> {
  const own = await createCluster(options);
  onTestFinished(() => own.close());
  return own;
}

/** Writes `open` to each of two partitions in a transaction, and `later` to the first without one. */
async function leaveOpen(topic: string, transaction: ProducerTransaction): Promise<void> {
  await odradek(`topic create ${topic} -p 2`);
  const record = { timestamp: client.runtime.clock.wallMs(), key: null, value: Buffer.from('open') };
  await new RecordProducer(client, topic, { transaction }).send(
    [0, 1].map(partition => ({ ...record, partition })),
  );
  await odradek(`produce ${topic} later -p 0`);
}

const committedIn = async (topic: string): Promise<string> =>
  (await odradek(`consume ${topic} --committed -n 1`)).stdout;

describe('why disk', () => {
  const properties = {
    'log.retention.check.interval.ms': 50,
    'log.initial.task.delay.ms': 0,
    'log.cleaner.backoff.ms': 50,
    'log.segment.delete.delay.ms': 0,
  };
  const answers = async (own: Cluster) => (await why('disk', own)).answers.join('\n');

  /** Writes four segments of 600 kB with one key. */
  async function fill(own: Cluster, configs: string, transactionalId?: string): Promise<void> {
    expect((await odradek(`topic create orders -p 1 -c segment.bytes=1048576 ${configs}`, own)).stderr).toBe(
      '',
    );
    const writer = new ClusterClient(new NodeRuntime(), silentLogger, own.brokers);
    onTestFinished(() => writer.close());
    const options = transactionalId
      ? { transaction: new ProducerTransaction(writer, transactionalId, 'orders') }
      : {};
    const producer = new RecordProducer(writer, 'orders', options);
    const timestamp = writer.runtime.clock.wallMs();
    for (let count = 0; count < 4; count++)
      await producer.send([{ timestamp, key: Buffer.from('k'), value: Buffer.alloc(600_000), partition: 0 }]);
  }

  async function expectFreed(own: Cluster): Promise<void> {
    const size = async () =>
      JSON.parse((await odradek('log-dir replicas orders --json', own)).stdout)[0].size;
    await expect.poll(size).toBeLessThan(700_000);
    await expect.poll(() => answers(own)).toMatch(/^Nothing is held.*active segment.*deleted files/s);
  }

  test('a paused retention is resumed', async () => {
    const own = await ownCluster({ brokers: 3, properties });
    await odradek('config set broker all backup.retention.paused=true', own);
    await fill(own, '-r 3 -c retention.ms=1');
    await expect
      .poll(() => answers(own))
      .toMatch(/retention for up to 7.2 MB in 3 replicas. Retention is paused/);
    expect((await odradek('why disk 2', own)).stdout).toMatch(
      /1 +orders +1 +2.4 MB +2 .*Disk space.*B +2.4 MB .*orders +2.4 MB +delete +1 +-1/s,
    );
    await follow((await why('disk', own)).advice[0]);
    await expectFreed(own);
    await own.brokers[2]!.kill();
    await expect
      .poll(() => answers(own))
      .toMatch(/^The holds of broker 3 are unknown.*\nNo hold was found in the other/);
  });

  test('a delay is shown, and shortened', async () => {
    const own = await ownCluster({ properties });
    await fill(own, '-c retention.bytes=1 -c delivery.delay.ms=3600000');
    await expect
      .poll(() => answers(own))
      .toMatch(/retention for up to 5.4 MB in 3 replicas.*delivery.delay.ms/);
    expect(await follow((await why('disk', own)).advice[0])).toContain('3600000');
    await odradek('config set topic orders delivery.delay.ms=1', own);
    await expectFreed(own);
  });

  test('an open transaction is found, and terminated', async () => {
    const own = await ownCluster({ properties });
    await fill(own, '-c cleanup.policy=compact', 'billing');
    await expect.poll(() => answers(own)).toMatch(/compaction for up to 5.4 MB in 3 replicas. A transaction/);
    const lso = await follow((await why('disk', own)).advice[0]);
    await follow(lso.trim().split('\n').at(-1));
    await expectFreed(own);
  });

  test('holds are unknown before the first check, and a wrong broker is refused', async () => {
    const own = await ownCluster({ properties: { 'log.initial.task.delay.ms': 3_600_000 } });
    await fill(own, '-c retention.ms=1');
    expect(await answers(own)).toMatch(/^The holds of broker 1 are unknown for 1 replica /);
    expect((await odradek('why disk 9', own)).stderr).toContain('there is no broker 9');
    expect((await odradek('why disk x', own)).stderr).toContain('it must be the id of a broker');
  });
});

describe('why lso', () => {
  test.each([
    ['plain', 'billing'],
    ['quoted', "-it's $HOME; `x`\n\u001b[2J"],
  ])('a live transaction is terminated as a whole: %s id', async (topic, id) => {
    const transaction = new ProducerTransaction(client, id, topic);
    await leaveOpen(topic, transaction);
    const { advice } = await why(`lso ${topic}/0`);
    expect(advice.at(-1)).toContain('odradek txn terminate');
    await follow(advice.at(-1));
    await expect(transaction.commit()).rejects.toThrow(/FENCED|EPOCH/);
    for (const partition of [0, 1]) {
      await expect.poll(async () => (await why(`lso ${topic}/${partition}`)).advice).toEqual([]);
    }
    expect((await odradek(`consume ${topic} --committed -e`)).stdout).toBe('later\n');
  });

  test('txn abort refuses a live transaction, and its commit stays whole', async () => {
    const transaction = new ProducerTransaction(client, 'alive', 'whole');
    await leaveOpen('whole', transaction);
    const { exitCode, stderr } = await odradek('txn abort whole 0 0');
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('odradek txn terminate alive')]);
    await transaction.commit();
    const { stdout } = await odradek('consume whole --committed -n 3');
    expect(stdout.split('\n').sort()).toEqual(['', 'later', 'open', 'open']);
  });

  test('the cluster aborts a transaction after its timeout', async () => {
    await leaveOpen('timed', new ProducerTransaction(client, 'slow', 'timed', 1_000));
    expect(await committedIn('timed')).toBe('later\n');
  });

  test('a transaction that no coordinator knows is aborted in its partition', async () => {
    const unknown = new ProducerTransaction(client, 'unknown', 'hanging');
    unknown.start = async () => ({ id: 999_999, epoch: 0 });
    unknown.include = async () => {};
    await leaveOpen('hanging', unknown);
    const { advice } = await why('lso hanging/0');
    expect(advice).toEqual([expect.stringContaining('odradek txn abort hanging 0 0')]);
    await follow(advice[0]);
    expect(await committedIn('hanging')).toBe('later\n');
  });

  test('so is one in a partition that the transaction of its producer lacks', async () => {
    const partial = new ProducerTransaction(client, 'partial', 'forgotten');
    partial.include = () => ProducerTransaction.prototype.include.call(partial, [1]);
    await leaveOpen('forgotten', partial);
    await follow((await why('lso forgotten/0')).advice.at(-1));
    expect((await why('lso forgotten/0')).advice).toEqual([]);
    expect((await why('lso forgotten/1')).advice.at(-1)).toContain('txn terminate partial');
  });
});

/** A member of a group that stays for the test, and reads nothing. */
async function join(group: string, topic: string, options = {}): Promise<GroupMember> {
  const own = new ClusterClient(client.runtime, silentLogger, cluster.brokers);
  onTestFinished(() => own.close());
  const member = new GroupMember(own, group, { sessionTimeoutMs: 600_000, ...options });
  await member.join([topic]);
  return member;
}

/** Joins with the consumer protocol, and sends no further heartbeat. `pollIntervalMs` is the client's max.poll.interval.ms. */
function joinSilently(groupId: string, memberId: string, topic: string, pollIntervalMs: number) {
  const member = { groupId, memberId, memberEpoch: 0, rebalanceTimeoutMs: pollIntervalMs };
  return heartbeat({ ...member, subscribedTopicNames: [topic], topicPartitions: [] });
}

function heartbeat(
  body: { groupId: string; memberId: string; memberEpoch: number } & Partial<ConsumerGroupHeartbeatRequest>,
) {
  return askCoordinator(client, body.groupId, 'send a heartbeat', CONSUMER_GROUP_HEARTBEAT, body, topLevel);
}

describe('why lag', () => {
  test('a partition without a leader leads to why isr', async () => {
    const own = await ownCluster({ controllers: 1, topics: { lone: { replicationFactor: 1 } } });
    await odradek('produce lone a b', own);
    await odradek('consume lone -g stranded -n 1', own);
    const leader = await own.leaderOf('lone');
    await leader.stop();
    const { advice } = await why('lag stranded --watch 0.1', own);
    expect(await follow(advice[0])).toContain(`Start broker ${leader.id}.`);
  });

  test('a consumer that is started ends the lag', async () => {
    await odradek('produce jobs a b');
    await odradek('consume jobs -g idle -n 1');
    expect((await why('lag idle --watch 0.1')).advice).toEqual(['Start a consumer of the group.']);
    await odradek('consume jobs -g idle -n 1');
    expect((await why('lag idle --watch 0.1')).answers[0]).toContain('has no lag');
  });

  test('the offsets of a topic that the members have left are deleted', async () => {
    await odradek('produce former a b');
    await odradek('consume former -g moved -n 1');
    await odradek('topic create present');
    await join('moved', 'present');
    await follow((await why('lag moved --watch 0.1')).advice[0]);
    expect((await why('lag moved --watch 0.1')).answers.join()).not.toContain('former');
  });

  test('an open transaction leads to why lso', async () => {
    await leaveOpen('blocked', new ProducerTransaction(client, 'blocker', 'blocked'));
    await odradek('group reset waiting --to 0 -t blocked --execute');
    await join('waiting', 'blocked');
    expect(await follow((await why('lag waiting --watch 0.1')).advice[0])).toContain('id blocker');
  });

  test('markers and aborted records are not blamed on a consumer that has committed before them', async () => {
    const topic = 'fenced';
    await odradek(`topic create ${topic}`);
    const transaction = new ProducerTransaction(client, 'fencer', topic);
    const record = { timestamp: client.runtime.clock.wallMs(), key: null, value: Buffer.from('x') };
    const write = (own = transaction) =>
      new RecordProducer(client, topic, { transaction: own }).send([record]);
    const answerOn = async (group: string) => (await why(`lag ${group} --watch 0.1`)).answers.join();
    await write();
    await transaction.commit();
    // librdkafka commits the offset after its last record, which is that of the marker.
    for (const [group, offset] of Object.entries({ done: 1, stuck: 0 })) {
      await odradek(`group reset ${group} --to ${offset} -t ${topic} --execute`);
      await join(group, topic);
    }
    expect.soft(await answerOn('done')).toBe('Group done has no lag in 1 partition.');

    await write(new ProducerTransaction(client, 'aborter', topic));
    await odradek('txn terminate aborter');
    await expect.poll(async () => (await why(`lso ${topic}/0`)).advice).toEqual([]);
    expect.soft(await answerOn('done')).toMatch(/is 1 record behind: only aborted records/);

    await write(new ProducerTransaction(client, 'opener', topic));
    expect.soft(await answerOn('done')).toMatch(/is 2 records behind: .* waits for an open transaction/);
    expect
      .soft(await answerOn('stuck'))
      .toMatch(
        /is 3 records behind: .* has committed nothing for the 0.1 s of this check, and its oldest unread record is [\d.]+ (ms|seconds?) old/,
      );
    expect((await odradek('group describe done')).stdout).toContain('2 records behind');
  });

  test('a group that is stuck at its first record is behind, but not in its empty partitions', async () => {
    await odradek('topic create poisoned -p 2');
    await odradek('produce poisoned a b c -p 1');
    const member = await join('choking', 'poisoned');
    expect.soft(await why('lag choking --watch 0.1')).toMatchObject({
      answers: [expect.stringMatching(/^poisoned-1 is up to 3 records behind: .* has never committed/)],
      advice: [expect.stringContaining('first record')],
    });
    expect.soft((await odradek('group describe choking')).stdout).toContain('up to 3 more');
    await member.leave();
    expect((await why('lag choking --watch 0.1')).answers[0]).toContain('its lag is unknown');
  });

  test('a rebalance leads to why group', async () => {
    await odradek('produce contested a');
    await odradek('group reset changing --to 0 -t contested --execute');
    const first = await join('changing', 'contested');
    const second = join('changing', 'contested');
    await expect.poll(async () => (await why('lag changing --watch 0.1')).advice[0]).toContain('why group');
    expect(await follow((await why('lag changing --watch 0.1')).advice[0])).toContain('has 2 members');
    await Promise.all([first.join(['contested']), second]);
  });

  test('a quota leads to why throttled', async () => {
    await odradek('topic create metered');
    await odradek('group reset held --to 0 -t metered --execute');
    await join('held', 'metered');
    await odradek(`quota set producer_byte_rate=10000 --client ${CLIENT_ID}`);
    await odradek(`produce metered ${'x'.repeat(102_000)}`);
    await odradek(`quota unset producer_byte_rate --client ${CLIENT_ID}`);
    expect(await follow((await why('lag held --watch 0.1')).advice[0])).toContain('may use 10000');
  });
});

test('why throttled: finds a client by its id, and the quota is raised for it', async () => {
  await odradek('topic create limited');
  await odradek('quota set producer_byte_rate=10000 --other-users --client eager');
  const brokers = cluster.bootstrapServers.split(',');
  const producer = new Kafka({ clientId: 'eager', brokers, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: 'limited', messages: [{ value: 'x'.repeat(110_000) }] });
  await producer.disconnect();
  const { answers, advice } = await why('throttled eager');
  expect(answers[0]).toMatch(/client eager used \d+ of producer_byte_rate/);
  await follow(advice[0]);
  expect(JSON.parse((await odradek('quota list --json')).stdout)).toContainEqual({
    user: 'ANONYMOUS',
    clientId: 'eager',
    quotas: { producer_byte_rate: 20_000 },
  });
});

describe('why group', () => {
  test('a longer session keeps a consumer that pauses', async () => {
    await odradek('topic create paused');
    await join('pausing', 'paused', { sessionTimeoutMs: 300 });
    await expect
      .poll(async () => (await why('group pausing')).advice[0])
      .toContain('raise session.timeout.ms');
    await join('pausing', 'paused');
    await client.pause(600);
    expect((await why('group pausing')).answers[0]).toContain('stable and has 1 member');
  });

  test('so does a longer session of the group, with the consumer protocol', async () => {
    await odradek('topic create napping');
    await odradek('config set group naps consumer.heartbeat.interval.ms=50 consumer.session.timeout.ms=300');
    await joinSilently('naps', 'first', 'napping', 600_000);
    await expect
      .poll(async () => (await why('group naps')).advice[0])
      .toContain('consumer.session.timeout.ms');
    await odradek('config set group naps consumer.session.timeout.ms=60000');
    await joinSilently('naps', 'second', 'napping', 600_000);
    await client.pause(600);
    expect((await why('group naps')).answers[0]).toContain('has 1 member');
  });

  test('a longer max.poll.interval.ms keeps a consumer that gives its partitions up late', async () => {
    await odradek('topic create chewed -p 2');
    const beAskedToGiveUp = async (groupId: string, pollIntervalMs: number): Promise<void> => {
      await odradek(`config set group ${groupId} consumer.assignment.interval.ms=0`);
      const { memberEpoch, assignment } = await joinSilently(groupId, 'slow', 'chewed', pollIntervalMs);
      await joinSilently(groupId, 'other', 'chewed', 600_000);
      await heartbeat({
        groupId,
        memberId: 'slow',
        memberEpoch,
        topicPartitions: assignment!.topicPartitions,
      });
    };
    await beAskedToGiveUp('hasty', 200);
    await expect
      .poll(async () => (await why('group hasty')).advice[0])
      .toContain('raise max.poll.interval.ms');
    await beAskedToGiveUp('patient', 600_000);
    await client.pause(600);
    expect(await why('group patient')).toMatchObject({
      answers: [expect.stringContaining('has 2 members')],
      advice: [],
    });
  });

  test('a static member restarts without a rebalance', async () => {
    await odradek('topic create restarted');
    for (let count = 0; count < 6; count++) await (await join('restless', 'restarted')).leave();
    expect((await why('group restless')).advice[0]).toContain('group.instance.id');
    const before = await join('restless', 'restarted', { instanceId: 'a' });
    const after = await join('restless', 'restarted', { instanceId: 'a' });
    expect(after.identity.generation).toBe(before.identity.generation);
  });
});

test('why topic: the setting ends the creation on demand', async () => {
  await odradek('produce surprise a');
  await expect.poll(async () => (await why('topic surprise')).advice).toHaveLength(1);
  const [, key, value] = /^(\S+)=(\S+)/.exec((await why('topic surprise')).advice[0]!)!;
  const strict = await ownCluster({ properties: { [key!]: value! } });
  const asking = new ClusterClient(client.runtime, silentLogger, strict.brokers);
  onTestFinished(() => asking.close());
  const body = { topics: [{ name: 'surprise' }], allowAutoTopicCreation: true };
  await asking.ask('ask', METADATA, body, topLevel);
  await odradek('topic create afterwards', strict);
  expect((await odradek('topic list', strict)).stdout).not.toContain('surprise');
});

test('why config: a value that is set for one broker is unset', async () => {
  await odradek('config set broker 2 log.retention.bytes=5000000000');
  await follow((await why('config log.retention.bytes')).advice[0]);
  expect((await why('config log.retention.bytes')).advice).toEqual([]);
});

test('why isr: a broker is started, or decommissioned where its replicas have a place', async () => {
  const topics = { two: { partitions: 3, replicationFactor: 2 }, three: { replicationFactor: 3 } };
  const own = await ownCluster({ brokers: 3, controllers: 1, topics });
  const away = own.brokers[2]!;
  const adviceOn = async (topic: string): Promise<string[]> => (await why(`isr ${topic}`, own)).advice;
  await away.stop();
  await expect.poll(() => adviceOn('three')).toEqual([`Start broker ${away.id}.`]);
  await away.restart();
  await expect.poll(() => adviceOn('three')).toEqual([]);

  await odradek('topic delete three', own);
  await own.inSync();
  await away.stop();
  await expect.poll(() => adviceOn('two')).toHaveLength(2);
  const words = await wordsOfAdvice((await adviceOn('two'))[1]!);
  expect(words).toContain(own.bootstrapServers);
  const quiet = { environment: {}, terminal: false, print() {}, complain() {} };
  const context = { ...quiet, runtime: client.runtime, workingDirectory: '/', hostName: 'localhost' };
  await runOdradek(words, '', context, () => {});
  await expect.poll(() => adviceOn('two')).toEqual([]);
});
