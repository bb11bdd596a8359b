import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MigrationFinding } from '../../../src/programs/diagnosis/migration/finding.ts';
import type { MigrationStatus } from '../../../src/programs/diagnosis/migration/migration-status.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchKcat, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { type ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { command, createNodes, kcatArguments, NODE } from './nodes.ts';
import { Realm } from './realm.ts';

/*
 * Three nodes of Apache Kafka with GSSAPI on every listener move to Odradek and back, with unchanged files. Records are
 * written while each node is down and after it is back. test/interop/migration/ checks the move itself under heavier load.
 */

const folder = temporaryFolder('kerberos-move');
let realm: Realm;
let cluster: ClusterProcess;
let apache: BrokerLaunch;
const written: string[] = [];

beforeAll(async () => {
  realm = await Realm.start(folder.path);
  await realm.add(NODE, 'alice');
  await realm.kinit('alice');
  apache = await apacheKafka('4.4.0', [...JAVA_FLAGS, ...realm.javaFlags]);
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:kafka',
    'min.insync.replicas': '2',
    'log.cleaner.dedupe.buffer.size': '4194304',
    'controller.quorum.fetch.timeout.ms': '4000',
  };
  cluster = await createNodes(
    realm,
    'nodes',
    combinedNodes(apache).map(node => ({ ...node, properties })),
  );
  await cluster.start();
  await administer('topic', 'create', 'events', '-p', '3', '-r', '3');
  await administer('acl', 'allow', 'User:alice', 'read', 'write', '--topic', 'events');
});

afterAll(async () => {
  await cluster?.dispose();
  await realm?.dispose();
  folder.remove();
});

async function administer(...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await command(cluster.bootstrap, realm.clientFile(NODE), ...words);
  expect(exitCode, stdout + stderr).toBe(0);
  return stdout;
}

async function kcat(args: string[], input = ''): Promise<string> {
  const all = [...kcatArguments(cluster.bootstrap), '-t', 'events', '-m', '60', ...args];
  return (await runCommand(await fetchKcat(), all, { env: realm.kcatEnvironment, input })).stdout;
}

/** Writes a record with each of 30 keys, which reach all partitions. */
async function write(): Promise<void> {
  const values = Array.from({ length: 30 }, (_, index) => String(written.length + index));
  const input = values.map((value, index) => `${index}:${value}\n`).join('');
  await kcat(['-P', '-K', ':', '-X', 'enable.idempotence=true'], input);
  written.push(...values);
}

test('the commands log in at Apache Kafka, and migrate check accepts the cluster and each file', async () => {
  await write();
  for (const node of cluster.nodes) {
    const { configFile } = node.process;
    const { findings } = JSON.parse(await administer('migrate', 'check', '-c', configFile, '--json'));
    expect(
      findings.filter(({ result }: MigrationFinding) => result !== 'ok' && result !== 'warning'),
    ).toEqual([]);
  }
});

test.each(['odradek', 'apache-kafka'])(
  'the nodes move to %s, and keep all records',
  { timeout: 800_000 },
  async to => {
    cluster.switchTo(to === 'odradek' ? odradek() : apache);
    const words = ['migrate', 'status', '--wait', '200', '--json', ...(to === 'odradek' ? [] : ['--back'])];
    const status = async (): Promise<MigrationStatus> => JSON.parse(await administer(...words));
    for (let moved = 0; moved < cluster.nodes.length; moved++) {
      const { answer, next } = await status();
      expect(answer).toBe('stop');
      const node = cluster.node(next!).process;
      await node.stop();
      await write();
      await node.start();
      await write();
    }
    const last = await status();
    expect(last.answer).toBe('done');
    expect(last.nodes.map(({ software }) => software?.product)).toEqual([to, to, to]);
    expect((await kcat(['-C', '-e'])).trim().split('\n').sort()).toEqual(written.toSorted());
  },
);
