import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NodeDisk } from '../../../../../src/common/runtime/node/disk/node-disk.ts';
import { NodeClock } from '../../../../../src/common/runtime/node/node-clock.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { ConnectOptions, Network, Runtime } from '../../../../../src/common/runtime/runtime.ts';
import type { Problem } from '../../../../../src/programs/diagnosis/health/problem.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { freePort } from '../../../../support/processes/free-ports.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { wordsOfAdvice } from '../../../../support/commands/suggested-commands.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { TestCluster, type TestClusterOptions } from '../../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { until, untilPasses } from '../../../../support/runner/until.ts';
import { scrape } from '../../../../support/metrics/scrape.ts';

/* The verdict on real nodes, through `cluster status` and `doctor`. Only the free space of the disks is not real. */

const COMBINED = ['broker,controller', 'broker,controller', 'broker,controller'] as const;
const PATIENCE = { timeout: 60_000, interval: 200 };
const DISK_BYTES = 2 ** 40;
const DAY_MS = 86_400_000;

function withFreeSpace(): { bytes: number } {
  const free = { bytes: DISK_BYTES };
  const { spaceSync } = NodeDisk.prototype;
  NodeDisk.prototype.spaceSync = function (path) {
    return { ...spaceSync.call(this, path), totalBytes: DISK_BYTES, usableBytes: free.bytes };
  };
  onTestFinished(() => void Object.assign(NodeDisk.prototype, { spaceSync }));
  return free;
}

function toolsAt(address: string, more: readonly string[] = [], runtime: Runtime = new NodeRuntime()) {
  const run = (line: string) => runTool([...line.split(' '), '-b', address, ...more], { runtime });
  const check = async () => {
    const { exitCode, stdout } = await run('cluster status --check --json');
    const { problems } = JSON.parse(stdout) as { problems: Problem[] };
    return { exitCode, kinds: problems.map(({ kind }) => kind), problems };
  };
  const doctor = async (): Promise<Problem[]> =>
    JSON.parse((await runTool(['doctor', address, '--json', ...more], { runtime })).stdout).problems;
  const awaitVerdict = (exitCode: number, kinds: readonly string[]) =>
    expect.poll(check, PATIENCE).toMatchObject({ exitCode, kinds });
  return { run, check, doctor, awaitVerdict };
}

async function start(options: TestClusterOptions, topic = 'orders -p 3 -r 3 -c min.insync.replicas=2') {
  const free = withFreeSpace();
  const properties = {
    'metrics.listener': '127.0.0.1:0',
    'healing.handover.recovery.ms': '0',
    ...options.properties,
  };
  const cluster = await TestCluster.start({ ...options, properties });
  onTestFinished(() => cluster.close());
  const tools = toolsAt(cluster.brokers[0]!.bootstrap);
  expect((await tools.run(`topic create ${topic}`)).stderr).toBe('');
  await tools.awaitVerdict(0, []);
  return { cluster, free, ...tools };
}

/** A client's runtime in which the packets to some ports vanish. */
function losing(ports: readonly number[]): Runtime {
  const real = new NodeRuntime();
  const connect = (options: ConnectOptions) =>
    ports.includes(options.port)
      ? new Promise<never>((_, reject) =>
          real.timers.after(options.timeoutMs, () => reject(new Error('ETIMEDOUT: no connection'))),
        )
      : real.network.connect(options);
  return { ...real, network: Object.assign(Object.create(real.network) as Network, { connect }) };
}

test('full disks are critical in every command and in the metrics, until there is room', async () => {
  const { cluster, free, run, check, doctor, awaitVerdict } = await start({ roles: COMBINED });
  free.bytes = DISK_BYTES / 20;
  await awaitVerdict(1, Array(3).fill('disk-nearly-full'));
  free.bytes = 40_000_000;
  await expect.poll(async () => (await run('log-dir list')).stdout, PATIENCE).toMatch(/( full .*\n.*){3}/);
  const { exitCode, problems } = await check();
  expect(exitCode).toBe(2);
  expect(problems[0]).toMatchObject({
    kind: 'disk-full',
    effect: expect.stringContaining('KAFKA_STORAGE_ERROR'),
  });
  expect((await doctor())[0]).toEqual(problems[0]);
  const [, command] = /: odradek (.*) -b \S+$/.exec(problems[0]!.next)!;
  expect((await run(command!)).stdout).toMatch(/^\S+ of broker 1 is full, and refuses writes/);
  expect(await run('cluster status')).toMatchObject({
    exitCode: 0,
    stdout: expect.stringMatching(/^CRITICAL/),
  });
  const samples = [...(await scrape(cluster.node(1).server.metricsPort!))];
  expect(samples.filter(([name]) => name.includes('refuses_writes')).map(([, value]) => value)).toEqual([1]);
  free.bytes = DISK_BYTES;
  await awaitVerdict(0, []);
});

