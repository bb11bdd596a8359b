import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { JOIN_GROUP } from '../../../src/common/protocol/messages/11-join-group.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { subscriptionTo } from '../../support/groups/consumer-subscription.ts';
import type { CommandResult } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { subtopology } from '../../support/groups/subtopology.ts';
import { StreamsBeats } from '../../support/groups/streams-beats.ts';
import { MAIN_CLASSES } from './tool-classes.ts';

/*
 * Our command-line tools beside those of Apache Kafka 4.4, on one broker: the same arguments must give the same exit code
 * and the same standard output, and of wrong arguments the same message. `NAME` in an argument stands for a name of each
 * side's own, so that both can create and delete.
 */

let target: StartedTarget;
let tools: KafkaToolDriver;
const files = temporaryFolder('command-line');
let fileCount = 0;

beforeAll(async () => {
  target = await startTarget('command-line', {
    properties: {
      'num.partitions': '2',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      // Nobody beats for the members of streams and consumer groups while the tools run.
      'group.streams.session.timeout.ms': '600000',
      'group.streams.max.session.timeout.ms': '600000',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.consumer.session.timeout.ms': '600000',
      'group.consumer.max.session.timeout.ms': '600000',
      'group.consumer.assignment.interval.ms': '0',
    },
  });
  tools = await KafkaToolDriver.start();
});

afterAll(async () => {
  await tools?.close();
  await target?.dispose();
  files.remove();
});

const SIDES = ['side-a', 'side-b'];

/** A file for each side, in which NAME stands for its names; the path has NAME in it too. */
function sideFiles(content: object | string): string {
  const name = `NAME-${fileCount++}`;
  for (const side of SIDES) {
    const text = (typeof content === 'string' ? content : JSON.stringify(content)).replaceAll('NAME', side);
    writeFileSync(join(files.path, name.replace('NAME', side)), text);
  }
  return join(files.path, name);
}

