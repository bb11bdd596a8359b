import { Kafka, logLevel } from 'kafkajs';
import { afterEach, describe, expect, test } from 'vitest';
import {
  METADATA_VERSION_LATEST,
  METADATA_VERSIONS,
} from '../../../../src/broker/metadata/metadata-version.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { UPDATE_FEATURES } from '../../../../src/common/protocol/messages/57-update-features.ts';
import { TestCluster, type TestNode } from '../../../support/in-process/test-cluster.ts';
import { until } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

const TOPIC = 'events';
const PARTITIONS = 6;

let cluster: TestCluster;

afterEach(async () => {
  await cluster?.close();
});

function partitionsAt(node: TestNode) {
  return node.server.metadata()?.topics.topic(TOPIC)?.partitions ?? [];
}

async function everyNode(what: string, holds: (node: TestNode) => boolean): Promise<void> {
  await until(`at every node: ${what}`, () => cluster.nodes.every(holds));
}

/** Raises `metadata.version`, as soon as every controller has registered what it supports. */
async function upgradeTo(level: number): Promise<void> {
  for (;;) {
    const { errorCode, errorMessage } = await sendOnce(cluster.node(1).port, UPDATE_FEATURES, 2, {
      timeoutMs: 10_000,
      featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: level, upgradeType: 1 }],
      validateOnly: false,
    });
    if (errorCode === Errors.NONE) break;
    expect(errorMessage).toContain('has not registered');
    await new Promise(resolve => setTimeout(resolve, 20));
  }
  const levelAt = (node: TestNode) => node.server.metadata()?.features.metadataVersion;
  await everyNode(`metadata.version ${level}`, node => levelAt(node) === level);
}

describe('a running cluster whose metadata.version is raised', () => {
  test('keeps every partition online through all levels, and learns the log directories', {
    timeout: 120_000,
  }, async () => {
    const roles = ['broker,controller', 'broker,controller', 'broker,controller'] as const;
    cluster = await TestCluster.start({ roles, releaseVersion: '3.3-IV3', logDirs: 2 });
    const { topics } = await sendOnce(cluster.node(1).port, CREATE_TOPICS, 7, {
      topics: [{ name: TOPIC, numPartitions: PARTITIONS, replicationFactor: 3 }],
      timeoutMs: 10_000,
    });
    expect(topics[0]!.errorCode).toBe(Errors.NONE);
    await everyNode('the topic', node => partitionsAt(node).length === PARTITIONS);

    const kafka = new Kafka({
      brokers: cluster.nodes.map(node => node.bootstrap),
      logLevel: logLevel.NOTHING,
      retry: { initialRetryTime: 20, maxRetryTime: 100, retries: 5 },
    });
    const producer = kafka.producer();
    await producer.connect();
    let written = 0;
    let writing = true;
    const load = (async () => {
      while (writing) {
        const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'v' }));
        await producer.send({ topic: TOPIC, acks: -1, messages });
        written += messages.length;
      }
    })();
    // A write that fails is an error of the test at its end, not of the process before.
    load.catch(() => undefined);

    try {
      for (const { level } of METADATA_VERSIONS.slice(1)) {
        await upgradeTo(level);
        const before = written;
        await until(`writes go on at level ${level}`, () => written >= before + 2 * PARTITIONS);
        for (const node of cluster.nodes) {
          for (const { leader, isr } of partitionsAt(node)) {
            expect({ level, hasLeader: leader > 0, inSync: isr.length }).toEqual({
              level,
              hasLeader: true,
              inSync: 3,
            });
          }
        }
      }
    } finally {
      writing = false;
    }
    await load;
    await producer.disconnect();

    expect(METADATA_VERSIONS.at(-1)!.level).toBe(METADATA_VERSION_LATEST);
    await everyNode('two log directories of each broker', node =>
      [...node.server.metadata()!.cluster.brokers.values()].every(
        ({ directories }) => directories.length === 2,
      ),
    );
    await everyNode('every replica in a directory of its broker', node => {
      const { cluster: brokers } = node.server.metadata()!;
      return partitionsAt(node).every(({ replicas, directories }) =>
        replicas.every((id, i) => brokers.broker(id)!.directories.includes(directories[i]!)),
      );
    });
    for (const node of cluster.nodes) {
      expect(node.logger.messages('warn').filter(text => text.includes('where replicas are'))).toEqual([]);
      expect(node.logger.messages('error')).toEqual([]);
    }
  });
});