test('a stopped node is named at once, and the check passes only when it is back in sync', async () => {
  const { cluster, run, check, doctor, awaitVerdict } = await start({ roles: COMBINED });
  const address = cluster.node(3).bootstrap;
  await cluster.node(3).server.stop();
  expect((await check()).exitCode).toBe(2);
  await awaitVerdict(2, ['broker-down', 'voter-down', 'under-replicated']);
  expect((await doctor())[0]!.message).toContain(`Broker 3 at ${address}`);
  expect((await run('cluster status')).exitCode).toBe(0);
  const missing = async () =>
    [...(await scrape(cluster.activeController!.server.metricsPort!)).keys()].filter(name =>
      name.startsWith('odradek_node_missing'),
    );
  expect(await missing()).toEqual(['odradek_node_missing{node_id="3"}']);
  await cluster.node(3).restart();
  await awaitVerdict(0, []);
  expect((await run('cluster status')).stdout).toContain('0 with replicas that are not in sync');
  expect(await missing()).toEqual([]);
});

test('a lost quorum is named with its missing controllers, also behind addresses that swallow packets', async () => {
  const { cluster } = await start({ roles: COMBINED });
  const addresses = [3, 2, 1].map(id => cluster.node(id).bootstrap).join();
  const { run, check, doctor } = toolsAt(addresses, [], losing([2, 3].map(id => cluster.node(id).port)));
  await Promise.all([2, 3].map(id => cluster.node(id).server.stop()));
  await until('no controller is active', () => cluster.activeController === undefined, PATIENCE);
  const [{ exitCode, problems }, ofDoctor, plain] = await Promise.all([
    check(),
    doctor(),
    run('cluster status'),
  ]);
  const message = expect.stringMatching(/Missing controllers \(2 of 3\): 2 at 127.0.0.1:\d+, 3 at /);
  expect([exitCode, problems[0], ofDoctor[0]]).toMatchObject([2, { message }, { message }]);
  expect(plain).toMatchObject({ exitCode: 1, stdout: expect.stringMatching(/^3 +unknown +not answering/m) });
});

test('separate controllers are named when one is missing, and when all are', async () => {
  const roles = ['controller', 'controller', 'controller', 'broker'] as const;
  const { cluster, check, awaitVerdict } = await start({ roles }, 'orders');
  await cluster.node(1).server.stop();
  await awaitVerdict(2, ['voter-down']);
  await Promise.all([2, 3].map(id => cluster.node(id).server.stop()));
  expect((await check()).problems).toMatchObject([{ message: expect.stringContaining('(3 of 3): 1 at') }]);
});

test('a configured voter that does not vote is named, and the advice makes it vote', async () => {
  const { cluster, run, check, doctor, awaitVerdict } = await start({ roles: COMBINED });
  const follow = async () => runTool(await wordsOfAdvice((await check()).problems[0]!.next));
  await expect.poll(() => run('feature set kraft.version=1'), PATIENCE).toMatchObject({ exitCode: 0 });
  const replaced = cluster.node(3);
  await replaced.server.stop();
  rmSync(replaced.directory, { recursive: true });
  replaced.format(cluster.clusterId);
  await replaced.restart();
  await awaitVerdict(2, ['voter-down']);
  expect(await doctor()).toMatchObject([
    { message: expect.stringMatching(/^Controller 3 .* does not vote/) },
  ]);
  expect((await run('cluster status')).stdout).toMatch(/^3 +observer +running on a new disk/m);
  expect((await follow()).stdout).toMatch(/^Removed the lost disk of 3 .*\nAdded 3 to the voters\n$/);
  await awaitVerdict(0, []);

  await run('quorum remove 3');
  await awaitVerdict(1, ['not-voting', 'no-redundancy']);
  expect((await follow()).stdout).toBe('Added 3 to the voters\n');
  await awaitVerdict(0, []);
  await cluster.node(2).server.stop();
  await expect
    .poll(() => run('config set topic orders retention.ms=9999'), PATIENCE)
    .toMatchObject({ exitCode: 0 });
});

test('partitions are judged by their worst state, and a topic that cannot lose a broker fails the check', async () => {
  const { cluster, run, check, awaitVerdict } = await start({
    roles: ['broker,controller', 'broker', 'broker'],
  });
  await run('topic create strict -p 1 -r 3 -c min.insync.replicas=3');
  await run('topic create single -p 3 -r 1');
  await awaitVerdict(1, ['no-redundancy']);
  await cluster.node(3).server.stop();
  await awaitVerdict(2, ['broker-down', 'no-leader', 'below-min-isr', 'under-replicated', 'no-redundancy']);
  expect((await check()).problems.map(({ topic }) => topic)).toEqual([
    undefined,
    'single',
    'strict',
    'orders',
    'single',
  ]);
});