/** Lines of the standard error output that say nothing of what was wrong with the arguments. */
const NOT_FOR_USERS =
  /^$|^\[|^(ERROR|WARN|Warning|Error while executing|Caused|The consumer rebalance protocol)|^(\t|java\.|org\.)/;

/** Lists of a JSON document in an order of their own. */
function inOrder(_key: string, value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  return value
    .map(item => JSON.stringify(item))
    .sort()
    .map(item => JSON.parse(item) as unknown);
}

/** Without what differs by time, by chance, or because it is a sentence that only people read. */
function normalised({ exitCode, stdout, stderr }: CommandResult, name: string): string {
  const other = SIDES.find(side => side !== name)!;
  const lines = stdout
    .replaceAll(name, 'NAME')
    .replace(/\nWarn: .*\n/g, '')
    .replace(/(errors\.\w+Exception: ).*/g, '$1')
    // Traces of stacks, and an end of a line that Apache Kafka's tool forgets.
    .replace(/^(\tat |java\.|org\.apache\.|Caused by).*\n/gm, '')
    .replace('moves are active.Clearing', 'moves are active.\nClearing')
    .replace(/\d+( +\t0 .*\t)\d{13}(?=\t)/g, 'PRODUCER$1TIME')
    // The metadata log grows while nothing happens.
    .replace(/(?<=^HighWatermark: +)\d+/m, 'OFFSET')
    .replace(/(?<=^\d+ *\t[\w-]{22}\t)\d+ *(?=\t.*\tLeader\t$)/m, column => 'OFFSET'.padEnd(column.length))
    .replace(/(\d{13}|\d+ ms ago) *(?=\t.*Leader\t$)/gm, column => 'TIME'.padEnd(column.length))
    .replace(/([\w-]+-)?[0-9a-f]{8}-[0-9a-f-]{27}/g, 'MEMBER')
    .split('\n')
    .filter(line => !/^WARNING|^(Option|Warning:) --\S+ is deprecated/.test(line) && !line.includes(other))
    .map(line =>
      line
        .replace(/(TopicId: )[\w-]{22}/, '$1ID')
        .replace(/(Configs: )(.*)$/, (_, key, values) => key + values.split(',').sort().join(','))
        .replace(
          /^(Quota configs .* are )(.*)$/,
          (_, start, values) => start + values.split(', ').sort().join(', '),
        )
        .replace(/^\{"brokers".*$/, text => JSON.stringify(JSON.parse(text, inOrder))),
    );
  while (lines.at(-1) === '') lines.pop();
  // The entries of ACLs come from a hash table.
  if (/^(Acl|Adding ACLs|Current ACLs|ACLs for)/.test(lines[0] ?? '')) {
    lines.splice(0, lines.length, ...lines.map(line => line.trimStart()).sort());
  }
  // Apache Kafka's tools describe topics, and partitions of groups, in the order of a hash table.
  if (/^NAME-(group|busy|read|mixed)/m.test(lines.join('\n'))) lines.sort();
  const topicOf = (line: string): string => /^\t?Topic: (\S+)/.exec(line)?.[1] ?? '';
  if (topicOf(lines[0]!) !== '') lines.sort((a, b) => topicOf(a).localeCompare(topicOf(b)));
  // The message of wrong arguments is the first line that is neither logged nor a hint.
  const message = stderr
    .replaceAll(name, 'NAME')
    // Some of them justify what they say of arguments, in lines of the width of the terminal.
    .replace(/^usage: [\s\S]*^\S+:\s+error:\s+([\s\S]*)/m, (_, text) => text.replaceAll(/\s+/g, ' '))
    .split('\n')
    .find(line => !NOT_FOR_USERS.test(line));
  const wording = (message ?? '')
    .replace(/(?<=only supports operations \[).*(?=\])/, names => names.split(', ').sort().join(', '))
    .replace(/(?<=parse --controller-directory-id: |transactional-id `nothing`: ).*/, '')
    .replace(/(?<=^Invalid state list 'nonsense'. Valid states are: ).*/, states =>
      states.split(', ').sort().join(', '),
    )
    // A level that is not released yet.
    .replace(', 4.5-IV0', '')
    .replaceAll(/-- (?=bootstrap)| $/g, text => text.trim())
    .replace(/^joptsimple\.\w+: /, '')
    .replace(/(?<=these options: ).*/, options => options.split(', ').sort().join(', '));
  return [`exit code ${exitCode}`, ...lines, wording].join('\n');
}

/** Runs both tools, and returns our standard output. */
function same(tool: string, ...words: string[]): Promise<string> {
  return sameWithInput('', tool, ...words);
}

async function sameWithInput(input: string, tool: string, ...words: string[]): Promise<string> {
  const run = (side: string): string[] => words.map(word => word.replaceAll('NAME', side));
  const ours = await runTool([tool, ...run('side-a')], { input });
  const theirs = await tools.run(MAIN_CLASSES[tool]!, run('side-b'), input);
  expect.soft(normalised(ours, 'side-a'), words.join(' ')).toBe(normalised(theirs, 'side-b'));
  // Kafka's tools print some of their warnings to the standard output.
  if (ours.exitCode === 0 && theirs.stderr === '' && !/deprecated|^WARN/m.test(theirs.stdout))
    expect.soft(ours.stderr, `warnings of ${tool} ${words.join(' ')}`).toBe('');
  return ours.stdout;
}

test('kafka-topics', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const topics = (...words: string[]) => same('kafka-topics', ...at, ...words);
  await topics('--list');
  const create = ['--create', '--topic'];
  expect(await topics(...create, 'NAME')).toBe('Created topic side-a.\n');
  await topics(...create, 'NAME');
  await topics(...create, 'NAME', '--if-not-exists');
  await topics(
    ...create,
    'NAME.x',
    '--partitions=3',
    '--replication-factor',
    '1',
    '--config',
    'retention.ms=9',
  );
  await topics(...create, 'NAME-placed', '--replica-assignment', '1,1,1');
  await topics('--list', '--topic', 'NAME.*');
  await topics('--list', '--topic', 'NAME-placed,nothing', '--exclude-internal');
  expect(await topics('--describe', '--topic', 'NAME.*')).toContain('PartitionCount: 3');
  await topics('--describe', '--topic', 'NAME', '--partition-size-limit-per-response', '1');
  await topics('--describe', '--topic', 'NAME.x', '--topics-with-overrides');
  await topics('--describe', '--topic', 'NAME', '--at-min-isr-partitions');
  await topics('--describe', '--under-replicated-partitions');
  await topics('--describe', '--unavailable-partitions', '--under-min-isr-partitions');
  await topics('--alter', '--topic', 'NAME', '--partitions', '4');
  await topics('--alter', '--topic', 'NAME-placed', '--partitions', '4', '--replica-assignment', '1,1,1,1');
  await topics('--describe', '--topic', 'NAME(-placed)?');
  await topics('--alter', '--topic', 'NAME', '--partitions', '4');
  await topics('--delete', '--topic', 'NAME.x');
  await topics('--delete', '--topic', 'NAME.x');
  await topics('--delete', '--topic', 'NAME.x', '--if-exists');
  await topics('--list', '--topic', 'NAME.*');
  // Wrong ones.
  await topics('--describe', '--topic', 'nothing');
  await topics('--describe', '--topic-id', 'AAAAAAAAAAAAAAAAAAAAAg');
  await topics(...create, 'NAME-2', '--replication-factor', '0');
  await topics(...create, 'NAME-2', '--partitions', '0');
  await topics(...create, 'NAME-2', '--partitions', 'many');
  await topics(...create, 'NAME-2', '--config', 'no.such.key=1');
  await topics(...create, 'NAME-2', '--config', 'retention.ms');
  await topics(...create, 'NAME-2', '--replica-assignment', '1:1');
  await topics(...create, 'NAME-2', '--replica-assignment', '1:2,1');
  await topics(...create, 'NAME-2', '--replica-assignment', '1', '--partitions', '1');
  await topics('--create');
  await topics('--create', '--topic');
  await topics('--create', '--list');
  await topics('--list', '--partitions', '3');
  await topics('--alter', '--topic', 'NAME');
  await topics('--delete', '--topic', 'NAME', '--exclude-internal');
  await topics('--describe', '--if-exists');
  await topics('--list', '--nonsense');
  await topics('-list', '--topic', 'a', '--topic', 'b');
  await same('kafka-topics', '--list');
  await same('kafka-topics', '--version');
});

test('kafka-console-producer and kafka-console-consumer', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const produce = (input: string, ...words: string[]) =>
    sameWithInput(input, 'kafka-console-producer', ...at, ...words);
  const consume = (...words: string[]) => same('kafka-console-consumer', ...at, ...words);
  for (const side of ['side-a', 'side-b']) {
    const create = ['--create', '--topic', `${side}-lines`, '--partitions', '1'];
    await runTool(['kafka-topics', ...at, ...create]);
  }
  const topic = ['--topic', 'NAME-lines'];
  await produce('one\ntwo\r\n\nthree ü', ...topic);
  const parse = ['--reader-property', 'parse.key=true', '--reader-property', 'parse.headers=true'];
  await produce(
    'h:1,i:\tk\tv\nnone\tk2\tnone\n',
    ...topic,
    ...parse,
    '--reader-property',
    'null.marker=none',
  );
  await produce('k=v\nwrong\n', ...topic, '--property', 'parse.key=true', '--property', 'key.separator==');
  await produce('packed\n', ...topic, '--compression-codec', '--sync');
  const all = [...topic, '--from-beginning', '--max-messages', '8'];
  expect(await consume(...all)).toBe('one\ntwo\n\nthree ü\nv\nnull\nv\npacked\n');
  const print = ['partition', 'offset', 'headers', 'key', 'epoch', 'delivery'].flatMap(name => [
    '--formatter-property',
    `print.${name}=true`,
  ]);
  const nulls = ['--formatter-property', 'null.literal=NIL', '--formatter-property', 'key.separator=|'];
  expect(await consume(...all, ...print, ...nulls)).toContain('Partition:0|Offset:4|');
  await consume(
    ...topic,
    '--partition',
    '0',
    '--offset',
    '2',
    '--max-messages',
    '2',
    '--property',
    'print.key=true',
  );
  await consume(...all, '--formatter-property', 'print.value=false', '--isolation-level', 'read_committed');
  const group = [...topic, '--group', 'NAME', '--from-beginning', '--max-messages'];
  expect(await consume(...group, '3')).toBe('one\ntwo\n\n');
  expect(await consume(...group, '2')).toBe('three ü\nv\n');
  await consume(...topic, '--partition', '0', '--offset', '8', '--timeout-ms', '300');
  await produce('by name\n', ...topic, '--line-reader', 'org.apache.kafka.tools.LineMessageReader');
  for (const name of ['Default', 'Logging', 'NoOp']) {
    await consume(...all, '--formatter', `org.apache.kafka.tools.consumer.${name}MessageFormatter`);
  }
  // Wrong ones.
  await produce('x\n', '--topic', 'a', '--nonsense');
  await produce('x\n');
  await sameWithInput('x\n', 'kafka-console-producer', '--topic', 'a');
  await sameWithInput('x\n', 'kafka-console-producer', '--topic', 'a', '--bootstrap-server', 'localhost');
  await produce('x\n', ...topic, '--property', 'a=b', '--reader-property', 'a=b');
  await consume();
  await consume(...topic, '--include', 'a');
  await consume(...topic, '--offset', '3');
  await consume(...topic, '--partition', '0', '--offset', '-3');
  await consume('--include', 'a', '--partition', '0');
  await consume(...topic, '--partition', '0', '--offset', '3', '--from-beginning');
  await consume(...topic, '--partition', '0', '--group', 'g');
  await consume(...topic, '--group', 'g', '--consumer-property', 'group.id=h');
  await consume(...topic, '--from-beginning', '--command-property', 'auto.offset.reset=latest');
  await consume(...topic, '--consumer-property', 'a=b', '--command-property', 'a=b');
  await same('kafka-console-consumer', ...topic);
});

