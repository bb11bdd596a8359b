import { BackupFolder } from '../../../../src/broker/backup/format/backup-folder.ts';
import { entryKey, type PartitionEntry } from '../../../../src/broker/backup/format/backup-format.ts';
import { randomUuid } from '../../../../src/common/base/uuid.ts';
import { type EpochEntry, formatEpochs } from '../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { ProducerSnapshotFile } from '../../../../src/broker/log/producers/producer-snapshot-file.ts';
import type { ProducerStateEntry } from '../../../../src/broker/log/producers/producer-state-entry.ts';
import type { SegmentIndexFiles } from '../../../../src/broker/tiered/local/segment-upload.ts';
import { metadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { planPartition } from '../../../../src/programs/restore/source/partition-plan.ts';
import type { RestoreSource } from '../../../../src/programs/restore/source/restore-source.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { AivenLayout } from '../../../../src/broker/tiered/layout/aiven-layout.ts';
import { epochAt } from '../../../../src/broker/tiered/lineage.ts';
import { type RemoteSegment, SegmentState } from '../../../../src/broker/tiered/remote-segment.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../support/tier/memory-store.ts';
import { imageOf, ledBy, NOW_MS, TOPIC_ID, TOPIC_RECORD } from '../../broker/backup/backup-samples.ts';

export const PARTITION = { topic: 'orders', topicId: TOPIC_ID, partition: 0 };
export const FIRST_EPOCH = [{ epoch: 0, startOffset: 0 }];
const TIERED = { resourceType: 2, resourceName: 'orders', name: 'remote.storage.enable', value: 'true' };
const image = imageOf([TOPIC_RECORD, ledBy(1), metadataRecord('ConfigRecord', TIERED)]);

interface SegmentSample {
  /** All epochs of the log. */
  readonly epochs?: readonly EpochEntry[];
  readonly producers?: readonly ProducerStateEntry[];
  /** The value of each record. */
  readonly value?: string;
  /** The batches, in place of one for each offset. */
  readonly log?: Buffer;
  readonly changedMs?: number;
  readonly indexes?: Partial<SegmentIndexFiles>;
}

/** A store with remote segments of the tiered partition `orders-0`. */
export class SampleTier {
  readonly store = new MemoryStore();
  readonly layout = new AivenLayout(this.store, '', 1024);
  readonly random = new ManualRuntime().random;

  /** Stores a segment with one batch for each offset. */
  async add(startOffset: number, nextOffset: number, sample: SegmentSample = {}): Promise<RemoteSegment> {
    const { epochs = FIRST_EPOCH, producers = [], value = 'own', changedMs = NOW_MS } = sample;
    const log =
      sample.log ??
      Buffer.concat(
        Array.from({ length: nextOffset - startOffset }, (_, index) => {
          const baseOffset = startOffset + index;
          const builder = new RecordBatchBuilder({
            baseOffset,
            partitionLeaderEpoch: epochAt(epochs, baseOffset)!,
          });
          builder.append({ timestamp: NOW_MS, key: null, value: Buffer.from(value) });
          return builder.build();
        }),
      );
    const known = epochs.filter(each => each.startOffset < nextOffset);
    const segment: RemoteSegment = {
      partition: PARTITION,
      id: randomUuid(size => this.random.bytes(size)),
      startOffset,
      endOffset: nextOffset - 1,
      maxTimestamp: NOW_MS,
      sizeInBytes: log.length,
      epochs: [
        { epoch: epochAt(epochs, startOffset)!, startOffset },
        ...known.filter(each => each.startOffset > startOffset),
      ],
      isTxnIndexEmpty: true,
      customMetadata: null,
      brokerId: 1,
      changedMs,
      state: SegmentState.COPY_FINISHED,
    };
    const read = async (target: Buffer, position: number) => void log.copy(target, 0, position);
    await this.layout.write(
      segment,
      { sizeInBytes: log.length, read },
      {
        offsets: Buffer.alloc(0),
        times: Buffer.alloc(0),
        producerSnapshot: ProducerSnapshotFile.format(producers, producers.length),
        leaderEpochs: formatEpochs(known),
        transactions: undefined,
        ...sample.indexes,
      },
    );
    return segment;
  }

  /** Replaces the object of a segment that has this ending. */
  async change({ id }: RemoteSegment, ending: string, edit: (bytes: Buffer) => Buffer): Promise<void> {
    const { key } = (await this.store.list('')).find(each => each.key.endsWith(id + ending))!;
    await this.store.put(key, edit(Buffer.from(await this.store.get(key, Infinity))));
  }

  async plan(backedUp: PartitionEntry | undefined, more: Partial<RestoreSource> = {}) {
    const entries = new Map(backedUp && [[entryKey(backedUp), backedUp]]);
    const source: RestoreSource = {
      segments: this.layout,
      folder: new BackupFolder(this.store, '', 'a'),
      backups: ['a'],
      survey: { objects: [], manifests: [], entries, corrupt: [] },
      image,
      newestMs: NOW_MS,
      isEarlier: false,
      corrupt: new Set(),
      lost: [],
      deleted: new Set(),
      emptyUntil: new Map(),
      ...more,
    };
    const plan = await planPartition(source, PARTITION, image.topics.partition('orders', 0)!);
    return { source, plan, range: [plan.logStartOffset, plan.baseOffset, plan.endOffset] };
  }
}
