import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import {
  readMetaProperties,
  writeMetaProperties,
} from '../../../../../src/broker/log/directories/meta-properties.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../../../src/broker/metadata/records/metadata-record-serde.ts';
import { METADATA_VERSION_LATEST } from '../../../../../src/broker/metadata/metadata-version.ts';
import {
  endOf,
  readMetadataCopy,
  replay,
  writeMetadataCopy,
} from '../../../../../src/programs/nodes/recovery/metadata-copy.ts';
import { recoverNode } from '../../../../../src/programs/nodes/recovery/recover-node.ts';
import { planRecovery } from '../../../../../src/programs/nodes/recovery/recovery-plan.ts';
import { readSavedNodes, saveNode } from '../../../../../src/programs/nodes/recovery/saved-node.ts';
import { encodeDataBatch } from '../../../../../src/broker/raft/storage/raft-batch.ts';
import { encodeSnapshot } from '../../../../../src/broker/raft/storage/snapshot-file.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';

/*
 * Static voters 1 to 3, and brokers 4 and 5, on one disk. test/faults/disks-and-networks/runbooks.check.ts recovers
 * real clusters.
 */

const CLUSTER_ID = 'b2RyYWRlay10ZXN0LWNsdQ';
const TOPIC_ID = 'dG9waWMtb2YtdGhlLXRlcw';
const SEGMENT = '00000000000000000000.log';

const FEATURES = metadataRecord('FeatureLevelRecord', {
  name: 'metadata.version',
  featureLevel: METADATA_VERSION_LATEST,
});
const TOPIC = metadataRecord('TopicRecord', { name: 'orders', topicId: TOPIC_ID });
const NO_OP = metadataRecord('NoOpRecord', {});

function partition(
  partitionId: number,
  replicas: number[],
  isr: number[],
  elr: number[] = [],
): MetadataRecord {
  const unchanged = { removingReplicas: [], addingReplicas: [], directories: [], lastKnownElr: null };
  const epochs = { leaderRecoveryState: 0, leaderEpoch: 0, partitionEpoch: 0 };
  const state = { replicas, isr, leader: isr[0] ?? -1, eligibleLeaderReplicas: elr };
  return metadataRecord(
    'PartitionRecord',
    { topicId: TOPIC_ID, partitionId, ...state, ...unchanged, ...epochs },
    2,
  );
}

const BASE = [FEATURES, TOPIC, partition(0, [2, 1, 4], [2, 1, 4])];

function configOf(id: number): KafkaConfig {
  const roles = id <= 3 ? '' : 'process.roles=broker\nlisteners=PLAINTEXT://:9092';
  const voters = 'controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093';
  return brokerConfig(`node.id=${id}\nlog.dirs=/${id}/a,/${id}/b\n${voters}\n${roles}`);
}

const logOf = (id: number) => `/${id}/a/__cluster_metadata-0`;

/** Formats a node, and gives it one batch for each record. `epochs` are those of the batches; the default is 1. */
function addNode(disk: MemoryDisk, id: number, records: MetadataRecord[], epochs: number[] = []): void {
  for (const name of ['a', 'b']) {
    disk.makeDirectorySync(`/${id}/${name}`);
    const directoryId = `${name}${id}`.padEnd(22, 'A');
    writeMetaProperties(disk, `/${id}/${name}`, { clusterId: CLUSTER_ID, nodeId: id, directoryId });
  }
  const batches = records.map((record, baseOffset) => {
    const position = { baseOffset, epoch: epochs[baseOffset] ?? 1, timestamp: 1000 };
    return RecordBatch.at(encodeDataBatch([encodeMetadataRecord(record)], position), 0)!;
  });
  writeMetadataCopy(disk, logOf(id), { start: { offset: 0, epoch: 0 }, snapshot: undefined, batches });
  for (const path of ['/', `/${id}`, `/${id}/a`]) disk.syncDirectorySync(path);
}

/** Voter 1 has survived, node 2 is a replacement, and broker 4 has the newest log. */
function survivors(newest: MetadataRecord[] = [...BASE, NO_OP]): MemoryDisk {
  const disk = new MemoryDisk();
  addNode(disk, 1, newest.slice(0, 2));
  addNode(disk, 2, []);
  addNode(disk, 4, newest);
  return disk;
}

function planOf(disk: MemoryDisk, ids = [1, 2, 4], folder = '/saved') {
  for (const id of ids) saveNode(disk, configOf(id), folder);
  return planRecovery(readSavedNodes(disk, folder), [1, 2, 3]);
}

