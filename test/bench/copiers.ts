import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '../../src/common/base/logger.ts';
import { alterMirror, createMirror, describeMirror } from '../../src/common/client/admin/mirrors.ts';
import { ClusterClient } from '../../src/common/client/cluster/cluster-client.ts';
import { NodeRuntime } from '../../src/common/runtime/node/node-runtime.ts';
import { ConnectWorker } from '../support/apache-kafka-connect/connect-worker.ts';
import { SHIPPED_FLAGS } from '../support/apache-kafka/apache-kafka.ts';
import { projectRoot } from '../support/checkout/project.ts';
import type { AtEnd } from './bench-case.ts';

export const SOURCE_CLUSTER_ID = 'b2RyYWRlay1iZW5jaC1zcg';
const MIRROR_FOLDER = join(projectRoot, '.bench/mirrors');
/** The settings of a broker that is the target of {@link ownMirror}. */
export const TARGET_PROPERTIES = { 'odradek.mirror.directory': MIRROR_FOLDER };

/** Copies topics from a source to a target, under the same names. */
export interface Copier {
  /** Begins a copy of the whole topic, runs `work` meanwhile, and then deletes the copy. */
  withCopy<T>(topic: string, work: () => Promise<T>): Promise<T>;
  /** The CPU time so far of the processes that copy, without the target's broker. */
  cpuSeconds(): number;
}

export function clientOf(port: number): ClusterClient {
  return new ClusterClient(new NodeRuntime(), silentLogger, [{ host: '127.0.0.1', port }]);
}

export function ownMirror(sourcePort: number, targetPort: number, atEnd: AtEnd): Copier {
  const name = `bench-${targetPort}`;
  const file = join(MIRROR_FOLDER, `${name}.properties`);
  mkdirSync(MIRROR_FOLDER, { recursive: true });
  writeFileSync(file, `bootstrap.servers=127.0.0.1:${sourcePort}\n`);
  const client = clientOf(targetPort);
  atEnd(() => rmSync(file));
  atEnd(() => client.close());
  return {
    cpuSeconds: () => 0,
    async withCopy(topic, work) {
      await createMirror(client, name, SOURCE_CLUSTER_ID, {
        topics: [topic],
        excludedTopics: [],
        groups: ['*'],
        excludedGroups: [],
        copiesAcls: false,
        replicationFactor: -1,
        localSettings: [],
      });
      const result = await work();
      await alterMirror(client, await describeMirror(client, name), 'delete', { topics: null });
      return result;
    },
  };
}

interface MirrorMakerTarget {
  readonly bootstrap: string;
  /** Gets the files of the worker. */
  readonly folder: string;
  deleteTopics(topics: string[]): Promise<unknown>;
}

/** The connector of MirrorMaker 2 that copies records. Its worker keeps running from copy to copy, and so stays warm. */
export async function mirrorMaker(
  source: string,
  target: MirrorMakerTarget,
  atEnd: AtEnd,
  tasks = cpus().length,
): Promise<Copier> {
  const { bootstrap } = target;
  const converter = 'org.apache.kafka.connect.converters.ByteArrayConverter';
  const worker = await ConnectWorker.create({
    workDirectory: join(target.folder, 'mirror-maker'),
    name: 'mirror-maker',
    bootstrap,
    replicationFactor: 1,
    javaFlags: SHIPPED_FLAGS,
    properties: {
      'exactly.once.source.support': 'disabled',
      'offset.flush.interval.ms': '60000',
      'session.timeout.ms': '45000',
      'key.converter': converter,
      'value.converter': converter,
      'producer.compression.type': 'lz4',
      // As large as the batches of the source. The default of 16 KiB would cost MirrorMaker much of its rate.
      'producer.batch.size': `${512 * 1024}`,
    },
  });
  atEnd(() => worker.kill());
  await worker.start();
  let copies = 0;
  return {
    cpuSeconds: () => worker.cpuSeconds(),
    async withCopy(topic, work) {
      // A connector with a new name has no stored offsets.
      const path = `/connectors/copy-${copies++}`;
      await worker.ask('PUT', `${path}/config`, {
        'connector.class': 'org.apache.kafka.connect.mirror.MirrorSourceConnector',
        'tasks.max': tasks,
        topics: topic,
        'source.cluster.alias': 'source',
        'source.cluster.bootstrap.servers': source,
        'target.cluster.bootstrap.servers': bootstrap,
        'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
        'replication.factor': 1,
        'emit.offset-syncs.enabled': false,
        'sync.topic.acls.enabled': false,
      });
      const result = await work();
      await worker.ask('DELETE', path);
      await target.deleteTopics([topic]);
      return result;
    },
  };
}
