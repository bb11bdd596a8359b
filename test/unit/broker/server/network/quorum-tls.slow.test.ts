import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { KafkaRaftServer } from '../../../../../src/broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../../../src/broker/server/wiring/worker-tasks.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { loadKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import {
  createAuthority,
  issueCertificate,
} from '../../../../../src/common/security/tls/certificate-authority.ts';
import { formatStorage } from '../../../../../src/programs/nodes/format/storage-formatter.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { ADMITTED, REFUSED, type Shape, STRICTER } from '../../../../support/security/certificate-shapes.ts';
import { freePorts } from '../../../../support/processes/free-ports.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { untilPasses } from '../../../../support/runner/until.ts';

const folder = temporaryFolder('quorum-tls');
const runtime = new NodeRuntime({ tasks: WORKER_TASKS });
const servers: KafkaRaftServer[] = [];
const good = ADMITTED['of the new authority']!('server');
const untrusted = REFUSED['of a third authority of that name']![0]('server');
let nodeCount = 0;

afterEach(() => Promise.all(servers.splice(0).map(server => server.stop())));
afterAll(async () => {
  await runtime.executor.close();
  folder.remove();
});

/** A formatted node, broker and controller, whose listeners have mutual TLS. It is the only voter by default. */
async function nodeWith(
  { key, chain, trusted }: Shape,
  more: Record<string, string> = {},
  controllerPort?: number,
) {
  const directory = join(folder.path, `node-${++nodeCount}`);
  mkdirSync(directory);
  writeFileSync(join(directory, 'keys.pem'), key + chain);
  writeFileSync(join(directory, 'trust.pem'), trusted);
  const [port, quorumPort = controllerPort] = await freePorts(controllerPort === undefined ? 2 : 1);
  const overrides = Object.entries({
    'process.roles': 'broker,controller',
    'node.id': '1',
    listeners: `BROKER://127.0.0.1:${port},CONTROLLER://127.0.0.1:${quorumPort}`,
    'listener.security.protocol.map': 'BROKER:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': 'BROKER',
    'controller.listener.names': 'CONTROLLER',
    ...('controller.quorum.voters' in more
      ? {}
      : { 'controller.quorum.bootstrap.servers': `127.0.0.1:${quorumPort}` }),
    'ssl.keystore.location': 'keys.pem',
    'ssl.truststore.location': 'trust.pem',
    'ssl.client.auth': 'required',
    'ssl.endpoint.identification.algorithm': '',
    'log.dirs': 'data',
    ...more,
  });
  writeFileSync(join(directory, 'f'), overrides.map(pair => pair.join('=')).join('\n'));
  const { config } = loadKafkaConfig({
    file: undefined,
    overrides,
    workingDirectory: directory,
    hostName: '127.0.0.1',
  });
  formatStorage(runtime, config, {
    clusterId: 'MkU3OEVBNTcwNTJENDM2Qk',
    initialVoters: { kind: config.quorumVoters.length > 0 ? 'fixed' : 'standalone' },
    ignoreFormatted: false,
  });
  const logger = new MemoryLogger();
  const server = new KafkaRaftServer(runtime, config, logger);
  servers.push(server);
  return {
    start: () => server.start(),
    check: () => runTool(['config', 'check', 'f'], { workingDirectory: directory }),
    log: () =>
      logger.entries.map(({ level, message, fields }) => `${level} ${message}: ${fields.reason}`).join('\n'),
  };
}

async function expectRefusal(node: Awaited<ReturnType<typeof nodeWith>>, cause: RegExp): Promise<void> {
  expect(await node.check()).toMatchObject({ exitCode: 1, stdout: expect.stringMatching(cause) });
  await expect(node.start()).rejects.toMatchObject({
    code: Errors.INVALID_CONFIG,
    message: expect.stringMatching(cause),
  });
}

describe('the only node of a cluster', { timeout: 60_000 }, () => {
  test('starts with a certificate of a rotated authority', async () => {
    const node = await nodeWith(good);
    expect((await node.check()).stdout).toContain('0 errors, 0 warnings');
    await node.start();
  });

  test.each(Object.entries(STRICTER))('fails at once with a certificate %s', async (_name, [make, cause]) => {
    await expectRefusal(await nodeWith(make('server')), cause);
  });

  test('fails at once if its controller refuses it as a client', async () => {
    await expectRefusal(await nodeWith(ADMITTED['for its purpose']!('server')), /is not for clients/);
  });

  test('fails at once if its certificate is for another host, or suits no cipher suite', async () => {
    const checksHost = { 'ssl.endpoint.identification.algorithm': 'https' };
    await expectRefusal(await nodeWith(good, checksHost), /is not for 127\.0\.0\.1/);
    const forRsa = { 'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' };
    await expectRefusal(await nodeWith(good, forRsa), /no shared cipher/);
  });

  test('is told how to renew an expired certificate of `odradek security`', async () => {
    const options = { commonName: 'Kafka cluster id', nowMs: Date.now() - 3 * 86_400_000, randomBytes };
    const authority = createAuthority({ ...options, validDays: 100 });
    const own = issueCertificate(authority, ['127.0.0.1'], { ...options, commonName: 'node', validDays: 1 });
    const shape = { key: own.privateKey, chain: own.certificate, trusted: authority.certificate };
    await expectRefusal(await nodeWith(shape), /has expired on .*'odradek security renew'/);
  });

  test('starts although it does not trust itself on the listener of its broker', async () => {
    const node = await nodeWith(untrusted, {
      'listener.security.protocol.map': 'BROKER:SSL,CONTROLLER:PLAINTEXT',
    });
    expect(await node.check()).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('1 warnings') });
    await node.start();
  });
});

describe('one of two voters', { timeout: 60_000 }, () => {
  async function pair(first: Shape, second: Shape, more: Record<string, string> = {}) {
    const ports = await freePorts(2);
    const voters = { 'controller.quorum.voters': `1@127.0.0.1:${ports[0]},2@127.0.0.1:${ports[1]}`, ...more };
    return [
      await nodeWith(first, voters, ports[0]),
      await nodeWith(second, { ...voters, 'node.id': '2' }, ports[1]),
    ] as const;
  }

  test('logs the cause on both sides if the other has a certificate that it refuses, and keeps waiting', async () => {
    const [first, second] = await pair(good, { ...untrusted, trusted: untrusted.trusted + good.trusted });
    expect((await second.check()).exitCode).toBe(0);
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
    };
    for (const node of [first, second]) node.start().then(end, end);
    await untilPasses(
      () => {
        expect(first.log()).toMatch(
          /warn a TLS connection to another node fails: .* has another key than the trusted/,
        );
        expect(second.log()).toMatch(
          /warn a TLS connection to another node fails: .* the peer refuses the certificate/,
        );
      },
      { timeout: 50_000 },
    );
    expect(hasEnded).toBe(false);
  });

  test('fails at once if all certificates that it trusts have expired', async () => {
    const shape = STRICTER['of an expired authority']![0]('server');
    const onlyExpired = { ...shape, trusted: shape.trusted.slice(shape.trusted.lastIndexOf('-----BEGIN')) };
    const [node] = await pair(onlyExpired, good);
    await expectRefusal(node, /CN=rotated.* has expired on/);
  });
});