test('a topic that cannot lose a zone is named, and the advised rebalance spreads it', async () => {
  withFreeSpace();
  const cluster = await TestCluster.start({
    roles: ['broker,controller', 'broker', 'broker', 'broker'],
    propertiesOf: id => ({ 'broker.rack': 'aabc'[id - 1]!, 'min.insync.replicas': '2' }),
  });
  onTestFinished(() => cluster.close());
  const { bootstrap } = cluster.node(1);
  const { check, awaitVerdict } = toolsAt(bootstrap);
  const create = 'kafka-topics --create --topic orders --replica-assignment 1:2:3 --bootstrap-server';
  await runTool([...create.split(' '), bootstrap]);
  await awaitVerdict(1, ['no-redundancy']);
  const [{ message, next }] = (await check()).problems as [Problem];
  expect(message).toContain('cannot lose zone a');
  expect(await runTool([...(await wordsOfAdvice(next)), '--execute'])).toMatchObject({ exitCode: 0 });
  await awaitVerdict(0, []);
});

test('a quorum that cannot lose a zone is named, and the advice spreads it', async () => {
  withFreeSpace();
  // The controllers run no broker, so only their own answers tell their zones. The fourth is the one to be added.
  const cluster = await TestCluster.start({
    roles: ['controller', 'controller', 'controller', 'controller', 'broker'],
    propertiesOf: id => ({ 'broker.rack': 'aabcc'[id - 1]! }),
  });
  onTestFinished(() => cluster.close());
  const { run, check } = toolsAt(cluster.node(5).bootstrap);
  const succeed = (line: string) => expect.poll(() => run(line), PATIENCE).toMatchObject({ exitCode: 0 });
  const advice = async () =>
    (await check()).problems.find(({ message }) => message.startsWith('The quorum cannot lose zone a'))?.next;
  await expect.poll(advice, PATIENCE).toContain('make the voters dynamic');
  const firstStep = await wordsOfAdvice((await advice())!);
  await untilPasses(async () => expect(await runTool(firstStep)).toMatchObject({ exitCode: 0 }), PATIENCE);
  await succeed('quorum remove 4');
  await expect
    .poll(advice, PATIENCE)
    .toContain('describes, add a controller in zone c, then remove controller');
  expect((await wordsOfAdvice((await advice())!)).slice(0, 4)).toEqual(['quorum', 'add', '--config', 'FILE']);
  await succeed('quorum add 4');
  await expect.poll(advice, PATIENCE).toContain('describes, remove controller');
  const words = await wordsOfAdvice((await advice())!);
  expect((await runTool(words)).stdout).toMatch(/^Removed [12] from the voters/);
  await cluster.node(Number(words[2])).server.stop();
  await expect.poll(check, PATIENCE).toMatchObject({ exitCode: 0 });
});

test('a node whose clock is an hour ahead is named, until its clock is right', async () => {
  const { cluster, check, doctor, awaitVerdict } = await start({ roles: COMBINED });
  const { clock } = cluster.node(3).server.services!.runtime;
  const wallMs = vi.spyOn(clock, 'wallMs').mockImplementation(() => Date.now() + 3_600_000);
  await awaitVerdict(1, ['clock-wrong']);
  const problems = [{ message: 'Clocks differ: that of broker 3 is 60 min ahead of the others.' }];
  expect([(await check()).problems, await doctor()]).toMatchObject([problems, problems]);
  wallMs.mockRestore();
  await awaitVerdict(0, []);
});

test('a disk that has vanished is critical', async () => {
  const { cluster, awaitVerdict } = await start({ roles: ['broker,controller'], logDirs: 2 }, 'orders');
  const { directory } = cluster.node(1);
  const empty = cluster
    .node(1)
    .server.services!.logManager.getLog({ topic: 'orders', partition: 0 })!
    .logDirectory.endsWith('1')
    ? '2'
    : '1';
  renameSync(join(directory, empty), join(directory, 'away'));
  await awaitVerdict(2, ['disk-failed']);
});

