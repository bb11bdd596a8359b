import type { Uuid } from '../../../src/common/base/uuid.ts';
import { Errors, KafkaError } from '../../../src/common/protocol/errors.ts';
import {
  type CatalogRecord,
  decodeCatalogRecord,
  encodeCatalogRecord,
  finishedSegmentRecords,
} from '../../../src/broker/tiered/catalog/catalog-records.ts';
import type {
  PartitionDeletion,
  PartitionSegments,
  SegmentCatalog,
} from '../../../src/broker/tiered/catalog/segment-catalog.ts';
import { SegmentTable } from '../../../src/broker/tiered/catalog/segment-table.ts';
import type {
  RemoteSegment,
  SegmentState,
  TopicIdPartition,
} from '../../../src/broker/tiered/remote-segment.ts';

/** The catalog's records and state machine, without the topic. Several managers may share one. */
export class MemoryCatalog implements SegmentCatalog {
  /** Every record that was stored, also those that changed nothing. */
  readonly records: CatalogRecord[] = [];
  /** While false, {@link of} returns `undefined` and the asynchronous methods reject. */
  isLoaded = true;
  readonly isStarting = false;
  /** Runs before each write. It may wait, or throw so that the write fails without effect. */
  beforeWrite: ((records: readonly CatalogRecord[]) => void | Promise<void>) | undefined;
  /** Runs after each write. If it throws, the write has taken effect and its answer is lost. */
  afterWrite: ((records: readonly CatalogRecord[]) => void | Promise<void>) | undefined;
  private table = new SegmentTable();
  private readonly wallMs: () => number;

  constructor(wallMs: () => number = () => 0) {
    this.wallMs = wallMs;
  }

  get problem(): string | undefined {
    return this.isLoaded ? undefined : 'the catalog is not loaded';
  }

  of(partition: TopicIdPartition): PartitionSegments | undefined {
    return this.isLoaded ? this.table.entryOf(partition).view : undefined;
  }

  partitions(): TopicIdPartition[] {
    return [...this.table.entries()].filter(each => this.isLoaded && each.isLive).map(each => each.partition);
  }

  async catchUp(): Promise<void> {
    if (!this.isLoaded) throw new KafkaError(Errors.REQUEST_TIMED_OUT, this.problem);
  }

  add(segment: RemoteSegment): Promise<void> {
    return this.write([{ ...segment, type: 'segment' }]);
  }

  adopt(_partition: TopicIdPartition, segments: readonly RemoteSegment[]): Promise<void> {
    return this.write(segments.flatMap(finishedSegmentRecords));
  }

  update(partition: TopicIdPartition, ids: readonly Uuid[], state: SegmentState): Promise<void> {
    return this.write(this.table.entryOf(partition).updates(ids, state, 1, this.wallMs()));
  }

  updateDeletion(partition: TopicIdPartition, state: PartitionDeletion): Promise<void> {
    return this.write([{ type: 'deletion', partition, state, brokerId: 1, changedMs: this.wallMs() }]);
  }

  /** Stores a segment in the state COPY_FINISHED at once, without the hooks. */
  addFinished(segment: RemoteSegment): void {
    this.store(finishedSegmentRecords(segment));
  }

  /** Loses the records for which `isLost` holds, and all that the brokers remember of them. */
  lose(isLost: (record: CatalogRecord) => boolean = () => true): void {
    this.table = new SegmentTable();
    this.store(this.records.splice(0).filter(record => !isLost(record)));
  }

  private async write(records: readonly CatalogRecord[]): Promise<void> {
    await this.catchUp();
    await this.beforeWrite?.(records);
    this.store(records);
    await this.afterWrite?.(records);
  }

  private store(records: readonly CatalogRecord[]): void {
    for (const record of records.map(encodeCatalogRecord).map(decodeCatalogRecord)) {
      this.records.push(record);
      this.table.entryOf(record.partition).apply(record);
    }
  }
}