function filesOf(disk: MemoryDisk, id: number): Record<string, string> {
  const paths = disk.paths().filter(path => path.startsWith(`/${id}/`) && !disk.statSync(path)?.isDirectory);
  return Object.fromEntries(paths.map(path => [path, disk.contentOf(path).toString('hex')]));
}

describe('the plan of a recovery', () => {
  test('takes the newest log, also from a broker, and skips producer ids', () => {
    const { source, log } = planOf(survivors());
    expect(source.nodeId).toBe(4);
    expect(replay(log).image.producerIds.nextProducerId).toBe(1_000_000);
  });

  test('has the same cluster id for the same nodes, and another one for other nodes', () => {
    const { clusterId } = planOf(survivors());
    expect(clusterId).not.toBe(CLUSTER_ID);
    expect(planOf(survivors()).clusterId).toBe(clusterId);
    expect(planOf(survivors(), [1, 2]).clusterId).not.toBe(clusterId);
  });

  test('lets a survivor lead each partition, and names those that may lose records', () => {
    const partitions = [
      partition(1, [2, 3, 4], [2], [4]),
      partition(2, [2, 4], [2]),
      partition(3, [2, 3], [2, 3]),
    ];
    const { log, partitionsAtRisk } = planOf(survivors([...BASE, ...partitions]));
    expect(replay(log).image.topics.topic('orders')?.partitions).toMatchObject([
      { leader: 1, isr: [1, 4] },
      { leader: 4, isr: [4], elr: [] },
      { leader: 4, isr: [4] },
      { leader: 2, isr: [2, 3] },
    ]);
    expect(partitionsAtRisk).toEqual([
      { name: 'orders-2', completeOn: [2], leader: 4 },
      { name: 'orders-3', completeOn: [2, 3], leader: null },
    ]);
  });

  test('is refused if a majority has survived, or too few controllers are saved', () => {
    const disk = survivors();
    addNode(disk, 3, BASE);
    expect(() => planOf(disk, [1, 3], '/one')).toThrow('no recovery is needed');
    expect(() => planOf(disk, [1, 4], '/two')).toThrow('too few to elect a leader');
  });

  test('drops the records of a deposed leader, unless a later leader may have committed them', () => {
    const diverged = (knownEpoch: number) => {
      const disk = survivors();
      addNode(disk, 5, BASE, [1, 1, 2]);
      const state = { leaderId: -1, leaderEpoch: knownEpoch, votedId: -1, data_version: 0 };
      disk.replaceFileSync(`${logOf(4)}/quorum-state`, Buffer.from(JSON.stringify(state)));
      return planOf(disk, [1, 2, 4, 5]);
    };
    expect(diverged(2).source.nodeId).toBe(5);
    expect(() => diverged(3)).toThrow('the logs of node 4 and node 5 diverge');
  });

  test('is refused for a saved node that was not copied completely', () => {
    const disk = survivors();
    planOf(disk);
    const path = `/saved/node-4/${SEGMENT}`;
    disk.setContent(path, disk.contentOf(path).subarray(0, -5));
    expect(() => readSavedNodes(disk, '/saved')).toThrow('/saved/node-4 is incomplete');
  });
});

describe('a metadata log', () => {
  test('is read from its newest sound snapshot on', () => {
    const disk = survivors();
    const header = { lastContainedLogTimestamp: 0, kraftVersion: 0, voters: undefined };
    const snapshot = encodeSnapshot(1, header, [[FEATURES, TOPIC].map(encodeMetadataRecord)], () => 0);
    disk.replaceFileSync(`${logOf(4)}/00000000000000000002-0000000001.checkpoint`, snapshot);
    disk.replaceFileSync(`${logOf(4)}/00000000000000000003-0000000001.checkpoint`, snapshot.subarray(0, -1));
    recoverNode(disk, configOf(1), planOf(disk));
    const recovered = readMetadataCopy(disk, logOf(1));
    expect(recovered.start).toEqual({ offset: 2, epoch: 1 });
    expect(replay(recovered).image.topics.topic('orders')?.partitions).toHaveLength(1);
  });

  test('is not saved if it is corrupt before its end, or if its node runs', () => {
    const disk = survivors();
    disk.corrupt(`${logOf(4)}/${SEGMENT}`, 70, Buffer.from('x'));
    expect(() => saveNode(disk, configOf(4), '/saved')).toThrow('the metadata at offset 0 is corrupt');
    disk.lockSync('/1/b/.lock');
    expect(() => saveNode(disk, configOf(1), '/saved')).toThrow('node 1 is running, as process 4711');
  });
});

