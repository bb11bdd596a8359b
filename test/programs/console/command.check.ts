import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { HostFolder, hasEnded, type RunningNodes } from '../../support/commands/host-folder.ts';
import { askRegistry } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

const LINK = /https?:\/\/127\.0\.0\.1:\d+\/(#token=[\w-]+)?/;

async function linkOf(running: RunningNodes): Promise<string> {
  await running.printed(/is at http.*\n/);
  return LINK.exec(running.output)![0];
}

describe('odradek console', () => {
  test('says what is missing before it listens', async () => {
    const folder = await HostFolder.create();
    writeFileSync(join(folder.path, 'tls.properties'), 'security.protocol=SSL\n');
    const taken = createServer().listen(await freePort(), '127.0.0.1');
    onTestFinished(() => void taken.close());
    const refusal = async (...args: string[]) =>
      (await runTool(['console', '-b', folder.bootstrap, ...args], { workingDirectory: folder.path })).stderr;
    // This address is reserved for documentation, so no machine could listen there.
    expect(await refusal('--host', '192.0.2.1')).toContain('needs --login, --tls-certificate');
    expect(await refusal('--host', '192.0.2.1', '--login')).toContain('needs --login, --tls-certificate');
    expect(await refusal('--tls-key', 'key.pem')).toContain('give both');
    expect(await refusal('--tls-key', 'tls.properties', '--tls-certificate', 'tls.properties')).toContain(
      'tls.properties',
    );
    expect(await refusal('--login', '--command-config', 'tls.properties')).toContain('must be SASL_SSL');
    expect(await refusal('--port', String((taken.address() as { port: number }).port))).toContain(
      'another program listens there',
    );
  });

  test('answers other requests while it checks JSON against a slow pattern', async () => {
    const cluster = await createCluster({ brokers: 1, registry: true, topics: { words: 1 } });
    onTestFinished(() => cluster.close());
    const schema = { schemaType: 'JSON', schema: '{"pattern":"^(?=a)(a+)+$"}' };
    await askRegistry(cluster.registryUrl!, 'POST', '/subjects/words-value/versions', schema);
    const running = (await HostFolder.create()).start(
      `odradek console -b ${cluster.bootstrapServers} --port 0`,
    );
    const api = await ConsoleClient.open(await linkOf(running));
    const request = (value: string) => ({
      topic: 'words',
      valueSchema: 1,
      records: [{ value: null }, { value }],
    });
    const refusal = api.problem('POST /api/produce', request(`${'a'.repeat(60)}b`));
    do {
      const sinceMs = performance.now();
      await api.call('GET /api/session', {});
      expect(performance.now() - sinceMs).toBeLessThan(4_000);
    } while (!(await Promise.race([refusal, setTimeout(100)])));
    expect((await refusal).message).toMatch(/In records\[1\].*takes more than 5 s/);
    expect((await api.problem('POST /api/produce', request('b'))).message).toContain('must be a match of');
    const { written } = await api.call('POST /api/produce', request('aa'));
    expect(await api.call('GET /api/record', written[1]!)).toMatchObject({
      offset: '1',
      value: { text: '"aa"' },
    });
  });

  test('serves by TLS with logins, before any broker runs, until it is stopped', async () => {
    const folder = await HostFolder.create();
    const authority = new CertificateAuthority();
    const { certificate, privateKey } = authority.issue({ subject: [['CN', 'web']], hosts: ['localhost'] });
    writeFileSync(join(folder.path, 'web.pem'), certificate);
    writeFileSync(join(folder.path, 'web.key'), privateKey);
    const running = folder.start(
      `odradek console -b ${folder.bootstrap} --port 0 --login --read-only --tls-certificate web.pem --tls-key web.key`,
    );
    const api = new ConsoleClient(await linkOf(running), authority.certificate);
    expect(await api.call('GET /api/session', {})).toMatchObject({
      login: 'password',
      readOnly: true,
      active: null,
    });
    await running.stop();
    expect(await running.result).toMatchObject({ exitCode: 0, stderr: '' });
  });
});

describe('--console', () => {
  test('beside a server takes another port if its own is taken, keeps the log JSON, and ends after kill -9', async () => {
    // Either this listener or another program has the port then.
    const taken = createServer()
      .on('error', () => {})
      .listen(9080, '127.0.0.1');
    onTestFinished(() => void taken.close());
    const folder = await HostFolder.create();
    const running = folder.start('odradek server start server.properties --format-if-new --console');
    const link = await linkOf(running);
    const api = await ConsoleClient.open(link);
    expect((await api.call('GET /api/cluster', {})).brokers).toHaveLength(1);
    await api.call('POST /api/new-link', {});
    await running.printed(/A new link.*\n/);
    for (const line of running.output.trimEnd().split('\n')) JSON.parse(line);
    const pid = running.childNamed('console');
    running.child.kill('SIGKILL');
    await expect.poll(() => hasEnded(pid)).toBe(true);
  });

  test('beside a host leaves the brokers running when it dies', async () => {
    const folder = await HostFolder.create();
    const running = folder.start('odradek host start -c server.properties --brokers 1 --console');
    await linkOf(running);
    await running.started(1);
    process.kill(running.childNamed('console'), 'SIGKILL');
    await running.printed(/The console ended by SIGKILL/);
    expect(await runTool(['topic', 'create', 'after', '-b', folder.bootstrap])).toMatchObject({
      exitCode: 0,
    });
  });

  test("beside a secured cluster asks for a login, and trusts the brokers' authority", async () => {
    const folder = await HostFolder.create();
    folder.configure(
      { listeners: `PLAINTEXT://${folder.bootstrap},CONTROLLER://${folder.controller}` },
      'nodes/node-1.properties',
    );
    const running = folder.start('odradek cluster start nodes --secure --console');
    const api = new ConsoleClient(await linkOf(running));
    await running.started(1);
    expect(await api.call('GET /api/session', {})).toMatchObject({
      login: 'password',
      mechanisms: ['SCRAM-SHA-512'],
    });
    const [, user, password] = /username="(.+?)" password="(.+?)"/.exec(
      readFileSync(join(folder.path, 'data/secure/admin.conf'), 'utf8'),
    )!;
    await api.call('POST /api/login', { user: user!, password: password! });
    expect((await api.call('POST /api/create-topic', { topic: 'secured' })).command).toContain(
      '--command-config client.properties',
    );
    const pid = running.childNamed('console');
    await running.stop();
    await expect.poll(() => hasEnded(pid)).toBe(true);
  });
});