test('kafka-consumer-groups', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const groups = (...words: string[]) => same('kafka-consumer-groups', ...at, ...words);
  for (const side of ['side-a', 'side-b']) {
    const topic = `${side}-read`;
    await runTool(['topic', 'create', topic, '-p', '2', '-b', target.broker.bootstrap]);
    for (const partition of ['0', '1']) {
      const words = ['produce', topic, 'a', 'b', 'c', '-p', partition, '-b', target.broker.bootstrap];
      await runTool(words);
    }
    await runTool(['consume', topic, '-g', `${side}-group`, '-n', '4', '-b', target.broker.bootstrap]);
  }
  const group = ['--group', 'NAME-group'];
  expect(await groups('--describe', ...group)).toMatch(/side-a-group +side-a-read +1 +1 +3 +2 +- +- +-\n/);
  await groups('--describe', ...group, '--state');
  await groups('--describe', ...group, '--members');
  for (const shown of ['--offsets', '--members', '--state'])
    await groups('--describe', ...group, shown, '--verbose');
  await groups('--list', '--state', 'stable');
  await groups('--list', '--type', 'share');
  const reset = ['--reset-offsets', ...group];
  await groups(...reset, '--all-topics', '--to-earliest', '--dry-run');
  await groups(...reset, '--topic', 'NAME-read:1', '--to-offset', '9', '--execute');
  await groups(...reset, '--topic', 'NAME-read', '--shift-by', '-2', '--execute');
  await groups(...reset, '--topic', 'NAME-read', '--to-current');
  await groups(...reset, '--topic', 'NAME-read', '--to-datetime', '2100-01-01T00:00:00.000');
  await groups(...reset, '--topic', 'NAME-read', '--by-duration', 'PT1H', '--export', '--dry-run');
  await groups('--describe', ...group, '--offsets');
  const fromFile = ['--group', 'NAME-group', '--from-file', sideFiles('NAME-read,1,1\n')];
  expect(await groups('--reset-offsets', ...fromFile, '--dry-run')).toMatch(/side-a-read +1 /);
  const reading = ['side-a', 'side-b'].map(side =>
    runTool([
      'consume',
      `${side}-read`,
      '-g',
      `${side}-busy`,
      '-n',
      '1',
      '-f',
      'end',
      '-b',
      target.broker.bootstrap,
    ]),
  );
  await expect
    .poll(
      async () => (await runTool(['kafka-consumer-groups', ...at, '--list', '--state', 'stable'])).stdout,
      {
        timeout: 120_000,
      },
    )
    .toMatch(/side-a-busy[\s\S]*side-b-busy/);
  const busy = ['--group', 'NAME-busy'];
  await groups('--describe', ...busy, '--state');
  await groups('--describe', ...busy, '--members');
  await groups('--describe', ...busy);
  expect(await groups('--describe', ...busy, '--members', '--verbose')).toContain('side-a-read:0,1 ');
  await groups('--reset-offsets', ...busy, '--all-topics', '--to-latest', '--execute');
  await groups('--delete', ...busy);
  for (const side of ['side-a', 'side-b']) {
    await runTool(['produce', `${side}-read`, 'last', '-p', '0', '-b', target.broker.bootstrap]);
  }
  await Promise.all(reading);
  await groups('--delete-offsets', ...group, '--topic', 'NAME-read:0');
  await groups('--describe', ...group);
  await groups('--delete', ...group);
  await groups('--delete', ...group);
  await groups('--describe', ...group);
  // Wrong ones.
  await groups();
  await groups('--list', '--describe', ...group);
  await groups('--describe');
  await groups('--describe', ...group, '--members', '--state');
  await groups('--describe', ...group, '--state', 'stable');
  await groups('--delete');
  await groups('--delete', ...group, '--topic', 'a');
  await groups('--list', ...group);
  await groups('--reset-offsets', '--to-latest', '--all-topics');
  await groups(...reset, '--execute', '--dry-run');
  await groups(...reset, '--all-topics', '--to-latest', '--to-earliest');
  await groups(...reset, '--to-latest');
  await groups('--nonsense');
  await same('kafka-consumer-groups', '--validate-regex', 'a.*');
  await same('kafka-consumer-groups', '--validate-regex', 'a(*');
  await same('kafka-consumer-groups', '--list');
});

