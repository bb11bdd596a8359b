import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { copyDemoCluster } from '../../support/demo-cluster.ts';
import { atBroker, documentSnippets, snippetWith } from '../../support/document-snippets.ts';
import { freePorts } from '../../support/free-ports.ts';
import { projectRoot } from '../../support/project.ts';
import { runCommand, startCommand } from '../../support/run-command.ts';

/* The snippets of README.md and docs/ run as they are printed, but for the address of the broker. */

let root: string;
let cluster: Cluster | undefined;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-snippets-'));
});

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
  rmSync(root, { recursive: true });
});

/** The commands that ask a cluster. */
const QUESTIONS =
  /^(bin\/)?odradek(\.mjs)? (topic|produce|group|why|config(?! diff)|acl(?! why)|quota|quorum|feature|log-dir|txn|perf) /m;

/** test/reliability/runbooks.check.ts runs these by the title in their first line. */
const isRunbook = (text: string): boolean =>
  /^# (Replace a|Do without a|Recovery, step|Change the replication factor)/.test(text);

/** test/migration/site.ts runs these. */
const isMigration = (place: string): boolean => place.startsWith('docs/operators/MIGRATION.md');

/** test/unit/server/tier/operator-view.slow.test.ts runs these, on a broker with a tier. */
const isOfTier = (place: string): boolean => place.startsWith('docs/operators/TIERED-STORAGE.md');

/** The slow tests of test/unit/nodes/restore and test/unit/backup run these. */
const isOfBackup = (place: string): boolean => place.startsWith('docs/operators/BACKUP.md');

/** test/unit/tools/odradek/records/search-command.slow.test.ts runs these. */
const isOfSearch = (place: string): boolean => place.startsWith('docs/applications/SEARCH.md');

test('each snippet is run by some test', () => {
  // The other snippets with these words are run by test/clients/document-snippets.check.ts.
  const elsewhere =
    /openssl |^security.protocol=SSL|^listeners=SSL|^authorizer\.class\.name=|kcat |kafka-(acls|configs|delegation-tokens|features)\.sh|^delegation\.token|odradek\.mjs cluster|new ProducerRecord|^jq /m;
  // Those of docs/operators/AUTHENTICATION.md are read by sasl-config.test.ts and oauth-config.test.ts of test/unit/config.
  const read =
    /^listeners=(PLAINTEXT|BROKERS):|^security\.protocol=SASL_PLAINTEXT|^(listener\.name\.tokens|sasl)\..*oauthbearer/m;
  // test/unit/server/stored-config.slow.test.ts starts a broker with these.
  const providers = /^config\.providers=/m;
  // Those of docs/operators/METRICS.md are what test/unit/server/metrics and test/clients/metrics.check.ts do.
  const metrics = /^metrics\.listener=|\/readyz|^rule_files|kafka-client-metrics\.sh/m;
  // Needs packages that are not installed here: request-tracer.test.ts of test/unit/server/metrics has others in their place.
  const traces = /tracing\.mjs/;
  // Changes the machine: test/unit/config/service-files.test.ts runs the command of the service.
  const service = /^systemctl enable/m;
  // Commands that are steps of .ci/run, or have tests on other ports.
  const commands = /^(npm (start|test|run (cluster|simulate)).*\n)+$/;
  // That of `acl why` is run by test/unit/tools/odradek/acl/acl-why.test.ts.
  const here = [
    /^import /m,
    /^\/\/ policies\//,
    /^create\.topic\.policy=/,
    /kafka-storage\.sh format/,
    /security init/,
    /odradek\.mjs acl why/,
    QUESTIONS,
  ];
  const left = documentSnippets().filter(
    ({ place, text }) =>
      !isMigration(place) &&
      !isOfTier(place) &&
      !isOfBackup(place) &&
      !isOfSearch(place) &&
      !isRunbook(text) &&
      !elsewhere.test(text) &&
      !read.test(text) &&
      !providers.test(text) &&
      !metrics.test(text) &&
      !traces.test(text) &&
      !service.test(text) &&
      !commands.test(text) &&
      !here.some(each => each.test(text)),
  );
  expect(left).toEqual([]);
});

