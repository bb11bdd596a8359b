import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { VERSION } from '../../../../src/common/base/version.ts';
import { REFUSED_RECORDS_CAUSE } from '../../../../src/common/schemas/check/causes.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { logLine, propertiesText, runBundle } from './run-bundle.ts';

/* Every planted secret and record has the word PLANTED in it, except for the private key. */

const { privateKey } = new CertificateAuthority().issue({ subject: [['CN', 'node']] });
const KEY_LINES = privateKey.split('\n').filter(line => /^[^-]/.test(line));
const JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required';

function expectNoSecret(text: string): void {
  expect(text.match(/.{0,80}PLANTED.{0,20}/g)).toBeNull();
  expect(KEY_LINES.filter(line => text.includes(line))).toEqual([]);
}

describe('with a running broker', () => {
  let broker: TestBroker;
  let properties: Record<string, string>;
  const client = propertiesText({
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${JAAS} username="admin" password="PLANTED-admin";`,
  });

  beforeAll(async () => {
    const [port, metricsPort] = await freePorts(2);
    properties = {
      'process.roles': 'broker,controller',
      'node.id': '1',
      listeners: `SASL_PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:0`,
      'advertised.listeners': `SASL_PLAINTEXT://127.0.0.1:${port}`,
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@127.0.0.1:9093',
      'listener.security.protocol.map': 'SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${JAAS} username="admin" password="PLANTED-admin" user_admin="PLANTED-admin" user_bob="PLANTED bob";`,
      'metrics.listener': `127.0.0.1:${metricsPort}`,
      'delegation.token.secret.key': 'PLANTED-tokens',
      'sasl.oauthbearer.jwks.endpoint.url': 'https://PLANTED-user@idp.invalid/PLANTED-path?sig=PLANTED-query',
      'plugin.setting': 'PLANTED-unknown',
    };
    broker = await TestBroker.start({ properties });
    const { path: workingDirectory, remove } = temporaryFolder('bundle');
    writeFileSync(join(workingDirectory, 'client'), client);
    for (const words of [
      ['topic', 'create', 'orders', '-c', 'retention.ms=123456'],
      ['produce', 'orders', 'PLANTED-value', '-k', 'PLANTED-key', '-H', 'header=PLANTED-header'],
      ['config', 'set', 'broker', 'all', 'log.retention.ms=654321'],
      [
        'config',
        'set',
        'broker',
        '1',
        `listener.name.other.plain.sasl.jaas.config=${JAAS} user_a="PLANTED-dynamic";`,
      ],
      ['config', 'set', 'broker', '1', 'listener.name.other.ssl.key.password=PLANTED-store'],
      ['config', 'set', 'group', 'billing', 'consumer.session.timeout.ms=50000'],
    ]) {
      const args = [...words, '-b', `127.0.0.1:${port}`, '--command-config', 'client'];
      expect(await runTool(args, { workingDirectory })).toMatchObject({ exitCode: 0, stderr: '' });
    }
    remove();
  }, 60_000);

  afterAll(() => broker?.close());

  const address = (): string => `127.0.0.1:${broker.portOf('SASL_PLAINTEXT')}`;

  test("has every part on a node, with the node's own login, and no record or secret", async () => {
    const { files, missing, all } = await runBundle(['-c', 'node', '--log', 'log'], {
      node: propertiesText(properties),
      log: logLine('the last line'),
    });
    expect(missing).toEqual({});
    expectNoSecret(all);
    expect(files).toMatchObject({
      'versions.json': expect.stringContaining(VERSION),
      'cluster.json': expect.stringContaining('"topic": "orders"'),
      'verdict.json': expect.stringContaining('"status": "ok"'),
      'doctor.json': expect.stringContaining(address()),
      'quorum.json': expect.stringContaining('"leaderId": 1'),
      'features.json': expect.stringContaining('metadata.version'),
      'decisions/topics.json': expect.stringContaining('the topic was created'),
      'settings/server.properties': expect.stringContaining('\nplugin.setting=(hidden)\n'),
      'settings/broker-1.txt': expect.stringContaining('\nlog.retention.ms=654321  # cluster default\n'),
      'settings/topics.txt': '"orders" retention.ms=123456\n',
      'settings/groups.txt': '"billing" consumer.session.timeout.ms=50000\n',
      'metrics/node-1.txt': expect.stringContaining('# TYPE '),
      'node.log': logLine('the last line'),
    });
  });

  test("gets the metrics through the cluster on another machine, and hides the client's password", async () => {
    const args = ['-b', address(), '--command-config', 'client', '--log', 'log'];
    const { files, missing, all } = await runBundle(args, { client, log: logLine('quotes PLANTED-admin') });
    expect(Object.keys(missing)).toEqual(['settings/server.properties']);
    expect(files['metrics/node-1.txt']).toContain('# TYPE ');
    expect(files['node.log']).toContain('quotes (hidden)');
    expectNoSecret(all);
  });
});

