import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { loadKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../../../src/common/config/kafka-config.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { KafkaRaftServer } from '../../../../src/broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../../src/broker/server/wiring/worker-tasks.ts';
import { formatStorage } from '../../../../src/programs/nodes/format/storage-formatter.ts';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { untilPasses } from '../../../support/runner/until.ts';

const IDS = [1, 2, 3] as const;
const runtime = new NodeRuntime({ tasks: WORKER_TASKS });
const servers = new Map<number, KafkaRaftServer>();
let directory: string | undefined;

afterEach(async () => {
  await Promise.all([...servers.values()].map(server => server.stop()));
  servers.clear();
  await runtime.executor.close();
  if (directory !== undefined) rmSync(directory, { recursive: true });
});

test('controllers change to TLS one after the other, while the cluster serves', {
  timeout: 60_000,
}, async () => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-migration-'));
  directory = root;
  const authority = new CertificateAuthority();
  const issued = authority.issue({ subject: [['CN', 'node']], hosts: ['127.0.0.1'] });
  writeFileSync(join(root, 'node.pem'), issued.privateKey + issued.certificate);
  writeFileSync(join(root, 'authority.pem'), authority.certificate);
  const ports = await freePorts(9);
  const portOf = (id: number, listener: number): number => ports[(id - 1) * 3 + listener]!;

  /** `names` are the controller listeners, the one that this node uses first. */
  const configOf = (id: number, names: 'PLAIN,SECURE' | 'SECURE,PLAIN'): KafkaConfig => {
    const used = names.startsWith('PLAIN') ? 1 : 2;
    const properties = {
      'process.roles': 'broker,controller',
      'node.id': String(id),
      listeners: [
        `CLIENTS://127.0.0.1:${portOf(id, 0)}`,
        `PLAIN://127.0.0.1:${portOf(id, 1)}`,
        `SECURE://127.0.0.1:${portOf(id, 2)}`,
      ].join(),
      'listener.security.protocol.map': 'CLIENTS:PLAINTEXT,PLAIN:PLAINTEXT,SECURE:SSL',
      'inter.broker.listener.name': 'CLIENTS',
      'controller.listener.names': names,
      'controller.quorum.voters': IDS.map(each => `${each}@127.0.0.1:${portOf(each, used)}`).join(),
      'controller.quorum.election.timeout.ms': '300',
      'controller.quorum.fetch.timeout.ms': '600',
      'ssl.keystore.location': 'node.pem',
      'ssl.truststore.location': 'authority.pem',
      'log.dirs': `data-${id}`,
    };
    const overrides = Object.entries(properties);
    return loadKafkaConfig({ file: undefined, overrides, workingDirectory: root, hostName: '127.0.0.1' })
      .config;
  };
  const start = async (id: number, config: KafkaConfig): Promise<void> => {
    const server = new KafkaRaftServer(runtime, config, new MemoryLogger());
    servers.set(id, server);
    await server.start();
  };

  for (const id of IDS) {
    const config = configOf(id, 'PLAIN,SECURE');
    formatStorage(runtime, config, {
      clusterId: 'MkU3OEVBNTcwNTJENDM2Qk',
      initialVoters: { kind: 'fixed' },
      ignoreFormatted: false,
    });
  }
  await Promise.all(IDS.map(id => start(id, configOf(id, 'PLAIN,SECURE'))));
  const brokers = IDS.map(id => `127.0.0.1:${portOf(id, 0)}`);
  const admin = new Kafka({ brokers, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  for (const id of IDS) {
    await servers.get(id)!.stop();
    await start(id, configOf(id, 'SECURE,PLAIN'));
    await untilPasses(() => admin.createTopics({ topics: [{ topic: `after-${id}` }] }), { timeout: 10_000 });
    await untilPasses(
      () => {
        const leaders = IDS.map(each => servers.get(each)!.quorum!.leaderAndEpoch().leaderId);
        expect(leaders).toEqual([expect.any(Number), leaders[0], leaders[0]]);
      },
      { timeout: 10_000 },
    );
    // The leader itself connects to the same listener as the others.
    const leader = servers.get(id)!.quorum!.leaderAndEpoch().leaderId!;
    const address = servers.get(leader)!.quorum!.leaderEndpoint();
    expect(address?.port).toBe(portOf(leader, leader <= id ? 2 : 1));
  }
  await admin.disconnect();
});