describe('the recovery of a node', () => {
  test('gives it the new log and id, and keeps the old ones', () => {
    const disk = survivors();
    const plan = planOf(disk);
    const backup = recoverNode(disk, configOf(1), plan);
    expect(endOf(readMetadataCopy(disk, logOf(1)))).toEqual(endOf(plan.log));
    expect(['/1/a', '/1/b'].map(path => readMetaProperties(disk, path)?.clusterId)).toEqual([
      plan.clusterId,
      plan.clusterId,
    ]);
    expect(endOf(readMetadataCopy(disk, backup)).offset).toBe(2);
    expect(readMetaProperties(disk, backup)?.clusterId).toBe(CLUSTER_ID);
  });

  test('does not turn back a log that has grown since', () => {
    const disk = survivors();
    const plan = planOf(disk);
    recoverNode(disk, configOf(1), plan);
    disk.replaceFileSync(`${logOf(1)}/quorum-state`, Buffer.from('later'));
    const before = filesOf(disk, 1);
    recoverNode(disk, configOf(1), plan);
    expect(filesOf(disk, 1)).toEqual(before);
  });

  test.each(['keep', 'lose'] as const)(
    'can be finished after a crash at any step (unsynced data: %s)',
    mode => {
      const whole = survivors();
      const plan = planOf(whole);
      const before = filesOf(whole, 1);
      recoverNode(whole, configOf(1), plan);
      const after = filesOf(whole, 1);
      let marked = 0;
      for (let step = 0, hasCrashed = true; hasCrashed; step++) {
        const disk = survivors();
        let left = step;
        disk.fault = () => (left-- <= 0 ? { code: 'EIO' } : undefined);
        try {
          recoverNode(disk, configOf(1), plan);
          hasCrashed = false;
        } catch {
          disk.crash(mode);
        }
        disk.fault = undefined;
        // Without the marker the node would start, so it must be wholly old or wholly new.
        if (disk.statSync('/1/a/quorum-recovery-unfinished') === undefined)
          expect([before, after]).toContainEqual(filesOf(disk, 1));
        else marked++;
        recoverNode(disk, configOf(1), plan);
        expect(filesOf(disk, 1)).toEqual(after);
      }
      expect(marked).toBeGreaterThan(8);
    },
  );

  test('keeps it from starting until it is finished', async () => {
    const cluster = await TestCluster.create({ roles: ['broker,controller'] });
    const { server, directory } = cluster.node(1);
    writeFileSync(`${directory}/quorum-recovery-unfinished`, CLUSTER_ID);
    await expect(server.start()).rejects.toThrow("'odradek quorum recover' was interrupted");
    await cluster.close();
  });

  test.each([
    [
      'a broker with newer metadata',
      5,
      [...BASE, NO_OP, NO_OP, NO_OP],
      'node 5 has metadata, up to offset 6',
    ],
    ['a broker with the only complete replica', 5, BASE, 'may have the only copy of records of orders-1'],
    ['an old voter', 3, BASE, 'controller 3 is not among the saved nodes'],
  ])('is refused for %s that was not saved', (_, id, records, message) => {
    const disk = survivors([...BASE, partition(1, [5, 4], [5]), NO_OP]);
    const plan = planOf(disk);
    addNode(disk, id, records);
    const before = filesOf(disk, id);
    expect(() => recoverNode(disk, configOf(id), plan)).toThrow(message);
    expect(filesOf(disk, id)).toEqual(before);
  });

  test('is done for a broker with older metadata that was not saved', () => {
    const disk = survivors();
    const plan = planOf(disk);
    addNode(disk, 5, BASE);
    recoverNode(disk, configOf(5), plan);
    expect(readMetaProperties(disk, '/5/a')?.clusterId).toBe(plan.clusterId);
  });

  test('with other saved nodes is possible after the first one was undone as the manual says', () => {
    const disk = survivors();
    const second = planOf(disk, [1, 2, 4], '/second');
    const backup = recoverNode(disk, configOf(1), planOf(disk, [1, 2], '/first'));
    expect(() => recoverNode(disk, configOf(1), second)).toThrow('undo');
    disk.removeTreeSync(logOf(1));
    disk.renameSync(backup, logOf(1));
    for (const path of ['/1/a', '/1/b'])
      writeMetaProperties(disk, path, { ...readMetaProperties(disk, path)!, clusterId: CLUSTER_ID });
    recoverNode(disk, configOf(1), second);
    expect(readMetaProperties(disk, '/1/b')?.clusterId).toBe(second.clusterId);
  });
});