test('kafka-consumer-groups --verbose for a group in which both protocols are spoken', async () => {
  const { bootstrap, port } = target.broker;
  const client = await WireClient.open(port, { patienceMs: 20_000 });
  for (const side of SIDES) {
    const groupId = `${side}-mixed`;
    await runTool(['topic', 'create', groupId, '-p', '12', '-b', bootstrap]);
    const times = { rebalanceTimeoutMs: 600_000 };
    const joined = await client.send(CONSUMER_GROUP_HEARTBEAT, 1, {
      ...{ groupId, memberId: 'new', memberEpoch: 0, instanceId: 'a', ...times },
      ...{ subscribedTopicNames: [groupId], topicPartitions: [] },
    });
    const old = await client.send(JOIN_GROUP, 3, {
      ...{ groupId, memberId: '', sessionTimeoutMs: 600_000, ...times, protocolType: 'consumer' },
      protocols: [{ name: 'range', metadata: subscriptionTo(groupId) }],
    });
    expect([joined.errorCode, old.errorCode]).toEqual([0, 0]);
  }
  client.close();
  const describe = (shown: string) =>
    same(
      'kafka-consumer-groups',
      '--bootstrap-server',
      bootstrap,
      '--describe',
      '--group',
      'NAME-mixed',
      shown,
      '--verbose',
    );
  expect(await describe('--members')).toMatch(/UPGRADED\n[\s\S]*side-a-mixed:0,1,2,3,4,5,6,7,8,9,10,11 /);
  await describe('--state');
});

