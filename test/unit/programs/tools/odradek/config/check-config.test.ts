import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, test } from 'vitest';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';
import type { CommandResult } from '../../../../../support/processes/run-command.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { readConfig } from '../../../../../support/config/config-of-text.ts';

const directory = mkdtempSync(join(tmpdir(), 'odradek-check-'));
const { privateKey, certificate } = new CertificateAuthority().issue({
  subject: [['CN', 'broker']],
  hosts: ['localhost'],
});
const STORE = fileURLToPath(new URL('../../../../common/security/tls/stores/openssl.p12', import.meta.url));
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const JAAS_KEY = 'listener.name.external.plain.sasl.jaas.config';
const DEFAULT_BUILDER = 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder';

/** A node with a listener EXTERNAL: 6 lines. */
const node = (protocol: string): string => `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,EXTERNAL://:9094,CONTROLLER://:9093
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTERNAL:${protocol},CONTROLLER:PLAINTEXT,ELSEWHERE:SSL
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
`;

writeFileSync(join(directory, 'broker.pem'), privateKey + certificate);
afterAll(() => rmSync(directory, { recursive: true }));

function check(protocol: string, lines: string, ...options: string[]): Promise<CommandResult> {
  writeFileSync(join(directory, 'f'), node(protocol) + lines);
  return runTool(['config', 'check', 'f', ...options], { workingDirectory: directory });
}

/** The output of `config check` in both forms, and the messages of a start. */
async function everythingSaid(protocol: string, lines: string): Promise<string> {
  const results = [await check(protocol, lines), await check(protocol, lines, '--json')];
  const { errorLines, warningLines } = readConfig(node(protocol) + lines);
  return [...results.flatMap(({ stdout, stderr }) => [stdout, stderr]), ...errorLines, ...warningLines].join(
    '\n',
  );
}

describe('no message shows', () => {
  const body = privateKey.trim().split('\n').slice(1, -1);
  const continued = privateKey.trim().replaceAll('\n', ' \\\n');

  test.each([
    ['without backslashes', `ssl.keystore.key=${privateKey}`],
    ['below its key', `ssl.keystore.key=\n${privateKey}`],
    ['with only the first backslash', `ssl.keystore.key=${privateKey.replace('\n', ' \\\n')}`],
    ['without its first and last line', `ssl.keystore.key=\n${body.join('\n')}`],
    ['behind a first line that is a comment', `#ssl.keystore.key=${continued}`],
    ['in place of a path', `ssl.keystore.location=${continued}`],
    ['in place of a path, in base64', `ssl.keystore.location=${body.join('')}`],
    ['in place of the path of a listener', `listener.name.external.ssl.keystore.location=${continued}`],
    ['in place of a number', `num.partitions=${continued}`],
  ])('a private key that was pasted %s', async (_how, lines) => {
    const said = await everythingSaid('SSL', lines);
    expect(said).toMatch(/f:[78]/);
    // Paths lose repeated slashes, and the table shortens values.
    const pieces = body.flatMap(line => line.match(/[A-Za-z0-9]{10}/g) ?? []);
    expect(pieces.filter(piece => said.includes(piece))).toEqual([]);
  });

  test.each([
    ['on the line below its key', 'ssl.keystore.password=\nhunter2'],
    ['of several words on the line below its key', 'ssl.keystore.password=\nhunter2 and more'],
    ['that a stray backslash joins to another value', 'num.partitions=1\\\nssl.key.password=hunter2'],
    ['that looks like a variable', 'ssl.keystore.password=a${hunter2}'],
    ['in an address', 'sasl.oauthbearer.token.endpoint.url=https://me:hunter2@localhost/token'],
  ])('a password %s', async (_where, lines) => {
    expect(await everythingSaid('PLAINTEXT', lines)).not.toContain('hunter2');
  });

  test('the character behind a backslash in a password', async () => {
    const said = await everythingSaid('PLAINTEXT', 'ssl.keystore.password=a\\§');
    expect(said).toContain('backslash');
    expect(said).not.toContain('§');
  });
});

test('pasted PEM is one error, and its advice makes the file work', async () => {
  const lines = (end: string): string =>
    `ssl.keystore.key=${privateKey.trim().replaceAll('\n', end)}\n` +
    `ssl.keystore.certificate.chain=${certificate.trim().replaceAll('\n', '\\\n')}\n`;
  const { stdout } = await check('SSL', lines('\n'));
  expect(stdout).toMatch(/^error: f:8: .*PEM.*backslash.*\n1 errors/m);
  expect(await check('SSL', lines('\\\n'))).toMatchObject({ exitCode: 0 });
});