test('certificates are a warning before their expiry, and critical after it', async () => {
  withFreeSpace();
  const folder = temporaryFolder('verdict');
  onTestFinished(() => folder.remove());
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder.path, name), text);
    return join(folder.path, name);
  };
  const authority = new CertificateAuthority();
  // A broker does not start with a certificate that has expired by its own clock.
  let offsetMs = -DAY_MS;
  const { wallMs } = NodeClock.prototype;
  NodeClock.prototype.wallMs = () => Date.now() + offsetMs;
  onTestFinished(() => void Object.assign(NodeClock.prototype, { wallMs }));
  const { certificate, privateKey } = authority.issue({
    subject: [['CN', 'node']],
    hosts: ['127.0.0.1'],
    notBefore: new Date(Date.now() - 2 * DAY_MS),
    notAfter: new Date(Date.now() - 60_000),
  });
  const broker = await TestBroker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': file('node.pem', privateKey + certificate),
    },
  });
  onTestFinished(() => broker.close());
  const plain = toolsAt(broker.bootstrap);
  await plain.awaitVerdict(1, ['certificate-expires']);
  offsetMs = 0;
  await plain.awaitVerdict(2, ['certificate-expired']);
  const settings = `security.protocol=SSL\nssl.truststore.location=${file('ca.pem', authority.certificate)}\n`;
  const secure = toolsAt(`127.0.0.1:${broker.portOf('SSL')}`, ['--command-config', file('client', settings)]);
  const renew = [{ severity: 'critical', next: expect.stringMatching(/odradek security renew$/) }];
  expect((await secure.check()).problems).toMatchObject(renew);
  expect(await secure.doctor()).toMatchObject(renew);
});

test("a controller's expired certificate is named, although only the brokers can see it", async () => {
  const folder = temporaryFolder('verdict');
  onTestFinished(() => folder.remove());
  const authority = new CertificateAuthority();
  // The nodes are a day behind, so that the third one starts with its certificate.
  const { wallMs } = NodeClock.prototype;
  NodeClock.prototype.wallMs = () => Date.now() - DAY_MS;
  onTestFinished(() => void Object.assign(NodeClock.prototype, { wallMs }));
  const cluster = await TestCluster.create({
    roles: ['broker,controller', 'controller', 'controller'],
    propertiesOf(id) {
      const { certificate, privateKey } = authority.issue({
        subject: [['CN', 'node']],
        hosts: ['127.0.0.1'],
        notBefore: new Date(Date.now() - 2 * DAY_MS),
        notAfter: new Date(Date.now() + (id === 3 ? -60_000 : 100 * DAY_MS)),
      });
      return {
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.certificate.chain': certificate,
        'ssl.keystore.key': privateKey,
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': authority.certificate,
      };
    },
  });
  onTestFinished(() => cluster.close());
  await Promise.all([1, 2].map(id => cluster.node(id).server.start()));
  await cluster.node(3).server.start();
  const { check } = toolsAt(cluster.node(1).bootstrap);
  await expect
    .poll(async () => (await check()).problems[0]?.message, PATIENCE)
    .toBe('Certificates have expired: controller 3.');
});

test('a login without rights gets unknown, and the advice leads to a verdict', async () => {
  withFreeSpace();
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
  const listeners = 'PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0';
  const broker = await TestBroker.start({
    properties: {
      listeners: `${listeners},CONTROLLER://127.0.0.1:0`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.users.plain.sasl.jaas.config': `${login} user_admin="a" user_ann="b";`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin;User:ANONYMOUS',
    },
  });
  onTestFinished(() => broker.close());
  const folder = temporaryFolder('verdict');
  onTestFinished(() => folder.remove());
  const as = (user: string, password: string) => {
    const jaas = `sasl.jaas.config=${login} username="${user}" password="${password}";`;
    const path = join(folder.path, user + password);
    writeFileSync(path, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${jaas}\n`);
    return toolsAt(`127.0.0.1:${broker.portOf('USERS')}`, ['--command-config', path]);
  };
  const [admin, ann] = [as('admin', 'a'), as('ann', 'b')];
  await admin.run('topic create orders');
  expect(await as('ann', 'wrong').check()).toMatchObject({ exitCode: 3 });
  for (const gap of [
    'lacks a right on the cluster',
    'may not describe them: 1 topic',
    'replicas of orders',
  ]) {
    await expect
      .poll(ann.check, PATIENCE)
      .toMatchObject({ exitCode: 3, problems: [{ message: expect.stringContaining(gap) }] });
    const [, command] = /: odradek (.*) --command-config/.exec((await ann.check()).problems[0]!.next)!;
    expect((await admin.run(command!.replace('NAME', 'ann').replaceAll("'", ''))).stderr).toBe('');
  }
  await ann.awaitVerdict(0, []);
});

test('an address without a broker is critical, and a wrong file is unknown', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const { run, check } = toolsAt(address);
  const [checked, plain] = await Promise.all([check(), run('cluster status')]);
  expect(checked).toMatchObject({ exitCode: 2, kinds: ['unreachable'] });
  expect(plain).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('No broker listens there') });
  expect((await toolsAt(address, ['--command-config', 'missing.conf']).check()).exitCode).toBe(3);
});
