import { add64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { isNoRoom } from '../../log/disk/log-dir-space.ts';
import type { OffsetAndEpoch, RaftClient, SnapshotWriter } from '../../raft/raft-client.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { MetadataDelta } from '../image/metadata-delta.ts';
import type { MetadataImage } from '../image/metadata-image.ts';
import type { LoaderManifest, MetadataPublisher } from './metadata-publisher.ts';
import type { MetadataRecord } from '../records/metadata-record.ts';
import { encodeMetadataRecord } from '../records/metadata-record-serde.ts';

/** The records per snapshot batch and per event loop turn: a few ms of work. */
const RECORDS_PER_BATCH = 1000;

export interface SnapshotGeneratorOptions {
  /** `metadata.log.max.record.bytes.between.snapshots` */
  readonly maxBytesBetweenSnapshots: number;
  /** `metadata.log.max.snapshot.interval.ms`; 0 disables time-based snapshots. */
  readonly maxIntervalMs: number;
}

/**
 * Writes a snapshot when the log has grown enough or enough time has passed since the last one. The image is immutable,
 * so the work is spread over many event loop turns. As in Kafka, the interval is checked only when metadata changes: an
 * idle cluster writes no snapshots.
 */
export class SnapshotGenerator implements MetadataPublisher {
  readonly name = 'snapshot-generator';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly raftClient: Pick<RaftClient, 'createSnapshot'>;
  private readonly options: SnapshotGeneratorOptions;
  private bytesSince = 0;
  private lastMs: number;
  private writer: SnapshotWriter | undefined;
  private image: MetadataImage | undefined;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    raftClient: Pick<RaftClient, 'createSnapshot'>,
    options: SnapshotGeneratorOptions,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('snapshot-generator');
    this.raftClient = raftClient;
    this.options = options;
    this.lastMs = runtime.clock.monotonicMs();
  }

  onMetadataUpdate(_delta: MetadataDelta, image: MetadataImage, manifest: LoaderManifest): void {
    const now = this.runtime.clock.monotonicMs();
    if (manifest.source === 'snapshot') {
      this.bytesSince = 0;
      this.lastMs = now;
    }
    this.bytesSince += manifest.source === 'log' ? manifest.sizeInBytes : 0;
    this.image = image;
    const { maxBytesBetweenSnapshots, maxIntervalMs } = this.options;
    const large = this.bytesSince >= maxBytesBetweenSnapshots;
    const old = maxIntervalMs > 0 && now - this.lastMs >= maxIntervalMs;
    if (large || old) this.write();
  }

  close(): void {
    this.closed = true;
    this.writer?.abort();
    this.writer = undefined;
  }

  /** Starts a snapshot of the latest image, unless one is being written. */
  write(): void {
    const { image } = this;
    if (this.closed || this.writer !== undefined || image === undefined || image.highestOffset < 0) return;
    const { lastContainedOffset, lastContainedEpoch, lastContainedLogTimeMs } = image.provenance;
    this.bytesSince = 0;
    this.lastMs = this.runtime.clock.monotonicMs();
    const id = { offset: add64(lastContainedOffset, 1), epoch: lastContainedEpoch };
    let writer: SnapshotWriter | undefined;
    try {
      writer = this.raftClient.createSnapshot(id, lastContainedLogTimeMs);
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      this.logFailure(id, error);
    }
    if (writer === undefined) return;
    this.writer = writer;
    this.step(writer, image.records()[Symbol.iterator]());
  }

  private step(writer: SnapshotWriter, records: Iterator<MetadataRecord>): void {
    if (this.writer !== writer) return;
    const values: Buffer[] = [];
    let done = false;
    while (values.length < RECORDS_PER_BATCH) {
      const next = records.next();
      if (next.done === true) {
        done = true;
        break;
      }
      values.push(encodeMetadataRecord(next.value));
    }
    try {
      if (values.length > 0) writer.append(values);
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      this.finish(writer, error);
      return;
    }
    if (!done) {
      this.runtime.turns.background.wait(() => this.step(writer, records));
      return;
    }
    writer.freeze().then(
      () => this.finish(writer, undefined),
      (error: unknown) => this.finish(writer, error),
    );
  }

  private finish(writer: SnapshotWriter, error: unknown): void {
    if (this.writer === writer) this.writer = undefined;
    const { offset, epoch } = writer.snapshotId;
    if (error === undefined) this.logger.info('wrote a metadata snapshot', { offset, epoch });
    else this.logFailure(writer.snapshotId, error);
  }

  private logFailure({ offset, epoch }: OffsetAndEpoch, error: unknown): void {
    this.logger.error('could not write a metadata snapshot', { offset, epoch, error: String(error) });
  }
}
