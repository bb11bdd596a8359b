import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* Names that clients choose are printed as text: they start no line, and give no order to a terminal. */

const NAME = '\u001b[1m\nforged\r\u009b\u202e\u001b[0m';
// biome-ignore lint/suspicious/noControlCharactersInRegex: the test looks for them
const NOT_TEXT = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u202e]|^forged/m;

let cluster: Cluster;

const run = (words: readonly string[], more = {}) =>
  runTool([...words, '--bootstrap-server', cluster.bootstrapServers], more);

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1 });
  const brokers = cluster.bootstrapServers.split(',');
  const admin = new Kafka({ clientId: NAME, brokers, logLevel: logLevel.NOTHING }).admin();
  await admin.createTopics({ topics: [{ topic: 'orders' }] });
  await admin.disconnect();
  await run(['produce', 'orders', 'a', 'b']);
  await run(['consume', 'orders', '-n', '1', '-g', NAME]);
  await run(['quota', 'set', 'producer_byte_rate=1000000', '--client', NAME]);
});

afterAll(() => cluster?.close());

test.each([
  'why topic orders',
  'why group NAME',
  'group list',
  'group describe NAME',
  'group reset NAME --to end --execute',
  'txn describe NAME',
  'quota list',
  'kafka-groups --list',
  'kafka-consumer-groups --list',
  'kafka-consumer-groups --describe --all-groups',
  'kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-earliest --dry-run',
  'kafka-configs --describe --entity-type clients',
])('%s', async line => {
  const { stdout, stderr } = await run(line.split(' ').map(word => (word === 'NAME' ? NAME : word)));
  expect(stdout + stderr).toContain('\\x0aforged');
  expect(stdout + stderr).not.toMatch(NOT_TEXT);
});

test('a name does not pass for a heading on a terminal', async () => {
  expect((await run(['kafka-consumer-groups', '--list'], { terminal: true })).stdout).not.toMatch(NOT_TEXT);
});

test('JSON has the exact name, in escapes', async () => {
  const { stdout } = await run(['group', 'list', '--json']);
  expect(stdout).not.toMatch(NOT_TEXT);
  expect(JSON.parse(stdout)[0].id).toBe(NAME);
});