test('kafka-configs', async () => {
  const configs = (...words: string[]) =>
    same('kafka-configs', '--bootstrap-server', target.broker.bootstrap, ...words);
  for (const side of SIDES) {
    await runTool(['topic', 'create', `${side}-set`, '-p', '1', '-b', target.broker.bootstrap]);
  }
  const topic = ['--entity-type', 'topics', '--entity-name', 'NAME-set'];
  await configs('--alter', ...topic, '--add-config', 'retention.ms=5000,cleanup.policy=[compact,delete]');
  expect(await configs('--describe', ...topic)).toContain('  retention.ms=5000 sensitive=false synonyms={');
  await configs('--describe', '--topic', 'NAME-set', '--all');
  await configs('--alter', '--topic', 'NAME-set', '--delete-config', 'retention.ms');
  await configs('--alter', '--topic', 'NAME-set', '--delete-config', 'segment.ms');
  await configs('--describe', '--topic', 'nothing');
  await configs('--alter', '--broker', '1', '--add-config', 'log.retention.ms=7000');
  await configs('--describe', '--broker', '1');
  await configs('--describe', '--broker-defaults');
  await configs('--describe', '--entity-type', 'brokers');
  await configs('--describe', '--broker', '1', '--all');
  await configs('--describe', '--broker', '77');
  const user = ['--entity-type', 'users', '--entity-name', 'NAME'];
  await configs('--alter', ...user, '--add-config', 'producer_byte_rate=20971520,request_percentage=50');
  await configs('--describe', ...user);
  await configs(
    '--alter',
    ...user,
    '--entity-type',
    'clients',
    '--entity-default',
    '--add-config',
    'consumer_byte_rate=1',
  );
  await configs('--describe', ...user, '--entity-type', 'clients', '--entity-default');
  await configs('--alter', ...user, '--add-config', 'SCRAM-SHA-256=[iterations=4096,password=a]');
  await configs('--describe', ...user);
  await configs('--alter', ...user, '--delete-config', 'SCRAM-SHA-256');
  await configs('--alter', ...user, '--delete-config', 'producer_byte_rate,request_percentage');
  await configs('--alter', '--ip', '10.0.0.1', '--add-config', 'connection_creation_rate=5');
  await configs('--describe', '--entity-type', 'ips');
  await configs('--alter', '--client-metrics', 'NAME', '--add-config', 'interval.ms=60000');
  await configs('--describe', '--client-metrics', 'NAME');
  await configs('--alter', '--group', 'NAME-configured', '--add-config', 'consumer.session.timeout.ms=50000');
  await configs('--describe', '--group', 'NAME-configured');
  // Wrong ones.
  await configs('--describe', '--alter', ...topic);
  await configs('--describe');
  await configs('--alter', ...topic);
  await configs('--alter', ...topic, '--add-config', 'a');
  await configs('--alter', ...topic, '--add-config', 'a=b', '--add-config-file', 'c');
  await configs('--alter', ...topic, '--add-config', 'a b=c');
  await configs('--alter', '--entity-type', 'topics', '--add-config', 'a=b');
  await configs('--describe', '--entity-type', 'nothing');
  await configs('--describe', '--entity-type', 'topics', '--entity-type', 'users');
  await configs('--describe', '--topic', 'a', '--entity-type', 'topics');
  await configs('--describe', '--broker', 'one');
  await configs('--alter', ...user, '--add-config', 'retention.ms=1');
  await configs('--alter', ...user, '--add-config', 'producer_byte_rate=many');
  await configs('--alter', ...user, '--add-config', 'SCRAM-SHA-256=[iterations=1,password=a]');
  await same('kafka-configs', '--describe', ...topic);
});

test('kafka-acls', async () => {
  const acls = (...words: string[]) =>
    same('kafka-acls', '--bootstrap-server', target.broker.bootstrap, ...words);
  const topic = ['--topic', 'NAME-orders'];
  await acls(
    '--add',
    ...topic,
    '--allow-principal',
    'User:a',
    '--operation',
    'Read',
    '--operation',
    'Describe',
  );
  await acls('--add', ...topic, '--deny-principal', 'User:b', '--deny-host', '10.0.0.1');
  await acls('--add', ...topic, '--group', 'NAME', '--consumer', '--allow-principal', 'User:c');
  await acls('--add', ...topic, '--producer', '--idempotent', '--allow-principal', 'User:NAME');
  expect(await acls('--list', ...topic)).toContain(
    '(principal=User:b, host=10.0.0.1, operation=ALL, permissionType=DENY)',
  );
  await acls('--list', '--topic', 'NAME-orders', '--resource-pattern-type', 'match', '--principal', 'User:a');
  await acls('--list', '--cluster');
  await acls('--remove', ...topic, '--allow-principal', 'User:a', '--operation', 'Read', '--force');
  await acls('--remove', ...topic, '--force');
  await acls('--list', ...topic);
  // Wrong ones.
  await acls();
  await acls('--list', '--add');
  await acls('--add', ...topic);
  await acls('--add', '--allow-principal', 'User:a');
  await acls('--add', ...topic, '--allow-principal', 'User:a', '--operation', 'ClusterAction');
  await acls('--add', ...topic, '--allow-principal', 'User:a', '--resource-pattern-type', 'match');
  await acls('--add', ...topic, '--consumer', '--allow-principal', 'User:a');
  await acls('--add', '--group', 'g', '--producer', '--allow-principal', 'User:a');
  await acls('--list', '--producer');
  await acls('--add', ...topic, '--idempotent', '--allow-principal', 'User:a');
  await same('kafka-acls', '--list');
});

