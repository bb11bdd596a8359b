import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { randomUuid } from '../../src/common/base/uuid.ts';
import { InternalTopic } from '../../src/broker/metadata/topic-name.ts';
import { MetadataRequest, MetadataResponse } from '../../src/common/protocol/messages/03-metadata.ts';
import {
  catalogBatches,
  catalogPartitionOf,
  finishedSegmentRecords,
} from '../../src/broker/tiered/catalog/catalog-records.ts';
import { SegmentState, type TopicIdPartition } from '../../src/broker/tiered/remote-segment.ts';
import { odradek } from '../support/odradek-process.ts';
import { type PartCase, timed } from './bench-case.ts';
import { waitForLeaders } from './bench-client.ts';
import { BenchConnection } from './bench-connection.ts';
import { produceEach } from './load.ts';
import { plainBatch, produceFrame } from './prebuilt-requests.ts';
import { Special, untilOffsets } from './tier-cases.ts';
import { WarmBrokers } from './warm-brokers.ts';

const CATALOG = InternalTopic.REMOTE_LOG_METADATA;
const CATALOG_PARTITIONS = 50;
const PARTITIONS = 100;

export const tierStart: PartCase = {
  name: 'tier-start',
  about: `a restart with 100,000 remote segments in ${PARTITIONS} partitions, until all are known, compared with one segment in each`,
  figures: {
    'more time': { unit: 'ms', better: 'less', barValue: 1000 },
    'more resident memory': { unit: 'MB', better: 'less', barValue: 50 },
  },
  async runPart(scale) {
    const count = Math.ceil(1000 * scale.share);
    const brokers = await WarmBrokers.start(odradek(), {
      nodes: 1,
      propertiesIn(folder) {
        mkdirSync(join(folder, 'tier'));
        return { 'remote.log.storage.system.enable': 'true', 'remote.log.storage.url': join(folder, 'tier') };
      },
    });
    try {
      const { port } = brokers;
      const node = brokers.nodes[0]!;
      const topic = await brokers.createTopic({
        partitions: PARTITIONS,
        configs: { 'remote.storage.enable': 'true' },
      });
      const records = plainBatch(1, count);
      await produceEach(port, PARTITIONS, 5, index => produceFrame(topic, [{ index, records }]));
      await waitForLeaders(port, [CATALOG], CATALOG_PARTITIONS);
      const untilKnown = async (segments: number): Promise<void> => {
        const connection = await BenchConnection.open(port);
        await untilOffsets(
          connection,
          topic,
          Special.LATEST_TIERED,
          Array(PARTITIONS).fill(segments - 1),
          10,
        );
        connection.close();
      };
      const restartWith = async (from: number, to: number) => {
        // A start reads the last batch of each log, which is small when brokers write it. The others are large to save time.
        if (from < to - 1) await addSegments(port, topic, from, to - 1);
        await addSegments(port, topic, to - 1, to);
        await untilKnown(to);
        await node.stop();
        const ms = await timed(() => node.start().then(() => untilKnown(to)));
        await sleep(scale.settleMs / 5);
        return { ms, mb: brokers.residentMb() };
      };
      // A restart begins a leader epoch, but all records are of epoch 0.
      const few = await restartWith(0, 1);
      const many = await restartWith(1, count);
      return { 'more time': many.ms - few.ms, 'more resident memory': many.mb - few.mb };
    } finally {
      await brokers.dispose();
    }
  },
};

/** Adds a finished segment to the catalog for each offset in [`from`, `to`) of each partition. They have no objects. */
async function addSegments(port: number, topic: string, from: number, to: number): Promise<void> {
  const connection = await BenchConnection.open(port);
  const { topics } = await connection.send(MetadataRequest, MetadataResponse, 12, {
    topics: [{ name: topic }],
  });
  connection.close();
  const nowMs = Date.now();
  const recordsOf = (partition: TopicIdPartition, offset: number) =>
    finishedSegmentRecords({
      partition,
      id: randomUuid(randomBytes),
      startOffset: offset,
      endOffset: offset,
      maxTimestamp: nowMs + offset,
      sizeInBytes: 1e9,
      epochs: [{ epoch: 0, startOffset: offset }],
      isTxnIndexEmpty: true,
      customMetadata: null,
      brokerId: 1,
      changedMs: nowMs + offset,
      state: SegmentState.COPY_FINISHED,
    });
  const requests = Array.from({ length: PARTITIONS }, (_, number) => {
    const partition = { topicId: topics[0]!.topicId, topic, partition: number };
    const index = catalogPartitionOf(partition, CATALOG_PARTITIONS);
    const groups = Array.from({ length: to - from }, (_, place) => recordsOf(partition, from + place));
    return Array.from(catalogBatches(groups, nowMs), records => produceFrame(CATALOG, [{ index, records }]));
  }).flat();
  await produceEach(port, requests.length, 5, index => requests[index]!);
}
