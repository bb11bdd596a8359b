import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/** Commands of Kafka's scripts, each with the ACLs that Apache Kafka's script needs for it. */
const CASES: readonly (readonly [command: string, ...acls: string[]])[] = [
  ['topics --list'],
  ['topics --create --topic new', 'Create topic'],
  ['topics --describe --topic t', 'Describe topic', 'DescribeConfigs topic'],
  ['topics --alter --topic new --partitions 2', 'Alter topic'],
  ['topics --delete --topic new', 'Delete topic'],
  ['configs --alter --topic t --add-config retention.ms=9000000', 'AlterConfigs topic'],
  ['configs --describe --topic t', 'Describe topic', 'DescribeConfigs topic'],
  [
    'configs --alter --client c --add-config producer_byte_rate=9',
    'AlterConfigs cluster',
    'DescribeConfigs cluster',
  ],
  ['console-producer --topic t', 'Write topic'],
  ['producer-perf-test --topic t --num-records 5 --throughput -1 --record-size 1', 'Write topic'],
  ['console-consumer --topic t --partition 0 --offset 0 --max-messages 1', 'Read topic'],
  ['console-consumer --topic t --group g --from-beginning --max-messages 1', 'Read topic', 'Read group'],
  ['consumer-perf-test --topic t --num-records 1', 'Read topic', 'Read group'],
  ['consumer-groups --list'],
  ['consumer-groups --describe --group g', 'Describe topic', 'Describe group'],
  ['consumer-groups --reset-offsets --group g --topic t --to-earliest --execute', 'Read topic', 'Read group'],
  ['consumer-groups --delete --group g', 'Delete group'],
  ['groups --list'],
  ['get-offsets --topic t', 'Describe topic'],
  ['delete-records --offset-json-file offsets.json', 'Delete topic'],
  // The right on the cluster is our own need: it keeps a plan from changing the replication factor of a moving topic.
  [
    'reassign-partitions --generate --broker-list 1 --topics-to-move-json-file topics.json',
    'Describe topic',
    'Describe cluster',
  ],
  ['reassign-partitions --list', 'Describe cluster'],
  ['leader-election --election-type preferred --topic t --partition 0', 'Alter cluster'],
  ['log-dirs --describe', 'Describe cluster'],
  ['acls --list', 'Describe cluster'],
  ['broker-api-versions'],
  ['cluster cluster-id'],
  ['features describe'],
  ['metadata-quorum describe --status', 'Describe cluster'],
  ['transactions describe-producers --topic t --partition 0', 'Read topic'],
];

let cluster: Cluster;
const folder = temporaryFolder('least-rights');

/** Runs a script as `user`, or as the administrator. */
function run(command: string, user?: string) {
  const settings = Object.entries(cluster.clientSettings(user).java).map(entry => entry.join('='));
  writeFileSync(join(folder.path, 'client.properties'), settings.join('\n'));
  const [name, ...words] = command.split(' ');
  const connection = [
    '--bootstrap-server',
    cluster.bootstrapServers,
    '--command-config',
    'client.properties',
  ];
  const args = name === 'cluster' ? [...words, ...connection] : [...connection, ...words];
  return runTool([`kafka-${name}`, ...args], { workingDirectory: folder.path, input: 'record\n' });
}

beforeAll(async () => {
  const users = Object.fromEntries(CASES.map((_, index) => [`u${index}`, {}]));
  cluster = await createCluster({ brokers: 1, topics: { t: 1 }, security: { users } });
  const offsets = { version: 1, partitions: [{ topic: 't', partition: 0, offset: 1 }] };
  writeFileSync(join(folder.path, 'offsets.json'), JSON.stringify(offsets));
  writeFileSync(join(folder.path, 'topics.json'), JSON.stringify({ version: 1, topics: [{ topic: 't' }] }));
});

afterAll(async () => {
  await cluster?.close();
  folder.remove();
});

test("Kafka's scripts need no further rights, and print no warnings", async () => {
  for (const [index, [command, ...acls]] of CASES.entries()) {
    for (const [operation, type] of acls.map(acl => acl.split(' '))) {
      const resource = type === 'cluster' ? '--cluster' : `--${type} *`;
      const granted = await run(
        `acls --add --allow-principal User:u${index} --operation ${operation} ${resource}`,
      );
      expect(granted.exitCode).toBe(0);
    }
    const { exitCode, stdout, stderr } = await run(command, `u${index}`);
    // Apache Kafka's scripts print these lines too.
    const warnings = stderr
      .replace(/^(Processed a total.*|Consumer group .* has no active members\.)$/gm, '')
      .trim();
    expect.soft({ exitCode, warnings, stdout }, command).toEqual({
      exitCode: 0,
      warnings: '',
      stdout: expect.not.stringMatching(/AuthorizationException|authorization failed|not authorized/i),
    });
  }
}, 240_000);
