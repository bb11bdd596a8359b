import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tlsListener } from '../../support/security/tls-listener.ts';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { untilPublishedAt } from './published.ts';
import { MAIN_CLASSES } from './tool-classes.ts';

/*
 * The tools that write and read records, beside those of Apache Kafka 4.4. The broker is Apache Kafka's here, behind TLS
 * and a login, and both sides get the same `--command-config`. `NAME` in a line stands for a name of each side's own.
 */

const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required';

const folder = temporaryFolder('load-tools');
let target: StartedTarget;
let connection: string[];

beforeAll(async () => {
  const { access, options } = await tlsListener(folder.path);
  const properties = {
    ...options.properties,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'listener.name.ssl.scram-sha-256.sasl.jaas.config': `${SCRAM};`,
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    // Both sides must find the same records in that topic.
    'share.coordinator.state.topic.prune.interval.ms': '3600000',
    'group.share.min.heartbeat.interval.ms': '500',
    'group.share.heartbeat.interval.ms': '500',
  };
  const formatArguments = ['--add-scram', 'SCRAM-SHA-256=[name=alice,password=secret]'];
  target = await startTarget('load-tools', { ...options, properties, formatArguments }, 'apache-kafka-4.4.0');
  const file = join(folder.path, 'client.properties');
  const lines = [
    'security.protocol=SASL_SSL',
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${access.authorityFile}`,
    'sasl.mechanism=SCRAM-SHA-256',
    `sasl.jaas.config=${SCRAM} \\`,
    '  username="alice" password="secret";',
  ];
  writeFileSync(file, lines.join('\r\n'));
  connection = ['--bootstrap-server', `127.0.0.1:${access.port}`, '--command-config', file];
  for (const side of ['ours', 'theirs']) {
    for (const topic of ['numbers', 'load', 'latency', 'committed', 'jobs'])
      await odradek(`topic create ${side}-${topic} -p 1`);
    await odradek(`config set group ${side}-share share.auto.offset.reset=earliest`);
  }
  await odradek('topic create words -p 1');
  await untilPublishedAt(target.broker.port);
  await odradek('produce words one two three -k key');
});

afterAll(async () => {
  await target?.dispose();
  folder.remove();
});

async function odradek(line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool([...line.split(' '), ...connection]);
  expect(exitCode, `${line}: ${stderr}`).toBe(0);
  return stdout;
}

/** Holds the outputs of both tools against each other, as `view` shows them. Returns ours as it is. */
async function same(tool: string, line: string, view = (text: string): unknown => text) {
  const ours = await odradek(`${tool} ${line.replaceAll('NAME', 'ours')}`);
  const args = [...line.replaceAll('NAME', 'theirs').split(' '), ...connection];
  const { stdout } = await runKafkaTool(MAIN_CLASSES[tool]!, args);
  expect.soft(view(ours), line).toEqual(view(stdout.replaceAll('theirs', 'ours')));
  return ours;
}

/** What was measured differs; the number of its decimals may not. */
const layout = (text: string): string =>
  text.replace(/\d+(\.\d+)?/g, (_, decimals = '') => `N${decimals.replace(/\d/g, 'd')}`);

const events = (text: string): unknown[] =>
  text
    .trim()
    .split('\n')
    .map(line =>
      JSON.parse(line, (key, value) => (/^(timestamp|avg_throughput)$/.test(key) ? typeof value : value)),
    );

test('kafka-verifiable-producer and kafka-verifiable-consumer', async () => {
  const write = '--topic NAME-numbers --max-messages 3 --value-prefix 7 --repeating-keys 2';
  expect(await same('kafka-verifiable-producer', write, events)).toContain('"value":"7.2"');
  const read = '--topic words --group-id NAME --max-messages 3 --verbose';
  expect(await same('kafka-verifiable-consumer', read, events)).toContain('"value":"three"');
});

test('kafka-producer-perf-test and kafka-consumer-perf-test', async () => {
  const load = '--topic NAME-load --num-records 1000 --reporting-interval 600000';
  const written = await same('kafka-producer-perf-test', `${load} --record-size 100 --throughput -1`, layout);
  expect(written).toMatch(/^1000 records sent/);
  const read = await same('kafka-consumer-perf-test', `${load} --timeout 120000`, layout);
  expect(read).toMatch(/, 0\.0954, [\d.]+, 1000, /);
});

test('kafka-producer-perf-test in transactions', async () => {
  const load = '--topic NAME-committed --num-records 20 --payload-monotonic --throughput 50';
  const transactions = '--transactional-id NAME --transaction-duration-ms 50 --reporting-interval 600000';
  await same('kafka-producer-perf-test', `${load} ${transactions}`, layout);
  const values = Array.from({ length: 20 }, (_, index) => `${index}\n`).join('');
  expect(await odradek('consume ours-committed --committed -n 20')).toBe(values);
  // Markers take offsets too.
  const offsets = (await odradek('consume ours-committed --exit --format %o,')).split(',');
  expect(Number(offsets[19])).toBeGreaterThan(19);
});

test('kafka-e2e-latency', async () => {
  const line = '--topic NAME-latency --num-records 5 --producer-acks all --record-size 10';
  // Progress is printed with as many decimals as it happens to have.
  const view = (text: string) => layout(text.replace(/\t[\d.]+/g, '\t0'));
  expect(await same('kafka-e2e-latency', line, view)).toContain('Percentiles');
});

test('kafka-console-share-consumer', async () => {
  const printed = ['key', 'offset', 'partition', 'delivery'].map(
    name => `--formatter-property print.${name}=true`,
  );
  const line = `--topic words --group NAME-share --max-messages 3 ${printed.join(' ')}`;
  expect(await same('kafka-console-share-consumer', line)).toContain('Delivery:1\tkey\tthree\n');
});

test('kafka-share-consumer-perf-test', async () => {
  for (const side of ['ours', 'theirs']) {
    await odradek(`produce ${side}-jobs one two three -k key`);
    await odradek(`config set group ${side}-perf share.auto.offset.reset=earliest`);
  }
  await untilPublishedAt(target.broker.port);
  const tool = 'kafka-share-consumer-perf-test';
  const line = '--topic NAME-jobs --group NAME-perf --num-records 3 --show-consumer-stats';
  // Apache Kafka's tool may print a line of progress for each record.
  const view = (text: string) => [...new Set(layout(text).split('\n'))];
  const detailed = '--threads 2 --timeout 120000 --show-detailed-stats --reporting-interval 1';
  expect(await same(tool, `${line} ${detailed}`, view)).toMatch(/, 3, \d+\n$/);
  // The records were accepted, so a second run gets none. Apache Kafka's tool fails if its timeout passes on a busy machine.
  const again = await odradek(`${tool} ${line.replaceAll('NAME', 'ours')} --timeout 1000`);
  expect(again).toMatch(/^WARNING: .*\n.*, 0, \d+\n$/m);
  for (const side of ['ours', 'theirs']) await odradek(`produce ${side}-jobs four five six -k key`);
  const bare = await same(tool, `${line} --timeout 120000 --hide-header --date-format HH:mm`, layout);
  expect(bare).toMatch(/, 3, \d+\n$/);
});

test("Apache Kafka's controller refuses the keys of a back-off", async () => {
  const words = 'config set group ours-share share.release.backoff.mode=fixed'.split(' ');
  const { exitCode, stderr } = await runTool([...words, ...connection]);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('share.release.backoff.mode')]);
});

test.each([
  ['OffsetsMessageFormatter', '__consumer_offsets', '"group":"ours","topic":"words"'],
  ['GroupMetadataMessageFormatter', '__consumer_offsets', '"protocolType":"consumer"'],
  ['ShareGroupMessageFormatter', '__consumer_offsets', '"groupId":"ours-share"'],
  ['TransactionLogMessageFormatter', '__transaction_state', '"transactionStatus":"CompleteCommit"'],
  ['group.share.ShareGroupStateMessageFormatter', '__share_group_state', '"groupId":"ours-share"'],
])('kafka-console-consumer --formatter %s', async (formatter, topic, part) => {
  const count = (await odradek(`consume ${topic} --exit --format .`)).length;
  const records = `--topic ${topic} --partition 0 --offset earliest --max-messages ${count}`;
  const line = `${records} --formatter org.apache.kafka.tools.consumer.${formatter}`;
  // The records of both sides are in these topics.
  const view = (text: string) =>
    text.replaceAll('theirs', 'ours').replace(/^The consumer rebalance protocol.*\n/m, '');
  expect(await same('kafka-console-consumer', line, view)).toContain(part);
});

test.each([
  ['topic describe words', 'words'],
  ['consume words --exit', 'three'],
  ['config show group ours-share', 'earliest'],
  ['quorum describe', '1'],
  ['feature list', 'metadata.version'],
  ['log-dir replicas words', 'words'],
  ['why topic words', 'words'],
])('odradek %s works against Apache Kafka', async (line, word) => {
  expect(await odradek(line)).toContain(word);
});
