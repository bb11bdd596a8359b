import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';
import { checkKafkajs } from '../../support/transactions/kafkajs-transactions.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { allFiles } from './dump-log-segments.ts';
import { clientOf, fillBroker } from '../../support/stored-data/fill-broker.ts';
import { MAIN_CLASSES } from './tool-classes.ts';

/* The tools that read and write the files of a node, beside those of Apache Kafka 4.4: same exit code, same output. */

let target: StartedTarget;
let tools: KafkaToolDriver;
const folder = temporaryFolder('file-tools');

beforeAll(async () => {
  target = await startTarget('file-tools', {
    formatArguments: ['--add-scram', 'SCRAM-SHA-256=[name=alice,password=secret]'],
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'log.index.interval.bytes': '100',
    },
  });
  tools = await KafkaToolDriver.start();
  const { broker } = target;
  await fillBroker(broker, 'dump', 4);
  await checkKafkajs(clientOf(broker), async () => {});
  for (const line of [
    'acl allow User:shop read --topic orders -b',
    'quota set producer_byte_rate=1048576 --user shop -b',
    'config set broker 1 listener.name.other.ssl.key.password=hush -b',
    'config set group workers share.auto.offset.reset=earliest -b',
    'kafka-console-share-consumer --group workers --topic orders --max-messages 5 --bootstrap-server',
  ]) {
    expect(await runTool([...line.split(' '), broker.bootstrap])).toMatchObject({ exitCode: 0 });
  }
  const read = '--topic orders --from-beginning --max-messages 5 --command-property group.protocol=consumer';
  const args = ['--bootstrap-server', broker.bootstrap, ...read.split(' ')];
  await tools.runWell('org.apache.kafka.tools.consumer.ConsoleConsumer', args);
  await broker.stop();
});

afterAll(async () => {
  await tools?.close();
  await target?.dispose();
  folder.remove();
});

/** Without Apache Kafka's dump of the Java objects that it formats with, and the digits that Java leaves out of times. */
const textOf = ({ exitCode, stdout }: CommandResult): string =>
  `exit code ${exitCode}\n${stdout.replace(/^Bootstrap metadata: .*\n/, '').replace(/\.?0*(?=Z\[UTC\])/, '')}`;

/** Runs our script and Apache Kafka's tool, each after `prepare`. Returns our standard output. */
async function same(tool: string, args: string[], prepare = () => {}): Promise<string> {
  prepare();
  const ours = await runCommand(join(projectRoot, 'bin', `${tool}.sh`), args, { allowedExitCodes: [1] });
  prepare();
  const theirs = await tools.run(MAIN_CLASSES[tool]!, args);
  expect.soft(textOf(ours), args.join(' ')).toBe(textOf(theirs));
  return ours.stdout;
}

function files(pattern: RegExp): string {
  const found = allFiles(target.broker.dataDirectory).filter(path => pattern.test(path));
  expect(found, String(pattern)).not.toEqual([]);
  return found.join();
}

test('kafka-dump-log', async () => {
  const dump = (pattern: RegExp, ...args: string[]) =>
    same('kafka-dump-log', [...args, '--files', files(pattern)]);
  const logs = /\/[a-z][^/]*-0\/\d+\.log$/;
  await dump(logs);
  await dump(logs, '--deep-iteration');
  expect(await dump(logs, '--print-data-log')).toContain('endTxnMarker: ABORT');
  await dump(logs, '--print-data-log', '--skip-record-metadata');
  await dump(logs, '--max-bytes', '1000');
  for (const flags of [[], ['--verify-index-only'], ['--index-sanity-check']]) {
    await dump(/orders-0\/\d+\.(time)?index$/, ...flags);
  }
  await dump(/\.txnindex$/);
  await dump(/orders-0\/\d+\.snapshot$/);
  await dump(/__consumer_offsets-0\/\d+\.log$/, '--offsets-decoder');
  await dump(/__transaction_state-0\/\d+\.log$/, '--transaction-log-decoder');
  await dump(/__share_group_state-0\/\d+\.log$/, '--share-group-state-decoder');
  await dump(/__cluster_metadata-0\/.*\.(log|checkpoint)$/, '--cluster-metadata-decoder');
});

test('kafka-metadata-shell', async () => {
  const log = files(/__cluster_metadata-0\/\d+\.log$/);
  const shell = async (line: string): Promise<string> => {
    const args = ['--snapshot', log, ...line.split(' ')];
    const ours = await runTool(['kafka-metadata-shell', ...args]);
    // Apache Kafka's shell often answers before it has loaded the file, as if there were no metadata.
    await expect
      .poll(() => tools.run('org.apache.kafka.shell.MetadataShell', args).then(textOf))
      .toBe(textOf(ours));
    return ours.stdout;
  };
  expect(await shell('ls /image/topics/byName')).toContain('orders\n');
  await shell('ls /image');
  await shell('ls /image/topics/byName/ord*');
  await shell('ls /nothing');
  await shell('cat /image/topics/byName/orders/name /image /nothing');
  await shell('find /image');
  expect(await shell('tree /image')).toContain('StandardAcl[resourceType=TOPIC');
});

test('kafka-storage', async () => {
  const [config, data] = [join(folder.path, 'server.properties'), join(folder.path, 'data')];
  writeFileSync(config, `${readFileSync(join(projectRoot, 'config/server.properties'))}\nlog.dirs=${data}\n`);
  const empty = () => rmSync(data, { recursive: true, force: true });
  const format = ['format', '-c', config, '-t', 'MkU3OEVBNTcwNTJENDM2Qg'];
  await same('kafka-storage', ['info', '-c', config]);
  await same('kafka-storage', format, empty);
  await same('kafka-storage', [...format, '--no-initial-controllers', '-r', '4.0'], empty);
  expect(await same('kafka-storage', [...format, '--standalone'], empty)).toContain('Formatting');
  await same('kafka-storage', [...format, '--standalone']);
  await same('kafka-storage', [...format, '--standalone', '--ignore-formatted']);
  await same('kafka-storage', ['info', '-c', config]);
  await same('kafka-storage', ['version-mapping', '-r', '4.0-IV3']);
  await same('kafka-storage', ['feature-dependencies', '-f', 'eligible.leader.replicas.version=1']);
});
