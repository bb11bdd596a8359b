import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { REGISTRY_PRODUCER_ID } from '../../../src/common/schemas/topic/topic-records.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { HostFolder, hasEnded } from '../../support/commands/host-folder.ts';
import { RegistryProcess } from '../../support/schemas/registry-process.ts';
import { askRegistry, recordSchema, TestRegistry } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

const USUAL_PORT = 8081;

const basic = (user: string, password = `${user}-secret`) => ({
  authorization: `Basic ${btoa(`${user}:${password}`)}`,
});

async function odradek(...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool(words);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

/** Resolves when the registry has read its topic. */
async function serving(url: string, headers?: Record<string, string>): Promise<void> {
  const answer = () => askRegistry(url, 'GET', '/subjects', undefined, headers);
  await expect.poll(answer).toMatchObject({ status: 200 });
}

async function succeed(...call: Parameters<typeof askRegistry>) {
  const answer = await askRegistry(...call);
  expect(answer.status, answer.text).toBe(200);
  return answer.json;
}

describe('against Apache Kafka', () => {
  const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
  const USERS = ['registry', 'producer', 'consumer', 'stranger'];
  const folder = temporaryFolder('registry');
  let target: StartedTarget;
  let saslBootstrap: string;
  let logs = 0;

  const atKafka = (line: string) => odradek(...line.split(' '), '-b', target.broker.bootstrap);

  async function startRegistry(...args: string[]): Promise<RegistryProcess> {
    const registry = new RegistryProcess(join(folder.path, `${logs++}.log`), args);
    onTestFinished(() => registry.dispose());
    await registry.start();
    return registry;
  }

  async function registryOf(topic: string): Promise<RegistryProcess> {
    const registry = await startRegistry('-b', target.broker.bootstrap, '--topic', topic);
    await serving(registry.url);
    return registry;
  }

  async function register({ url }: RegistryProcess, name: string): Promise<number> {
    return (await succeed(url, 'POST', `/subjects/${name}/versions`, { schema: recordSchema(name) })).id;
  }

  function withLogins(...more: string[]): Promise<RegistryProcess> {
    const file = join(folder.path, 'registry.properties');
    const login = `sasl.jaas.config=${PLAIN} username="registry" password="registry-secret";`;
    writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${login}\n`);
    return startRegistry('-b', saslBootstrap, '--login', '--command-config', file, ...more);
  }

  beforeAll(async () => {
    const [port, controllerPort, saslPort] = (await freePorts(3)) as [number, number, number];
    saslBootstrap = `127.0.0.1:${saslPort}`;
    const listeners = `PLAINTEXT://127.0.0.1:${port},CLIENTS://${saslBootstrap}`;
    const passwords = USERS.map(user => `user_${user}="${user}-secret"`).join(' ');
    const properties = {
      listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.clients.plain.sasl.jaas.config': `${PLAIN} ${passwords};`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'offsets.topic.num.partitions': '1',
      'log.cleaner.backoff.ms': '200',
      'producer.id.expiration.check.interval.ms': '200',
    };
    target = await startTarget('registry', { port, controllerPort, properties }, 'apache-kafka-4.4.0');
    // Only with this topic does the registry ask for the group of another registry.
    await atKafka('topic create __consumer_offsets -p 1 --config cleanup.policy=compact');
    await atKafka('acl allow User:registry create read write describe-configs --topic _schemas');
    await atKafka('acl allow User:registry describe --group schema-registry');
    await atKafka('acl allow User:producer write --topic orders --prefix');
    await atKafka('acl allow User:consumer read --topic orders --prefix');
  });

  afterAll(async () => {
    await target?.dispose();
    folder.remove();
  });

  test('two instances write while one is killed again and again, and no id or answer is lost', async () => {
    const [steady, victim] = await Promise.all([registryOf('killed'), registryOf('killed')]);
    const ledger: { subject: string; version: number; id: number; schema: string; by: unknown }[] = [];
    const answersOf = (instance: RegistryProcess) => ledger.filter(({ by }) => by === instance).length;
    const refusals: string[] = [];
    let [sent, isOver] = [0, false];
    // All batches have as many records, so Kafka takes the slower of two for a duplicate.
    const write = async (by: RegistryProcess): Promise<void> => {
      while (!isOver) {
        const [subject, schema] = [`s${sent % 3}`, recordSchema('Order', `field${sent++}`)];
        const answer = await askRegistry(by.url, 'POST', `/subjects/${subject}/versions`, { schema });
        if (answer.status === 200) ledger.push({ ...answer.json, subject, schema, by });
        else refusals.push(answer.text);
      }
    };
    const steadyWriters = Promise.all([write(steady), write(steady)]);
    steadyWriters.catch(() => {});
    try {
      for (let kills = 0; kills < 8; kills++) {
        if (kills > 0) await victim.start();
        await serving(victim.url);
        const [own, others] = [answersOf(victim), answersOf(steady)];
        const writers = Promise.allSettled([write(victim), write(victim)]);
        const progress = () => Math.min(answersOf(victim) - own, answersOf(steady) - others);
        await expect.poll(progress, { interval: 7 }).toBeGreaterThanOrEqual(10);
        await victim.kill();
        await writers;
      }
    } finally {
      isOver = true;
    }
    await steadyWriters;
    expect(refusals).toEqual([]);

    const lines = (await atKafka('consume killed -e --format %v\\n')).trim().split('\n');
    const written = lines.map(line => JSON.parse(line)).filter(({ schema }) => schema !== undefined);
    expect(written.map(({ id }) => id)).toEqual(written.map((_, index) => index + 1));
    expect(new Set(written.map(({ subject, version }) => `${subject} ${version}`)).size).toBe(written.length);
    for (const { url } of [steady, await registryOf('killed')]) {
      const served: { id: number }[] = await succeed(url, 'GET', '/schemas');
      expect(served).toHaveLength(written.length);
      const byId = new Map(served.map(each => [each.id, each]));
      for (const { id, subject, version, schema } of ledger)
        expect(byId.get(id)).toMatchObject({ subject, version, schema });
    }
  });

  test("an id stays used after a hard deletion, compaction, a broker's crash and its producer's expiry", async () => {
    const first = await registryOf('deleted');
    await atKafka(
      'topic alter deleted --config max.compaction.lag.ms=100 --config delete.retention.ms=0 --config min.cleanable.dirty.ratio=0',
    );
    expect([await register(first, 'Kept'), await register(first, 'Gone')]).toEqual([1, 2]);
    await succeed(first.url, 'DELETE', '/subjects/Gone');
    await succeed(first.url, 'DELETE', '/subjects/Gone?permanent=true');
    let changes = 0;
    const recordsAfterChange = async (): Promise<string> => {
      await succeed(first.url, 'PUT', '/config', { compatibility: changes++ % 2 ? 'FULL' : 'NONE' });
      return await atKafka('consume deleted -e --format %k\\n');
    };
    await expect.poll(recordsAfterChange, { interval: 300 }).not.toContain('"SCHEMA","subject":"Gone"');
    await first.kill();

    const second = await registryOf('deleted');
    expect(await register(second, 'Third')).toBe(3);
    await target.broker.kill();
    await target.broker.start();
    await expect.poll(() => register(second, 'Fourth')).toBe(4);

    const describing = ['describe-producers', '--topic', 'deleted', '--partition', '0'];
    const producers = () =>
      odradek('kafka-transactions', '--bootstrap-server', target.broker.bootstrap, ...describing);
    expect(await producers()).toContain(String(REGISTRY_PRODUCER_ID));
    await atKafka('config set broker all producer.id.expiration.ms=1');
    await expect.poll(producers).not.toContain(String(REGISTRY_PRODUCER_ID));
    await atKafka('config unset broker all producer.id.expiration.ms');
    expect(await register(second, 'Fifth')).toBe(5);
    expect((await askRegistry(second.url, 'GET', '/schemas/ids/2')).json.error_code).toBe(40403);
  });

  test("Kafka's logins and ACLs decide, also for a topic that does not exist", async () => {
    await atKafka('topic create orders -p 1');
    const { url } = await withLogins();
    await serving(url, basic('consumer'));
    for (const headers of [{}, basic('consumer', 'wrong')])
      expect((await askRegistry(url, 'GET', '/subjects', undefined, headers)).status).toBe(401);
    const statuses = async (method: string, topic: string, body?: object): Promise<number[]> => {
      const path = `/subjects/${topic}-value/versions`;
      const found: number[] = [];
      for (const user of ['stranger', 'consumer', 'producer'])
        found.push((await askRegistry(url, method, path, body, basic(user))).status);
      return found;
    };
    for (const topic of ['orders', 'orders-to-come']) {
      expect(await statuses('POST', topic, { schema: '"int"' }), topic).toEqual([403, 403, 200]);
      expect(await statuses('GET', topic), topic).toEqual([403, 200, 200]);
    }
    expect(await statuses('POST', 'wages', { schema: '"int"' })).toEqual([403, 403, 403]);
    expect(await atKafka('topic list')).not.toMatch(/orders-to-come|wages/);

    const deletion = () =>
      askRegistry(url, 'DELETE', '/subjects/orders-to-come-value', undefined, basic('producer'));
    expect((await deletion()).json.message).toContain('Delete on the topic orders-to-come');
    await atKafka('acl allow User:producer delete --topic orders-to-come');
    await expect.poll(deletion, { interval: 500 }).toMatchObject({ status: 200 });
  });

  test('--login serves by TLS, and SIGTERM ends it', async () => {
    const authority = new CertificateAuthority();
    const { certificate, privateKey } = authority.issue({ subject: [['CN', 'web']], hosts: ['localhost'] });
    const [pem, key] = [join(folder.path, 'web.pem'), join(folder.path, 'web.key')];
    writeFileSync(pem, certificate);
    writeFileSync(key, privateKey);
    const registry = await withLogins('--tls-certificate', pem, '--tls-key', key);
    expect(registry.url).toMatch(/^https:/);
    const client = new ConsoleClient(registry.url, authority.certificate);
    await expect.poll(() => client.raw('GET', '/subjects', basic('consumer'))).toMatchObject({ status: 200 });
    expect(await client.raw('GET', '/subjects')).toMatchObject({ status: 401 });
    await registry.stop();
  });
});

