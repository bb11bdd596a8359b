import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { LEADER_EPOCH_CHECKPOINT, offsetPrefix } from '../../../src/broker/log/format/log-file-names.ts';
import {
  type EpochEntry,
  formatEpochs,
  parseEpochs,
} from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { MetadataDelta } from '../../../src/broker/metadata/image/metadata-delta.ts';
import { type MetadataImage, NO_PROVENANCE } from '../../../src/broker/metadata/image/metadata-image.ts';
import {
  emptyPartitionChange,
  NO_LEADER,
  partitionRecord,
} from '../../../src/broker/metadata/image/partition-registration.ts';
import { type MetadataRecord, metadataRecord } from '../../../src/broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../src/broker/metadata/records/metadata-record-serde.ts';
import { QUORUM_STATE_FILE } from '../../../src/broker/quorum/metadata-log-names.ts';
import { snapshotFileName } from '../../../src/broker/quorum/snapshot-files.ts';
import { formatElectionState } from '../../../src/broker/raft/storage/quorum-state-store.ts';
import { encodeControlBatch, encodeDataBatch } from '../../../src/broker/raft/storage/raft-batch.ts';
import { encodeSnapshot } from '../../../src/broker/raft/storage/snapshot-file.ts';
import { VoterSet } from '../../../src/broker/raft/voter-set.ts';
import { writeInt64 } from '../../../src/common/base/int64.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { randomUuid } from '../../../src/common/base/uuid.ts';
import { endOf, readMetadataCopy, replay } from '../../../src/programs/nodes/recovery/metadata-copy.ts';
import { DAY_MS, type History, startOfTerm } from './history.ts';

/* The defaults of `metadata.max.idle.interval.ms`, `metadata.log.max.snapshot.interval.ms` and `metadata.log.segment.ms`. */
const IDLE_MS = 500;
const SNAPSHOT_MS = 3_600_000;
const SEGMENT_MS = 7 * DAY_MS;
const INDEX_INTERVAL_BYTES = 4096;
const PRODUCER_ID_BLOCK = 1000;
const NO_OP = encodeMetadataRecord(metadataRecord('NoOpRecord', {}));

const runtime = new NodeRuntime();

/** The first id that no producer has got yet. */
export function firstProducerIdOf({ producerIds }: MetadataImage): number {
  return Math.max(0, Number(producerIds.nextProducerId));
}

/** A segment with its indexes, to which batches of one size and one time are added together. */
class Segment {
  private readonly prefix: string;
  private readonly baseOffset: number;
  private readonly file: number;
  private readonly offsets: Buffer[] = [];
  private readonly times: Buffer[] = [];
  private position = 0;
  private indexedPosition = 0;
  private latestMs = -1;

  constructor(folder: string, baseOffset: number) {
    this.prefix = join(folder, offsetPrefix(baseOffset));
    this.baseOffset = baseOffset;
    this.file = openSync(`${this.prefix}.log`, 'w');
  }

  /** Writes `count` copies of `batch`, which has `records` offsets, from `offset` on. */
  add(batch: Buffer, offset: number, records: number, timeMs: number, count = 1): void {
    const bytes = Buffer.alloc(batch.length * count, batch);
    for (let slot = 0; slot < count; slot++) {
      const at = slot * batch.length;
      writeInt64(bytes, at, offset + slot * records);
      const relative = offset + (slot + 1) * records - 1 - this.baseOffset;
      if (timeMs > this.latestMs) {
        const entry = Buffer.alloc(12);
        writeInt64(entry, 0, timeMs);
        entry.writeInt32BE(relative, 8);
        this.times.push(entry);
        this.latestMs = timeMs;
      }
      if (this.position + at - this.indexedPosition <= INDEX_INTERVAL_BYTES) continue;
      this.indexedPosition = this.position + at;
      const entry = Buffer.allocUnsafe(8);
      entry.writeInt32BE(relative, 0);
      entry.writeInt32BE(this.indexedPosition, 4);
      this.offsets.push(entry);
    }
    this.position += writeSync(this.file, bytes);
  }

  close(): void {
    closeSync(this.file);
    writeFileSync(`${this.prefix}.index`, Buffer.concat(this.offsets));
    writeFileSync(`${this.prefix}.timeindex`, Buffer.concat(this.times));
  }
}

/** The metadata log in the folder of a stopped node, which grows by a history. */
export class MetadataHistory {
  /** The metadata at the end of the log. */
  image: MetadataImage;
  offset: number;
  epoch: number;
  private readonly folder: string;
  private readonly dynamicVoters: VoterSet | undefined;
  private delta: MetadataDelta;
  private segment: Segment | undefined;
  private timeMs = 0;

  constructor(folder: string) {
    const copy = readMetadataCopy(runtime.disk, folder);
    const { image, voters } = replay(copy);
    this.folder = folder;
    this.image = image;
    this.delta = new MetadataDelta(image);
    this.dynamicVoters = voters;
    this.offset = Number(endOf(copy).offset);
    this.epoch = endOf(copy).epoch;
  }