test('kafka-get-offsets and kafka-delete-records', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const offsets = (...words: string[]) => same('kafka-get-offsets', ...at, ...words);
  for (const side of SIDES) {
    await runTool(['topic', 'create', `${side}-log`, '-p', '11', '-b', target.broker.bootstrap]);
    await runTool(['produce', `${side}-log`, 'a', 'b', 'c', '-p', '0', '-b', target.broker.bootstrap]);
  }
  expect(await offsets('--topic', 'NAME-log')).toMatch(/^side-a-log:0:3\nside-a-log:1:0\nside-a-log:10:0\n/);
  await offsets('--topic', 'NAME-log', '--partitions', '0,1', '--time', 'earliest');
  await offsets('--topic-partitions', 'NAME-log:0,NAME-log:2-4,NAME-log:9-', '--time', '-1');
  await offsets('--topic-partitions', 'NAME-log:-2', '--time', '0');
  const before = (offset: number, partition = 0) =>
    sideFiles({ partitions: [{ topic: 'NAME-log', partition, offset }], version: 1 });
  const remove = (files: string) => same('kafka-delete-records', ...at, '--offset-json-file', files);
  expect(await remove(before(2))).toContain('partition: side-a-log-0\tlow_watermark: 2\n');
  await remove(before(99));
  await remove(before(-1));
  await offsets('--topic', 'NAME-log', '--partitions', '0', '--time', '-2');
  // Wrong ones.
  await offsets('--topic', 'nothing');
  await offsets('--topic', 'a', '--topic-partitions', 'b');
  await offsets('--topic', 'a', '--partitions', 'one');
  await offsets('--topic', 'a', '--time', 'yesterday');
  await offsets('--nonsense');
  await same('kafka-get-offsets', '--topic', 'a');
  await same('kafka-get-offsets', '--bootstrap-server', 'localhost');
  await remove(sideFiles({ version: 2 }));
  await remove(sideFiles({ version: 1 }));
  await same('kafka-delete-records', ...at);
});

test('kafka-leader-election, kafka-log-dirs and kafka-reassign-partitions', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  for (const side of SIDES) {
    await runTool(['topic', 'create', `${side}-moved`, '-p', '2', '-b', target.broker.bootstrap]);
  }
  const elect = (...words: string[]) => same('kafka-leader-election', ...at, ...words);
  const preferred = ['--election-type', 'preferred'];
  expect(await elect(...preferred, '--topic', 'NAME-moved', '--partition', '0')).toContain(
    'Valid replica already',
  );
  await elect('--election-type', 'UNCLEAN', '--topic', 'NAME-moved', '--partition', '1');
  await elect(
    ...preferred,
    '--path-to-json-file',
    sideFiles({ partitions: [{ topic: 'NAME-moved', partition: 1 }] }),
  );
  await elect(...preferred, '--all-topic-partitions');
  await elect(...preferred, '--topic', 'nothing', '--partition', '0');
  await elect(...preferred);
  await elect(...preferred, '--topic', 'a');
  await elect('--topic', 'a', '--partition', '0');
  await elect(...preferred, '--all-topic-partitions', '--partition', '0');

  const logDirs = (...words: string[]) => same('kafka-log-dirs', ...at, ...words);
  expect(await logDirs('--describe', '--topic-list', 'NAME-moved')).toContain('"partition":"side-a-moved-0"');
  await logDirs('--describe', '--broker-list', '1,7');
  await logDirs('--topic-list', 'a');

  const reassign = (...words: string[]) => same('kafka-reassign-partitions', ...at, ...words);
  const topics = sideFiles({ topics: [{ topic: 'NAME-moved' }], version: 1 });
  expect(await reassign('--generate', '--topics-to-move-json-file', topics, '--broker-list', '1')).toContain(
    '{"version":1,"partitions":[{"topic":"side-a-moved","partition":0,"replicas":[1],"log_dirs":["any"]}',
  );
  const planOf = (replicas: readonly number[], ...more: object[]) =>
    sideFiles({ version: 1, partitions: [{ topic: 'NAME-moved', partition: 0, replicas }, ...more] });
  const plan = ['--reassignment-json-file', planOf([1])];
  await reassign('--execute', ...plan);
  await reassign('--execute', ...plan, '--throttle', '1000000', '--additional');
  expect(await reassign('--verify', ...plan)).toContain(
    'Reassignment of partition side-a-moved-0 is completed.',
  );
  await reassign('--cancel', ...plan);
  await reassign('--cancel', ...plan, '--preserve-throttles');
  await reassign('--list');
  await reassign('--execute', '--reassignment-json-file', planOf([7]));
  await reassign('--execute', '--reassignment-json-file', planOf([]));
  await reassign('--execute', '--reassignment-json-file', planOf([1, 1]));
  await reassign(
    '--execute',
    '--reassignment-json-file',
    planOf([1], { topic: 'NAME-moved', partition: 0, replicas: [1] }),
  );
  await reassign(
    '--execute',
    '--reassignment-json-file',
    planOf([1], { topic: 'nothing', partition: 0, replicas: [1] }),
  );
  await reassign('--generate', '--topics-to-move-json-file', topics, '--broker-list', '1,1');
  await reassign('--list', '--execute');
  await reassign('--execute');
  await reassign('--list', ...plan);
  await same('kafka-reassign-partitions', '--list');
});

