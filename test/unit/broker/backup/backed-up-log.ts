import { BackupFolder, backupName } from '../../../../src/broker/backup/format/backup-folder.ts';
import type { PartitionEntry, Piece } from '../../../../src/broker/backup/format/backup-format.ts';
import { BackupKey } from '../../../../src/broker/backup/format/backup-key.ts';
import { BackupWriter } from '../../../../src/broker/backup/backup-writer.ts';
import { CleanerHolds } from '../../../../src/broker/backup/upload/cleaner-holds.ts';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { metadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { storedBatchesOf } from '../../../../src/common/record/stored-batch.ts';
import { transactionMarkerBatch } from '../../../../src/common/record/transaction-marker.ts';
import type { Partition } from '../../../../src/broker/replication/partition/partition.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';
import { MemoryStore } from '../../../support/tier/memory-store.ts';
import {
  type KeyValue,
  keyedBatch,
  lastOf,
  openCompacted,
  readKeyed,
} from '../log/cleaner/cleaner-fixture.ts';
import { imageOf, ledBy, TOPIC_ID, TOPIC_RECORD } from './backup-samples.ts';

const CATALOG_ID = 'Y2F0YWxvZy1jYXRhbG9nLQ';
const PRODUCER = { producerId: 7, producerEpoch: 0, isTransactional: true };
const STEP_MS = 1_000;

export type BackedUpLog = Awaited<ReturnType<typeof backedUpLog>>;

/** A compacted log with a running cleaner, and its backup with a round every 30 s from `start()` on. */
export async function backedUpLog(config: Partial<LogConfig> = {}) {
  const { runtime, manager, log } = await openCompacted(config);
  const store = new MemoryStore();
  const folder = new BackupFolder(store, '', backupName('c', CATALOG_ID));
  const catalog = metadataRecord('TopicRecord', { name: '__remote_log_metadata', topicId: CATALOG_ID });
  const image = imageOf([catalog, TOPIC_RECORD, ledBy(1)]);
  const hosted = {
    topicId: TOPIC_ID,
    topicPartition: log.topicPartition,
    log,
    isLeader: true,
    leaderEpoch: 0,
  };
  const holds = new CleanerHolds(runtime.clock, 30_000);
  manager.holds.push(...holds.holds);
  const settings = brokerConfig();
  const writer = new BackupWriter(runtime, silentLogger, {
    brokerId: 1,
    clusterId: 'c',
    config: settings,
    currentConfig: () => settings,
    hasSession: () => true,
    isOnProbation: () => false,
    key: new BackupKey('k'.repeat(32)),
    store,
    root: '',
    holds,
    metadata: () => image,
    partitions: () => [hosted as unknown as Partition],
    lineageOf: () => undefined,
  });
  let sequence = 0;
  /** Each batch gets a segment of its own, which the cleaner may take at once. */
  const append = (batch: Buffer, origin: 'client' | 'coordinator' = 'client'): void => {
    log.appendAsLeader(batch, hosted.leaderEpoch, { origin });
    runtime.turn();
    log.updateHighWatermark(log.logEndOffset);
    log.roll();
  };
  const entry = async (): Promise<PartitionEntry> => [...(await folder.survey()).entries.values()][0]!;
  const recordsIn = (pieces: readonly Piece[]) =>
    pieces
      .flatMap(({ object, position, sizeInBytes }) => [
        ...storedBatchesOf(
          store.objects.get(folder.objectKey(object))!.subarray(position, position + sizeInBytes),
        ),
      ])
      .flatMap(batch => (batch.isControlBatch ? [] : [...batch.records()]))
      .map(({ key, value }) => ({ key: `${key}`, value: value?.toString('utf8', 0, 10) ?? null }));
  return {
    ...{ runtime, manager, log, store, folder, image, hosted, entry },
    start: () => writer.start(),
    write: (...records: KeyValue[]) => append(keyedBatch(records, { timestamp: runtime.clock.wallMs() })),
    writeInTransaction(...records: KeyValue[]): void {
      append(keyedBatch(records, { ...PRODUCER, baseSequence: sequence }));
      sequence += records.length;
    },
    endTransaction: (isCommit = true) =>
      append(
        transactionMarkerBatch(
          { ...PRODUCER, coordinatorEpoch: 0, isCommit, transactionVersion: 0 },
          runtime.clock.wallMs(),
        ),
        'coordinator',
      ),
    async pass(seconds: number): Promise<void> {
      for (let ms = 0; ms < 1000 * seconds; ms += STEP_MS) await runtime.pass(STEP_MS);
    },
    /** The values in the log, also the replaced ones. */
    values: async () => (await readKeyed(log)).map(({ value }) => value?.slice(0, 10) ?? null),
    valuesIn: (pieces: readonly Piece[]) => recordsIn(pieces).map(({ value }) => value),
    /** The last value of each key in the newest backup. */
    backedUp: async () => Object.fromEntries(lastOf(recordsIn((await entry()).pieces))),
  };
}