  /**
   * Each term raises the leader epoch of every partition by one. Only the brokers and voters in `present` lead and are in
   * sync, and they stop at the end.
   */
  append(history: History, endMs: number, present: readonly number[], voterIds: readonly number[]): void {
    const path = join(this.folder, LEADER_EPOCH_CHECKPOINT);
    const epochs: EpochEntry[] = parseEpochs(readFileSync(path), path).filter(
      ({ startOffset }) => startOffset < this.offset,
    );
    const { topics } = this.image;
    const firstProducerId = firstProducerIdOf(this.image);
    const changeAll = (change: (replicas: number[]) => object): MetadataRecord[] =>
      [...topics.topics()].flatMap(({ id, partitions }) =>
        partitions.map(({ replicas }, index) => {
          const data = {
            ...emptyPartitionChange(id, index),
            ...change(replicas.filter(each => present.includes(each))),
          };
          return metadataRecord('PartitionChangeRecord', data, 2);
        }),
      );
    const voters = voterIds.filter(id => present.includes(id));
    let [segmentMs, snapshotMs] = [-Infinity, startOfTerm(history, 0, endMs)];
    // The last leader before the history may have begun an epoch without a record.
    this.epoch += 10;
    for (let term = 0; term < history.terms; term++) {
      this.timeMs = startOfTerm(history, term, endMs);
      if (this.timeMs - segmentMs >= SEGMENT_MS) {
        this.segment?.close();
        this.segment = new Segment(this.folder, this.offset);
        segmentMs = this.timeMs;
      }
      epochs.push({ epoch: ++this.epoch, startOffset: this.offset });
      const leaderId = voters[term % voters.length]!;
      const change = { type: 'leaderChange', leaderId, voters: voterIds, grantingVoters: voters } as const;
      this.add(encodeControlBatch([change], this.position), 1);
      this.commit(changeAll(isr => ({ leader: isr[term % isr.length], isr, eligibleLeaderReplicas: [] })));
      const nextProducerId = firstProducerId + (term + 1) * PRODUCER_ID_BLOCK;
      this.commit([
        metadataRecord('ProducerIdsRecord', { brokerId: present[0]!, brokerEpoch: 0, nextProducerId }),
      ]);
      if (history.terms > 1) this.createAndDeleteTopic(`gone-${term}`);
      const idleMs = startOfTerm(history, term + 1, endMs) - this.timeMs;
      this.add(encodeDataBatch([NO_OP], this.position), 1, Math.floor(idleMs / IDLE_MS));
      if (this.timeMs - snapshotMs < SNAPSHOT_MS) continue;
      this.writeSnapshot();
      snapshotMs += SNAPSHOT_MS;
    }
    this.commit(changeAll(elr => ({ leader: NO_LEADER, isr: [], eligibleLeaderReplicas: elr })));
    this.segment!.close();
    writeFileSync(path, formatEpochs(epochs));
    const election = { epoch: this.epoch, leaderId: undefined, votedKey: undefined };
    const state = formatElectionState(
      election,
      this.kraftVersion,
      this.dynamicVoters ?? VoterSet.ofIds(voterIds),
    );
    writeFileSync(join(this.folder, QUORUM_STATE_FILE), state);
  }

  private get kraftVersion(): number {
    return this.dynamicVoters === undefined ? 0 : 1;
  }

  private get position() {
    return { baseOffset: this.offset, epoch: this.epoch, timestamp: this.timeMs };
  }

  private createAndDeleteTopic(name: string): void {
    const topicId = randomUuid(randomBytes);
    const [model] = this.image.topics.topics();
    this.commit([
      metadataRecord('TopicRecord', { name, topicId }),
      metadataRecord('PartitionRecord', partitionRecord(topicId, 0, model!.partitions[0]!, 2), 2),
    ]);
    this.commit([metadataRecord('RemoveTopicRecord', { topicId })]);
  }

  private commit(records: readonly MetadataRecord[]): void {
    for (const record of records) this.delta.replay(record);
    this.add(encodeDataBatch(records.map(encodeMetadataRecord), this.position), records.length);
  }

  private add(batch: Buffer, records: number, count = 1): void {
    this.segment!.add(batch, this.offset, records, this.timeMs, count);
    this.offset += records * count;
  }

  private writeSnapshot(): void {
    this.image = this.delta.apply(NO_PROVENANCE);
    this.delta = new MetadataDelta(this.image);
    const { offset, epoch, timeMs, kraftVersion } = this;
    const header = { lastContainedLogTimestamp: timeMs, kraftVersion, voters: this.dynamicVoters };
    const records = [...this.image.records()].map(encodeMetadataRecord);
    writeFileSync(
      join(this.folder, snapshotFileName({ offset, epoch })),
      encodeSnapshot(epoch, header, [records], () => timeMs),
    );
  }
}