test('kafka-metadata-quorum, kafka-cluster, kafka-features and kafka-broker-api-versions', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const quorum = (...words: string[]) => same('kafka-metadata-quorum', ...at, ...words);
  expect(await quorum('describe', '--status')).toMatch(/^ClusterId: {14}\S+\nLeaderId: {15}1\n/);
  expect(await quorum('describe', '--replication')).toMatch(
    /^NodeId\tDirectoryId {11,}\tLogEndOffset\tLag\t/,
  );
  await quorum('describe', '--replication', '--human-readable');
  await quorum('describe', '--status', '--replication');
  await quorum('describe');
  await quorum('nothing');
  await quorum();
  await quorum('remove-controller', '--controller-id', '1');
  await quorum('remove-controller', '-i', '1', '-d', 'wrong');
  await same('kafka-metadata-quorum', 'describe', '--status');
  const cluster = (command: string, ...words: string[]) => same('kafka-cluster', command, ...at, ...words);
  await cluster('cluster-id');
  await cluster('list-endpoints');
  await cluster('list-endpoints', '--include-fenced-brokers');
  await cluster('unregister', '--id', '77');
  const features = (...words: string[]) => same('kafka-features', ...at, ...words);
  expect(await features('describe')).toMatch(/^Feature: eligible\.leader\.replicas\.version +SupportedMin/);
  await features('version-mapping');
  await features('version-mapping', '--release-version', '4.0-IV3');
  await features('version-mapping', '--release-version', '1.0');
  await features('feature-dependencies', '--feature', 'group.version=1', '--feature', 'metadata.version=20');
  await features('feature-dependencies', '--feature', 'eligible.leader.replicas.version=1');
  await features('feature-dependencies', '--feature', 'nothing=1');
  await features('upgrade', '--feature', 'nothing=1');
  await features('upgrade', '--feature', 'group.version');
  await features('upgrade');
  await features('downgrade', '--feature', 'group.version=0', '--dry-run');
  await features('disable', '--feature', 'share.version', '--dry-run');
  expect(await same('kafka-broker-api-versions', ...at)).toMatch(
    / \(id: 1 rack: null isFenced: false\) -> \(\n\tProduce\(0\): /,
  );
});

test('kafka-transactions, kafka-client-metrics, kafka-groups and kafka-delegation-tokens', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const transactions = (...words: string[]) => same('kafka-transactions', ...at, ...words);
  await transactions('list');
  await transactions('describe', '--transactional-id', 'nothing');
  for (const side of SIDES) {
    await runTool(['produce', `${side}-written`, 'a', '-p', '0', '-b', target.broker.bootstrap]);
  }
  expect(await transactions('describe-producers', '--topic', 'NAME-written', '--partition', '0')).toMatch(
    /^ProducerId\tProducerEpoch\tLatestCoordinatorEpoch\tLastSequence\t.*\n\d+ *\t0 /,
  );
  await transactions('find-hanging', '--topic', 'NAME-written');
  await transactions('find-hanging');
  await transactions('abort', '--topic', 'NAME-written', '--partition', '0', '--start-offset', '0');
  await transactions('abort', '--topic', 'NAME-written', '--partition', '0');
  await transactions('describe');
  await same('kafka-transactions', 'list');

  const metrics = (...words: string[]) => same('kafka-client-metrics', ...at, ...words);
  await metrics(
    '--alter',
    '--name',
    'NAME-sub',
    '--interval',
    '60000',
    '--metrics',
    'a.,b.',
    '--match',
    'client_id=c',
  );
  await metrics('--describe', '--name', 'NAME-sub');
  await metrics('--alter', '--name', 'NAME-sub', '--interval', '5');
  await metrics('--delete', '--name', 'NAME-sub');
  await metrics('--describe', '--name', 'NAME-sub');
  await metrics('--alter');
  await metrics('--delete');
  await metrics('--list', '--describe');

  const groups = (...words: string[]) => same('kafka-groups', ...at, ...words);
  for (const side of SIDES) {
    await runTool([
      'consume',
      `${side}-written`,
      '-g',
      `${side}-once`,
      '-n',
      '1',
      '-b',
      target.broker.bootstrap,
    ]);
  }
  expect(await groups('--list')).toMatch(/^GROUP +TYPE +PROTOCOL *\n[\s\S]*side-a-once +Classic +consumer/);
  await groups('--list', '--group-type', 'share');
  await groups('--list', '--share', '--consumer');
  await groups();
  await same('kafka-groups', '--list');
  await same('kafka-delegation-tokens', ...at, '--describe');
  await same('kafka-delegation-tokens', ...at);
});