describe('without an answer of the cluster', () => {
  const server = createServer(socket => socket.on('error', () => {}).resume());
  let args: string[];

  beforeAll(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    args = ['-b', `127.0.0.1:${(server.address() as AddressInfo).port}`, '--timeout', '0.05'];
  });

  afterAll(() => void server.close());

  /** The address is wrong, so nothing is awaited and the time limit does not matter. */
  const OFFLINE = ['-b', 'user:PLANTED-address@nowhere'];

  test('ends at its time limit, and lists the missing parts', async () => {
    const { files, missing } = await runBundle(args);
    expect(Object.keys(files).sort()).toEqual(['contents.json', 'versions.json']);
    expect(missing).toMatchObject({
      'doctor.json': 'there was no answer within 0.05 s',
      'verdict.json': 'there was no answer within 0.05 s',
      'node.log': expect.stringContaining('--log'),
      'settings/server.properties': expect.stringContaining('--config'),
    });
  });

  test("hides the secrets of a node's file, also in the log lines that quote them", async () => {
    const node = `${propertiesText({
      'node.id': '7',
      'log.cleanup.policy': 'compact',
      'log.dirs': '/data/1,/data/2',
      'sasl.jaas.config': `${JAAS} username="admin" password="PLANTED one" user_bob='PLANTED-2' other=PLANTED-3;`,
      'ssl.keystore.key': privateKey,
      'ssl.keystore.password': `\${env:STORE}`,
      'ssl.key.password': `\${file:secrets:name}`,
      'ssl.truststore.location': KEY_LINES.join(''),
      'rsm.config.storage.aws.access.key.id': 'PLANTED-4',
      'rsm.config.storage.aws.secret.access.key': 'PLANTED/5+',
      'rsm.config.storage.s3.region': 'eu-west-1',
      'remote.log.storage.url': 's3://id:PLANTED-6@bucket/prefix',
      listeners: 'PLAINTEXT://user:PLANTED-7@host:9092',
      'num.partitions': 'PLANTED-8',
      'compression.type': 'PLANTED-9',
      'sasl.kerberos.principal.to.local.rules': 'PLANTED-10',
      'plugin.anything': 'PLANTED"11',
      'broker.rack': 'a\\\nplugin.joined=PLANTED-12',
    }).replace('a\\\\n\\\n', 'a\\\n')}# The old password is PLANTED-13\nPLANTED-14\n${privateKey}`;
    const quoted = [
      'PLANTED one',
      'PLANTED-2',
      'PLANTED-3',
      'PLANTED-env',
      'PLANTED-file',
      'PLANTED-4',
      'PLANTED/5+',
    ];
    quoted.push(
      'PLANTED%2F5%2B',
      'PLANTED-6',
      'PLANTED-7',
      'PLANTED-8',
      'PLANTED"11',
      'PLANTED-14',
      ...KEY_LINES,
    );
    quoted.push('PLANTED-variable', 'PLANTED-jaas');
    const log = quoted.map(
      text =>
        `${logLine(`a ${text}`, { deep: [{ text }] })}[08:00:00.000] WARN: a ${JSON.stringify({ text })}\n`,
    );
    const { files, missing, all } = await runBundle(
      [...OFFLINE, '-c', 'node', '--log', 'log'],
      {
        node,
        log: log.join(''),
        secrets: 'name=PLANTED-file',
        jaas: `KafkaServer { ${JAAS} user_a="PLANTED-jaas"; };`,
      },
      {
        STORE: 'PLANTED-env',
        AWS_SESSION_TOKEN: 'PLANTED-variable',
        KAFKA_OPTS: '-Djava.security.auth.login.config=jaas',
      },
    );
    expectNoSecret(all);
    expect(files['node.log']!.trimEnd().split('\n')).toHaveLength(2 * quoted.length);
    expect(files['settings/server.properties']!.split('\n')).toEqual(
      expect.arrayContaining([
        ...[
          'node.id=7',
          'log.cleanup.policy=compact',
          'log.dirs=/data/1,/data/2',
          'ssl.keystore.key=(hidden)',
        ],
        ...['rsm.config.storage.s3.region=eu-west-1', 'broker.rack=(hidden)'],
        expect.stringMatching(/^# Error: node:\d+ num\.partitions$/),
      ]),
    );
    expect(Object.values(missing)).toContainEqual(expect.stringContaining('odradek config check node'));
  });

  test('hides the usual forms of secrets and records in a log, and keeps only the lines of the logger', async () => {
    const texts = [
      ...[
        'password=PLANTED',
        'user_bob="PLANTED PLANTED"',
        'Password: PLANTED',
        '{"client_secret": "PLANTED"}',
        'access_token=PLANTED',
      ],
      ...['Authorization: Bearer PLANTED-token', 'eyJhbGciOiJub25lIn0.PLANTED.', 'AKIAPLANTED123456789'],
      ...[
        'https://PLANTED@host/',
        'https://a:PLANTED@host/',
        'https://host/a?X-Amz-Signature=PLANTED',
        privateKey,
      ],
      'it threw: Error: PLANTED is wrong',
      `secret=${privateKey}`,
      'authorization=Bearer PLANTED-token',
    ];
    const kept = [
      logLine('a fetch has failed', { topic: 'orders', tokenId: 'abc' }),
      '    at read (file:///a.js:1:2)\n',
    ];
    const log = [
      ...texts.map(
        text =>
          `${logLine('failed', { error: { message: text } })}[08:00:00.000] WARN: ${JSON.stringify(text)}\n`,
      ),
      logLine('failed', { password: 'PLANTED', headers: { authorization: ['PLANTED'] } }),
      logLine(REFUSED_RECORDS_CAUSE, { problem: 'the field PLANTED is unknown' }),
      `[08:00:00.000] INFO: ${REFUSED_RECORDS_CAUSE} {"problem":"the field PLANTED is unknown"}\n`,
      `a module prints PLANTED\n{"record":"PLANTED"}\nnull\n\0\0PLANTED\n`,
      `2 | ${logLine('of a second node')}`,
      ...kept,
    ];
    const { files, missing, all } = await runBundle([...OFFLINE, '--log', 'log'], { log: log.join('') });
    expectNoSecret(all);
    expect(files['node.log']).toContain(kept.join(''));
    expect(files['node.log']).toMatch(/^\{"node":"2",.*of a second node/m);
    expect(missing['a part of node.log']).toMatch(/^4 lines of /);
  });

  test("finds the output of a daemon, and takes only that file's end", async () => {
    const line = logLine('in between', { filler: '. '.repeat(2_000) });
    const log = logLine('the first line') + line.repeat(600) + logLine('the last line');
    const { files, missing } = await runBundle(OFFLINE, { 'server.out': log }, { LOG_DIR: '.' });
    expect(files['node.log']!.startsWith(line)).toBe(true);
    expect(files['node.log']!.endsWith(logLine('the last line'))).toBe(true);
    expect(missing).not.toHaveProperty(['a part of node.log']);
  });

  test.each(['faulty', 'missing'])(
    'asks no cluster at the default address for a node with a %s file',
    async name => {
      const { files, missing } = await runBundle(['-c', name], { faulty: 'ssl.key.pasword=x\n' });
      expect(Object.keys(files)).not.toContain('verdict.json');
      expect(Object.values(missing)).toContainEqual(
        expect.stringContaining('Name one with --bootstrap-server'),
      );
    },
  );

  test('lists files that it cannot read', async () => {
    const { missing } = await runBundle([...args, '-c', 'a', '--log', '.', '--command-config', 'b']);
    expect(Object.values(missing).sort()).toEqual([
      expect.stringMatching(/is empty, or no regular file$/),
      'a: there is no such file',
      'b: there is no such file',
    ]);
  });

  test('replaces no file, and says what to do if it cannot write', async () => {
    const { path: workingDirectory, remove } = temporaryFolder('bundle');
    onTestFinished(remove);
    writeFileSync(join(workingDirectory, 'there'), 'kept');
    for (const output of ['there', 'no/folder']) {
      const result = await runTool(['support-bundle', ...OFFLINE, '-o', output], { workingDirectory });
      expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('--output') });
    }
    expect(readFileSync(join(workingDirectory, 'there'), 'utf8')).toBe('kept');
  });
});
