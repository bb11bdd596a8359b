import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { addon } from '../../../../../src/common/base/addon.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../../../src/common/runtime/runtime.ts';
import type { Finding } from '../../../../../src/programs/diagnosis/doctor/finding.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { freePort } from '../../../../support/processes/free-ports.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* `odradek doctor` at a broker of this process that has a listener of each kind. */

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const authority = new CertificateAuthority();

let directory: string;
let broker: TestBroker;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'odradek-doctor-'));
  const own = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
  const listeners = ['PLAINTEXT', 'USERS', 'SSL'].map(name => `${name}://127.0.0.1:0`).join(',');
  broker = await TestBroker.start({
    properties: {
      listeners: `${listeners},CONTROLLER://127.0.0.1:0`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map':
        'PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.users.plain.sasl.jaas.config': `${LOGIN} user_alice="secret";`,
      'ssl.keystore.certificate.chain': own.certificate,
      'ssl.keystore.key': own.privateKey,
      'ssl.keystore.type': 'PEM',
    },
  });
});

afterAll(async () => {
  await broker?.close();
  rmSync(directory, { recursive: true, force: true });
});

interface Diagnosis {
  readonly ok: boolean;
  readonly findings: readonly Finding[];
}

async function doctor(
  port: number,
  settings?: string,
  runtime: Runtime = new NodeRuntime(),
): Promise<Diagnosis> {
  const file = join(directory, 'client.properties');
  if (settings !== undefined) writeFileSync(file, settings);
  const words = [
    'doctor',
    `127.0.0.1:${port}`,
    '--json',
    ...(settings === undefined ? [] : ['--command-config', file]),
  ];
  const { exitCode, stdout } = await runTool(words, { runtime });
  const diagnosis = JSON.parse(stdout) as Diagnosis;
  expect(exitCode).toBe(diagnosis.ok ? 0 : 1);
  return diagnosis;
}

/** The only finding that is not good. */
function problemOf({ findings }: Diagnosis): Finding | undefined {
  const problems = findings.filter(({ result }) => result !== 'ok');
  expect(problems.length).toBeLessThan(2);
  return problems[0];
}

describe('odradek doctor', () => {
  test('finds nothing wrong where all is well', async () => {
    const { ok, findings } = await doctor(broker.port);
    expect(ok).toBe(true);
    expect(findings.map(({ check }) => check)).toEqual([
      ...['name', 'reachable', 'protocol', 'advertised', 'versions', 'clock', 'codecs'],
    ]);
    const { stdout } = await runTool(['doctor', broker.bootstrap]);
    expect(stdout).toMatch(/^check +of +result +detail\n/);
    expect(stdout).toMatch(addon ? /^codecs .* native$/m : /^codecs .* portable for snappy, lz4, zstd;/m);
    expect(stdout).toContain('A client with these settings can connect to the brokers above.');
  });

  test('says that nobody listens', async () => {
    const problem = problemOf(await doctor(await freePort()));
    expect(problem).toMatchObject({
      check: 'reachable',
      advice: expect.stringContaining('is the broker running'),
    });
  });

  test('says that a name is not known', async () => {
    const node = new NodeRuntime();
    const lookUp = (): Promise<never> => Promise.reject(new Error('ENOTFOUND'));
    const network = Object.assign(Object.create(node.network) as typeof node.network, { lookUp });
    const runtime = { ...node, network };
    expect(problemOf(await doctor(broker.port, undefined, runtime))).toMatchObject({
      check: 'name',
      advice: expect.stringContaining('advertised.listeners'),
    });
  });

  test('says that the listener wants a login, and by which mechanism', async () => {
    const port = broker.portOf('USERS');
    expect(problemOf(await doctor(port))?.advice).toMatch(
      /security\.protocol=SASL_PLAINTEXT, sasl\.mechanism \(PLAIN\)/,
    );
    const login = (password: string): string =>
      `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${LOGIN} username="alice" password="${password}";\n`;
    expect(problemOf(await doctor(port, login('wrong')))).toMatchObject({
      check: 'login',
      detail: expect.stringContaining('Invalid username or password'),
    });
    expect((await doctor(port, login('secret'))).ok).toBe(true);
  });

  test('does not call a cluster usable if a check fails for an unknown reason', async () => {
    // It passes on only ApiVersions, whose key is 18.
    const proxy = createServer(client => {
      const upstream = connect(broker.portOf('PLAINTEXT'), '127.0.0.1');
      for (const socket of [client, upstream]) socket.on('error', () => {});
      upstream.pipe(client).on('close', () => upstream.destroy());
      client.on('data', (bytes: Buffer) =>
        bytes.readInt16BE(4) === 18 ? upstream.write(bytes) : client.destroy(),
      );
    });
    const port = await freePort();
    await once(proxy.listen(port, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const { exitCode, stdout } = await runTool(['doctor', `127.0.0.1:${port}`]);
    expect([exitCode, stdout]).toEqual([1, expect.stringContaining('cannot use the cluster')]);
  });

  test('says that the listener has TLS, and what the client needs to trust it', async () => {
    const port = broker.portOf('SSL');
    expect(problemOf(await doctor(port))).toMatchObject({
      detail: 'the listener uses TLS, and this client does not',
    });
    expect(problemOf(await doctor(port, 'security.protocol=SSL\n'))).toMatchObject({
      check: 'tls',
      advice: expect.stringContaining('ssl.truststore.location'),
    });
    const trust = join(directory, 'authority.pem');
    writeFileSync(trust, authority.certificate);
    expect((await doctor(port, `security.protocol=SSL\nssl.truststore.location=${trust}\n`)).ok).toBe(true);
    expect(
      problemOf(await doctor(broker.port, `security.protocol=SSL\nssl.truststore.location=${trust}\n`)),
    ).toMatchObject({
      check: 'tls',
      advice: expect.stringContaining('set security.protocol to PLAINTEXT'),
    });
  });

  test('says that the clocks differ', async () => {
    const node = new NodeRuntime();
    const clock = {
      ...node.clock,
      wallMs: () => node.clock.wallMs() - 600_000,
      monotonicMs: () => node.clock.monotonicMs(),
    };
    expect(problemOf(await doctor(broker.port, undefined, { ...node, clock }))).toMatchObject({
      check: 'clock',
      result: 'warning',
      detail: 'the clock of broker 1 is 10 min ahead of that of this machine',
    });
  });

  test('says which advertised address cannot be reached', async () => {
    const nobody = `127.0.0.1:${await freePort()}`;
    const lost = await TestBroker.start({ properties: { 'advertised.listeners': `PLAINTEXT://${nobody}` } });
    try {
      expect(problemOf(await doctor(lost.port))).toMatchObject({ check: 'reachable', target: nobody });
    } finally {
      await lost.close();
    }
  });
});
