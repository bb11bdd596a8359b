import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

/* `odradek migrate` on our own nodes. test/interop/migration/ runs it on Apache Kafka. */

const folder = temporaryFolder('migrate');
const PATIENT = { timeout: 120_000 };

afterAll(() => folder.remove());

function propertiesFile(name: string, properties: Readonly<Record<string, string>>): string {
  const path = join(folder.path, `${name}.properties`);
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`);
  writeFileSync(path, lines.join(''));
  return path;
}

describe.concurrent('with several nodes', PATIENT, () => {
  test('status names each program, and holds the others while a broker or a controller is dead', async () => {
    // The session is so long that the dead broker stays in the ISRs.
    const properties = { 'broker.session.timeout.ms': 60_000, 'broker.crash.detection.enable': false };
    const cluster = await createCluster({ controllers: 3, topics: { orders: 3 }, properties });
    const status = (...more: string[]) =>
      runTool(['migrate', 'status', '-b', cluster.bootstrapServers, ...more]);
    try {
      const done = await status('--wait', '60');
      expect(done.exitCode).toBe(0);
      expect(done.stdout).toMatch(/^1 +127\.0\.0\.1:\d+ +Odradek \d+\.\d+\.\d+\+\S+ +running$/m);
      expect(done.stdout).toMatch(/^\d+ +127\.0\.0\.1:\d+ +Odradek +leader$/m);
      expect(done.stdout).toContain('All nodes run Odradek and are in sync.');

      const active = await cluster.activeController();
      const follower = cluster.controllers.find(each => each !== active)!;
      await Promise.all([follower.kill(), cluster.brokers[2]!.kill()]);
      const held = await status('--back');
      expect(held.exitCode).toBe(2);
      expect(held.stdout).toContain('Do not stop node 1 yet:');
      expect(held.stdout).toContain(
        '- broker 3 does not answer, and is a replica of orders-0, orders-1, orders-2',
      );
      expect(held.stdout).toContain(`- controller ${follower.id} is down`);
    } finally {
      await cluster.close();
    }
  });

  test('status asks for --controller-config if the controller has other settings, and uses it', async () => {
    const operation = ['Describe', 'DescribeConfigs'] as const;
    const users = { reader: { allow: { operation, cluster: true } } };
    const cluster = await createCluster({ brokers: 1, controllers: 1, security: { users } });
    try {
      const file = propertiesFile('brokers', cluster.clientSettings('reader').java);
      const words = [
        'migrate',
        'status',
        '-b',
        cluster.bootstrapServers,
        '--command-config',
        file,
        '--wait',
        '60',
      ];
      const [without, given] = await Promise.all([
        runTool(words),
        runTool([...words, '--controller-config', '/dev/null']),
      ]);
      expect(without).toMatchObject({ exitCode: 3, stdout: expect.stringContaining('--controller-config') });
      expect(given).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('All nodes run Odradek') });
    } finally {
      await cluster.close();
    }
  });

  test('status --wait ends when the stopped broker is in sync again', async () => {
    const cluster = await createCluster({ topics: { orders: 3 } });
    try {
      const broker = cluster.brokers[2]!;
      await broker.stop();
      let restarted: Promise<void> | undefined;
      const words = [
        'migrate',
        'status',
        '-b',
        cluster.bootstrapServers,
        '--node',
        '1',
        '--wait',
        '100',
        '--json',
      ];
      const { exitCode, stdout } = await runTool(words, {
        complain: line => {
          if (line.startsWith('Waiting: broker 3')) restarted ??= broker.restart();
        },
      });
      expect(restarted).toBeDefined();
      await restarted;
      expect([exitCode, JSON.parse(stdout)]).toMatchObject([0, { answer: 'stop', next: 1, obstacles: [] }]);
    } finally {
      await cluster.close();
    }
  });
});

describe('with one secured node', PATIENT, () => {
  const operation = ['Describe', 'DescribeConfigs'] as const;
  let cluster: Cluster;
  let node: Record<string, string>;

  beforeAll(async () => {
    const users = {
      reader: {
        allow: [
          { operation, cluster: true },
          { operation, topic: '*' },
        ],
      },
      partial: {
        allow: [
          { operation, cluster: true },
          { operation, topic: 'orders' },
        ],
      },
      nobody: {},
    };
    cluster = await createCluster({ brokers: 1, topics: { orders: 1, payroll: 1 }, security: { users } });
    node = {
      'process.roles': 'broker,controller',
      'node.id': '1',
      listeners: 'PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@127.0.0.1:2',
      'log.dirs': cluster.brokers[0]!.directory,
    };
  }, PATIENT.timeout);

  afterAll(() => cluster?.close());

  const migrate = (user: string, ...words: string[]) => {
    const file = propertiesFile(user, cluster.clientSettings(user).java);
    return runTool(['migrate', ...words, '-b', cluster.bootstrapServers, '--command-config', file]);
  };

  /** All files of the node but the metadata log, to which an idle controller keeps writing. */
  const files = (): string[] =>
    readdirSync(node['log.dirs']!, { recursive: true, withFileTypes: true })
      .filter(each => each.isFile() && !/__cluster_metadata|checkpoint/.test(each.parentPath + each.name))
      .map(({ parentPath, name }) => `${parentPath}/${name} ${readFileSync(join(parentPath, name), 'hex')}`)
      .sort();

  test('check needs no right to change anything, and leaves all files as they are', async () => {
    // After a slow write the broker creates these files a little later than the topics.
    const topicIdFiles = () => files().filter(file => /partition\.metadata \w/.test(file));
    await expect.poll(topicIdFiles).toHaveLength(2);
    const before = files();
    const { exitCode, stdout } = await migrate('reader', 'check', '-c', propertiesFile('node', node));
    expect(stdout).toMatch(
      /^warning +cluster +orders-0, payroll-0 are unavailable while broker 1 is down, because /m,
    );
    expect(stdout).toMatch(/^ok +node 1 +the directories belong to this node and this cluster/m);
    expect(stdout).toContain('The cluster and this node are ready.');
    expect(exitCode).toBe(0);
    expect(files()).toEqual(before);
  });

  test.each(['check', 'status'])('%s does not pass for a user who cannot see everything', async name => {
    const more = name === 'status' ? ['--node', '1', '--allow-pause', '--wait', '100'] : [];
    const [partial, nobody] = await Promise.all(
      ['partial', 'nobody'].map(user => migrate(user, name, ...more)),
    );
    expect(partial!.stdout).toMatch(/payroll: TOPIC_AUTHORIZATION_FAILED.*on all topics/);
    expect(nobody!.stdout).toMatch(/CLUSTER_AUTHORIZATION_FAILED.*on the cluster/);
    expect([partial!.exitCode, nobody!.exitCode]).toEqual([3, 3]);
  });

  test('status asks for --allow-pause, and says yes with it', async () => {
    const [without, allowed] = await Promise.all([
      migrate('reader', 'status', '--back', '--wait', '100'),
      migrate('reader', 'status', '--back', '--allow-pause'),
    ]);
    expect(without).toMatchObject({
      exitCode: 2,
      stdout: expect.stringContaining('accept it with --allow-pause'),
    });
    expect(allowed).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining('Node 1 may be stopped, with'),
    });
  });

  test('check says what is wrong with the files of a node, and what it cannot read', async () => {
    const [foreign, empty, absent] = ['foreign', 'empty', 'absent'].map(name => join(folder.path, name));
    for (const path of [foreign!, empty!]) mkdirSync(path);
    writeFileSync(
      join(foreign!, 'meta.properties'),
      'version=1\nnode.id=1\ncluster.id=b2RyYWRlay10ZXN0LWNsdQ\n',
    );
    const tls = { 'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT' };
    const cases: [Record<string, string>, number, RegExp][] = [
      [
        { 'client.quota.callback.class': 'com.example.Quotas' },
        2,
        /^blocker .*properties:7: client.quota.*\n[\s\S]*^- Java plug-in/m,
      ],
      [{ 'log.dirs': foreign! }, 2, /^blocker .*belong to cluster b2Ry/m],
      [{ 'log.dirs': empty! }, 2, /^blocker .*not formatted$[\s\S]*Do not format/m],
      [{ 'log.dirs': `${node['log.dirs']},${absent}` }, 2, /^blocker .*absent is not formatted/m],
      [{ 'log.dirs': absent! }, 3, /^unknown .*this machine does not have/m],
      [
        { ...tls, 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': absent! },
        3,
        /^unknown .*not checked/m,
      ],
    ];
    const results = cases.map(([more], index) =>
      migrate('reader', 'check', '-c', propertiesFile(`case-${index}`, { ...node, ...more })),
    );
    expect(await Promise.all(results)).toMatchObject(
      cases.map(([, exitCode, text]) => ({ exitCode, stdout: expect.stringMatching(text) })),
    );
    expect(readdirSync(empty!)).toEqual([]);
    expect(readdirSync(folder.path)).not.toContain('absent');
  });
});