describe('a snippet', { timeout: 200_000 }, () => {
  const programs = documentSnippets().filter(
    ({ language, text }) => language === 'js' && /^import /m.test(text) && !text.includes('@opentelemetry/'),
  );
  test.each(programs)('of $place runs as a program of its own', async ({ text }) => {
    cluster = await createCluster({ brokers: 1 });
    // The package finds itself by its name there.
    const args = ['--input-type=module', '--eval', atBroker(text, cluster.bootstrapServers)];
    const env = { ...process.env, KAFKAJS_NO_PARTITIONER_WARNING: '1' };
    await runCommand(process.execPath, args, { cwd: projectRoot, env, timeoutMs: 150_000 });
  });

  test('with commands that ask a cluster works from its first line to its last', async () => {
    const acls = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    };
    cluster = await createCluster({ properties: acls });
    writeFileSync(join(root, 'lines'), 'key:value\n');
    writeFileSync(
      join(root, 'server.properties'),
      readFileSync(join(projectRoot, 'config/server.properties')),
    );
    // The address is that of this cluster, and what would read on ends with the three records that are there.
    const odradek = `odradek() {
        case "$*" in
          consume*-g*) set -- "$@" -n 3 ;;
          consume*) set -- "$@" --exit ;;
          'config check'*) '${process.execPath}' '${projectRoot}/bin/odradek.mjs' "$@"; return ;;
        esac
        '${process.execPath}' '${projectRoot}/bin/odradek.mjs' "$@" -b ${cluster.bootstrapServers}
      }`;
    const texts = documentSnippets().flatMap(({ place, text }) =>
      QUESTIONS.test(text) && !isRunbook(text) && !isOfTier(place) && !isOfBackup(place) ? [text] : [],
    );
    expect(texts.length).toBeGreaterThan(3);
    let program = [odradek, ...texts].join('\n').replaceAll(/^bin\/odradek\.mjs /gm, 'odradek ');
    // It need not take long.
    program = program.replaceAll('-n 1000000', '-n 1000');
    await runCommand('sh', ['-e', '-c', program], { cwd: root, timeoutMs: 150_000 });
  });

  test('with policies makes them work', async () => {
    mkdirSync(join(root, 'policies'));
    for (const name of ['create-topic', 'alter-config']) {
      writeFileSync(join(root, `policies/${name}.mjs`), snippetWith(`// policies/${name}.mjs`));
    }
    const lines = snippetWith('create.topic.policy=').trim().split('\n');
    const properties = Object.fromEntries(
      lines.map(line => line.split('=') as [string, string]).map(([key, path]) => [key, join(root, path)]),
    );
    cluster = await createCluster({ brokers: 1, properties });
    const admin = new Kafka({ brokers: [cluster.bootstrapServers], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    const create = (topic: string): Promise<boolean> => admin.createTopics({ topics: [{ topic }] });
    await expect(create('team.orders')).resolves.toBe(true);
    await expect(create('Orders')).rejects.toThrow();
    const configEntries = [{ name: 'log.retention.ms', value: '9000' }];
    const alter = admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: 4, name: '1', configEntries }],
    });
    await expect(alter).rejects.toThrow();
    await admin.disconnect();
  });

  test('formats and starts a node', async () => {
    const [port, controllerPort] = await freePorts(2);
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`,
      'log.dirs=data',
    ];
    writeFileSync(join(root, 'server.properties'), lines.join('\n'));
    symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
    let started = false;
    // The shell becomes the server, which gets the signal.
    const text = snippetWith('kafka-server-start.sh server.properties').replace(
      /^bin\/kafka-server-start/m,
      'exec $&',
    );
    const { child, result } = startCommand('sh', ['-e', '-c', text], {
      cwd: root,
      timeoutMs: 150_000,
      onLine: line => {
        if (!line.includes('"msg":"started"')) return;
        started = true;
        child.kill('SIGTERM');
      },
    });
    await result;
    expect(started).toBe(true);
  });

  test('makes a secured cluster, which a client reaches by the lines that are printed', async () => {
    await copyDemoCluster(root);
    symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
    symlinkSync(join(projectRoot, 'node_modules'), join(root, 'node_modules'));
    const lines: string[] = [];
    let started = 0;
    let use: Promise<unknown> | undefined;
    // The shell becomes the last command, which gets the signal.
    const text = snippetWith('security init').replace(/^.*cluster start/m, 'exec $&');
    const { child, result } = startCommand('sh', ['-e', '-c', text], {
      cwd: root,
      timeoutMs: 150_000,
      onLine: line => {
        lines.push(line);
        if (!line.includes('"msg":"started"') || ++started < 3) return;
        const from = lines.indexOf('kafkajs') + 1;
        const program = [
          ...lines.slice(from, lines.indexOf('', from)),
          'const admin = kafka.admin();',
          'await admin.connect();',
          'console.log((await admin.describeCluster()).brokers.length);',
          'await admin.disconnect();',
        ];
        writeFileSync(join(root, 'client.mjs'), program.join('\n'));
        use = runCommand(process.execPath, ['client.mjs'], { cwd: root, timeoutMs: 100_000 });
        use.catch(() => {}).finally(() => child.kill('SIGTERM'));
      },
    });
    await result;
    expect(await use).toMatchObject({ stdout: '3\n' });
  });
});