describe('--registry', () => {
  function isUsualPortFree(): Promise<boolean> {
    return new Promise(resolve => {
      const server = createServer().on('error', () => resolve(false));
      server.listen(USUAL_PORT, '127.0.0.1', () => server.close(() => resolve(true)));
    });
  }

  /** Resolves when the command's own registry has the usual port. */
  async function startWithRegistry(folder: HostFolder, line: string, started = /"msg":"started"/) {
    await expect.poll(isUsualPortFree, { message: `another program has the port ${USUAL_PORT}` }).toBe(true);
    const running = folder.start(line);
    const url = `http://127.0.0.1:${USUAL_PORT}`;
    await running.printed(new RegExp(`The registry is at ${url}`));
    await running.printed(started);
    return { running, url };
  }

  test('beside a server lets the console decode, and both end after kill -9', async () => {
    const folder = await HostFolder.create();
    const line = 'odradek server start server.properties --format-if-new --registry --console';
    const { running, url } = await startWithRegistry(folder, line);
    await serving(url);
    await succeed(url, 'POST', '/subjects/orders-value/versions', { schema: recordSchema('Order', 'buyer') });
    await odradek('topic', 'create', 'orders', '-p', '1', '-b', folder.bootstrap);
    await odradek('produce', 'orders', '{"buyer":"Zoë"}', '-b', folder.bootstrap, '--schema-registry', url);
    await running.printed(/#token=.*\n/);
    const api = await ConsoleClient.open(/http:[\d./:]+#token=[\w-]+/.exec(running.output)![0]);
    const { value } = await api.call('GET /api/record', { topic: 'orders', partition: 0, offset: '0' });
    expect(value).toMatchObject({ format: 'avro', text: expect.stringContaining('"buyer"') });
    for (const each of running.output.trimEnd().split('\n')) JSON.parse(each);
    const children = [running.childNamed('registry'), running.childNamed('console')];
    running.child.kill('SIGKILL');
    await expect.poll(() => children.map(hasEnded)).toEqual([true, true]);
  });

  test('beside a secured cluster asks for a login', async () => {
    const folder = await HostFolder.create();
    folder.configure({}, 'nodes/node-1.properties');
    const line = 'odradek cluster start nodes --secure --registry';
    const { running, url } = await startWithRegistry(folder, line);
    const [, user, password] = /username="(.+?)" password="(.+?)"/.exec(
      readFileSync(join(folder.path, 'data/secure/admin.conf'), 'utf8'),
    )!;
    const admin = basic(user!, password);
    await serving(url, admin);
    expect((await askRegistry(url, 'GET', '/subjects')).status).toBe(401);
    expect((await succeed(url, 'POST', '/subjects/a-value/versions', { schema: '"int"' }, admin)).id).toBe(1);
    const child = running.childNamed('registry');
    await running.stop();
    await expect.poll(() => hasEnded(child)).toBe(true);
  });

  test('beside a host of several brokers has a replica on each', async () => {
    const folder = await HostFolder.create();
    const line = 'odradek host start -c server.properties --brokers 2 --registry';
    const { running, url } = await startWithRegistry(folder, line);
    await serving(url);
    expect((await succeed(url, 'POST', '/subjects/a-value/versions', { schema: '"int"' })).id).toBe(1);
    const [{ partitions }] = JSON.parse(
      await odradek('topic', 'describe', '_schemas', '--json', '-b', folder.bootstrap),
    );
    expect(partitions[0].replicas).toHaveLength(2);
    const child = running.childNamed('registry');
    await running.stop();
    await expect.poll(() => hasEnded(child)).toBe(true);
  });

  test('waits with its topic for a broker that starts later', async () => {
    const folder = await HostFolder.create();
    await folder.start('odradek server start server.properties --format-if-new').started(1);
    const registry = await TestRegistry.listen(folder.bootstrap, { startingBrokers: 2 });
    onTestFinished(() => registry.close());
    await expect.poll(() => JSON.stringify(registry.logger.entries)).toContain('Start more brokers');
    expect(await odradek('topic', 'list', '-b', folder.bootstrap)).not.toContain('_schemas');
  });

  test('without a command runs beside the broker of a first try', async () => {
    const folder = await HostFolder.create();
    const [port] = await freePorts(1, 1);
    const line = `odradek --memory --no-console --registry --port ${port}`;
    const { url } = await startWithRegistry(folder, line, /The broker listens/);
    await serving(url);
    expect((await succeed(url, 'POST', '/subjects/a-value/versions', { schema: '"int"' })).id).toBe(1);
  });

  test('at dev gives its address to the command', async () => {
    const folder = await HostFolder.create();
    writeFileSync(join(folder.path, 'order.avsc'), recordSchema('Order'));
    const command =
      'odradek schema register orders-value order.avsc --schema-registry "$SCHEMA_REGISTRY_URL"';
    const { stdout } = await folder.run(`odradek dev --brokers 1 --registry -- sh -c '${command}'`);
    expect(stdout).toContain('has the id 1');
  });
});