test('kafka-streams-groups', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const groups = (...words: string[]) => same('kafka-streams-groups', ...at, ...words);
  const client = await WireClient.open(target.broker.port, { patienceMs: 20_000 });
  const applications: StreamsBeats[] = [];
  for (const side of ['side-a', 'side-b']) {
    const input = `${side}-in`;
    await runTool(['topic', 'create', input, '-p', '2', '-b', target.broker.bootstrap]);
    await runTool(['produce', input, 'a', 'b', 'c', '-p', '1', '-b', target.broker.bootstrap]);
    const topology = { epoch: 0, subtopologies: [subtopology('0', [input])] };
    const application = new StreamsBeats(client, `${side}-group`, topology);
    await application.ready();
    applications.push(application);
  }
  const group = ['--group', 'NAME-group'];
  expect(await groups('--describe', ...group)).toMatch(/side-a-group +side-a-in +1 +3\n/);
  await groups('--describe', ...group, '--verbose');
  for (const what of ['--members', '--state']) {
    await groups('--describe', ...group, what);
    await groups('--describe', ...group, what, '--verbose');
  }
  await groups('--describe', ...group, '--topology');
  await groups('--list', '--state', 'stable');
  await groups('--delete', ...group);
  const reset = ['--reset-offsets', ...group];
  await groups(...reset, '--input-topic', 'NAME-in', '--to-earliest', '--dry-run');
  for (const application of applications) await application.beat('r', -1);
  for (const side of ['side-a', 'side-b']) {
    await runTool([
      'group',
      'reset',
      `${side}-group`,
      '--to',
      'end',
      '-t',
      `${side}-in`,
      '--execute',
      ...['-b', target.broker.bootstrap],
    ]);
  }
  await groups('--describe', ...group);
  await groups(...reset, '--all-input-topics', '--to-earliest', '--dry-run');
  await groups(...reset, '--input-topic', 'NAME-in:1', '--shift-by', '-1', '--execute');
  await groups(...reset, '--all-input-topics', '--to-current', '--export', '--dry-run');
  await groups('--delete-offsets', ...group, '--input-topic', 'NAME-in:0');
  await groups('--delete', ...group, '--delete-all-internal-topics');
  await groups('--delete', ...group);
  // Wrong ones.
  await groups();
  await groups('--list', '--describe', ...group);
  await groups('--describe');
  await groups('--describe', ...group, '--members', '--state');
  await groups('--delete', ...group, '--input-topic', 'a');
  await groups('--delete-offsets', ...group);
  await groups(...reset, '--to-latest');
  client.close();
});

test('kafka-share-groups', async () => {
  const at = ['--bootstrap-server', target.broker.bootstrap];
  const groups = (...words: string[]) => same('kafka-share-groups', ...at, ...words);
  for (const side of ['side-a', 'side-b']) {
    const topic = `${side}-shared`;
    await runTool(['topic', 'create', topic, '-p', '2', '-b', target.broker.bootstrap]);
    await runTool(['produce', topic, 'a', 'b', 'c', '-p', '1', '-b', target.broker.bootstrap]);
  }
  const group = ['--group', 'NAME-group-s'];
  const reset = ['--reset-offsets', ...group];
  await groups(...reset, '--topic', 'NAME-shared', '--to-latest', '--dry-run');
  await groups(...reset, '--topic', 'NAME-shared', '--to-earliest', '--execute');
  await groups(...reset, '--topic', 'NAME-shared:1', '--to-offset', '2', '--execute');
  await groups(...reset, '--all-topics', '--to-current', '--dry-run');
  await groups(...reset, '--all-topics', '--to-datetime', '2100-01-01T00:00:00.000', '--dry-run', '--export');
  expect(await groups('--describe', ...group)).toMatch(/side-a-group-s +side-a-shared +1 +2 +1\n/);
  await groups('--describe', ...group, '--offsets', '--verbose');
  await groups('--describe', ...group, '--state');
  await groups('--describe', ...group, '--state', '--verbose');
  await groups('--describe', ...group, '--members');
  await groups('--list', '--state', 'stable');
  await groups('--delete-offsets', ...group, '--topic', 'NAME-shared', '--topic', 'NAME-none');
  await groups('--describe', ...group);
  await groups('--delete', ...group, '--group', 'NAME-none');
  await groups('--delete', ...group);
  await groups('--describe', ...group);
  await groups('--delete-offsets', ...group, '--topic', 'NAME-shared');
  // Wrong ones.
  await groups();
  await groups('--list', '--state', 'nonsense');
  await groups('--list', '--describe', ...group);
  await groups('--describe');
  await groups('--describe', ...group, '--members', '--state');
  await groups('--delete');
  await groups('--delete', ...group, '--all-groups');
  await groups('--delete', ...group, '--topic', 'a');
  await groups('--delete-offsets', ...group);
  await groups('--reset-offsets', '--to-latest', '--all-topics', '--execute');
  await groups(...reset, '--to-latest', '--all-topics');
  await groups(...reset, '--execute', '--dry-run');
  await groups(...reset, '--to-latest', '--execute');
  await groups(...reset, '--all-topics', '--execute');
  await groups(...reset, '--all-topics', '--to-latest', '--to-earliest', '--execute');
});