describe('a listener with logins', () => {
  const login = `${JAAS_KEY}=${PLAIN} user_alice="secret";\n`;

  test('has a JAAS entry that is in effect', async () => {
    const { stdout } = await check('SASL_PLAINTEXT', `sasl.enabled.mechanisms=PLAIN\n${login}`, '--json');
    const { values, warnings } = JSON.parse(stdout);
    expect(warnings).toEqual([]);
    expect(values).toContainEqual(
      expect.objectContaining({ key: JAAS_KEY, status: 'supported', documentation: expect.any(String) }),
    );
  });

  test('may have the only mechanisms of the node', async () => {
    const own = 'listener.name.external.sasl.enabled.mechanisms=PLAIN\n';
    const { stdout } = await check('SASL_PLAINTEXT', `sasl.enabled.mechanisms=\n${own}${login}`);
    expect(stdout).toContain('0 errors, 0 warnings');
  });

  test.each(['', 'listener.name.external.'])(
    'needs a mechanism (%ssasl.enabled.mechanisms)',
    async prefix => {
      const { stdout } = await check('SASL_PLAINTEXT', `${prefix}sasl.enabled.mechanisms=\n`);
      expect(stdout).toMatch(
        /mechanisms: is empty, so nobody can log in at the listener EXTERNAL.*\n1 errors/,
      );
    },
  );
});

describe.each(['', 'listener.name.external.'])('%sprincipal.builder.class', prefix => {
  test("may name Kafka's default", async () => {
    const { stdout } = await check('PLAINTEXT', `${prefix}principal.builder.class=${DEFAULT_BUILDER}\n`);
    expect(stdout).toContain('0 errors, 0 warnings');
  });

  test('may name no other class', async () => {
    const { stdout, exitCode } = await check(
      'PLAINTEXT',
      `${prefix}principal.builder.class=com.example.Mine\n`,
    );
    expect([exitCode, stdout]).toEqual([1, expect.stringContaining(`it must be ${DEFAULT_BUILDER}`)]);
  });
});

describe('the stores of a listener', () => {
  test.each(['keystore', 'truststore'])('fail the check with a wrong ssl.%s.password', async store => {
    const lines = `ssl.keystore.location=broker.pem\nssl.${store}.location=${STORE}\nssl.${store}.password=`;
    const { stdout, exitCode } = await check('SSL', `${lines}wrong`);
    expect(exitCode).toBe(1);
    expect(stdout).toMatch(/^error: the listener EXTERNAL cannot use .*p12 .*its password is another one/m);
  });

  test('pass the check with the right password', async () => {
    const lines = `ssl.keystore.location=broker.pem\nssl.truststore.location=${STORE}\n`;
    const { stdout } = await check('SSL', `${lines}ssl.truststore.password=store-secret`);
    expect(stdout).toContain('0 errors, 0 warnings');
  });

  test('are a warning if they are not on this machine', async () => {
    const { stdout, exitCode } = await check('SSL', 'ssl.keystore.location=none.p12');
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^warning: .*none\.p12 .*is not there.*not checked/m);
  });

  test('come with the warnings of a start', async () => {
    const lines = 'ssl.keystore.location=broker.pem\nssl.cipher.suites=TLS_FAST,TLS_AES_128_GCM_SHA256';
    const { stdout, exitCode } = await check('SSL', lines);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^warning: the listener EXTERNAL ignores TLS_FAST /m);
  });
});

describe('a key for one listener', () => {
  test.each([
    ['listener.name.extrnal.ssl.keystore.location', 'listener.name.external.ssl.keystore.location'],
    ['listener.name.EXTERNAL.ssl.keystore.location', 'listener.name.external.ssl.keystore.location'],
    ['listener.name.external.plian.sasl.jaas.config', JAAS_KEY],
  ])('fails the check if it is misspelt, and is a warning at the start: %s', async (key, meant) => {
    const { stdout, exitCode } = await check('PLAINTEXT', `${key}=required`);
    expect(exitCode).toBe(1);
    expect(stdout).toMatch(new RegExp(`^${key} .* no effect: `, 'm'));
    expect(stdout).toMatch(
      new RegExp(`^error: f:7: ${key}: has no effect: .*${meant}\n1 errors, 0 warn`, 'm'),
    );
    expect(readConfig(`${node('PLAINTEXT')}${key}=required`)).toMatchObject({
      errorLines: [],
      warningLines: [expect.stringContaining(meant)],
    });
  });

  test('is a warning if no listener has a similar name', async () => {
    const { stdout } = await check('PLAINTEXT', 'listener.name.removed.ssl.client.auth=required');
    expect(stdout).toMatch(/there is no listener removed\n0 errors, 1 warnings/);
  });

  test('may be for a listener that only other nodes have', async () => {
    const { stdout } = await check('PLAINTEXT', 'listener.name.elsewhere.ssl.client.auth=required');
    expect(stdout).toContain('0 errors, 0 warnings');
  });
});
