import { add64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { CommittedBatch, LeaderAndEpoch, RaftListener, SnapshotReader } from '../../raft/raft-client.ts';
import { MetadataBatchLoader } from './metadata-batch-loader.ts';
import { MetadataDelta } from '../image/metadata-delta.ts';
import { MetadataImage } from '../image/metadata-image.ts';
import type { LoaderManifest, MetadataPublisher } from './metadata-publisher.ts';

/** The Raft state that the loader needs besides the listener callbacks. */
export interface MetadataLogState {
  /** Exclusive; `undefined` until it is known after a start. */
  highWatermark(): Offset | undefined;
}

/**
 * Builds images from committed records and passes them to the publishers. After startup nothing is published until the
 * loader reaches the high watermark, so that no publisher acts on stale metadata. The first update then leads from the
 * empty image to the current one.
 */
export class MetadataLoader implements RaftListener {
  /** The last offset in the latest snapshot that was loaded. */
  snapshotOffset: Offset = -1;
  private readonly logger: Logger;
  private readonly log: MetadataLogState;
  private readonly batchLoader = new MetadataBatchLoader(MetadataImage.EMPTY);
  private readonly publishers: MetadataPublisher[] = [];
  private current = MetadataImage.EMPTY;
  /** Leads from the empty image to the current one. The publishers that are added late share it. */
  private wholeDelta: MetadataDelta | undefined;
  private caughtUp = false;
  private source: LoaderManifest['source'] = 'log';
  private leaderAndEpoch: LeaderAndEpoch | undefined;
  private readonly readWaits = new Set<{ readonly endOffset: () => Offset; readonly resolve: () => void }>();

  constructor(logger: Logger, log: MetadataLogState) {
    this.logger = logger.child('metadata-loader');
    this.log = log;
  }

  /** The last image that was published; the empty one before the first. */
  image(): MetadataImage {
    return this.current;
  }

  /** The offset of the last record that has been read. */
  get lastReadOffset(): Offset {
    return this.batchLoader.lastReadOffset;
  }

  /** Whether a transaction was left open at the end of what has been read. */
  get inTransaction(): boolean {
    return this.batchLoader.inTransaction;
  }

  /**
   * Adds a publisher at the end of the call order, or ahead of `before`. A publisher that is added late gets the
   * current image at once.
   */
  addPublisher(publisher: MetadataPublisher, before?: MetadataPublisher): void {
    const index = before === undefined ? -1 : this.publishers.indexOf(before);
    this.publishers.splice(index < 0 ? this.publishers.length : index, 0, publisher);
    if (!this.caughtUp) return;
    if (this.wholeDelta === undefined) {
      this.wholeDelta = new MetadataDelta(MetadataImage.EMPTY);
      for (const record of this.current.records()) this.wholeDelta.replay(record);
    }
    publisher.onMetadataUpdate(this.wholeDelta, this.current, {
      source: 'snapshot',
      batchCount: 0,
      sizeInBytes: 0,
    });
    if (this.leaderAndEpoch !== undefined) publisher.onControllerChange?.(this.leaderAndEpoch);
  }

  /**
   * Resolves with the first image, or when the loader shuts down before. The image may be old: without a leader, the
   * high watermark is the end of the local snapshot.
   */
  whenCaughtUp(): Promise<void> {
    return new Promise(resolve => {
      const publisher: MetadataPublisher = {
        name: 'caught-up',
        onMetadataUpdate: () => {
          this.removePublisher(publisher);
          resolve();
        },
        close: resolve,
      };
      this.addPublisher(publisher);
    });
  }

  /**
   * Resolves when all records below `endOffset()` are committed and published, or when the loader shuts down before.
   * The offset may decrease while the caller waits.
   */
  whenRead(endOffset: () => Offset): Promise<void> {
    return new Promise(resolve => {
      this.readWaits.add({ endOffset, resolve });
      this.endReadWaits();
    });
  }

  private endReadWaits(): void {
    for (const wait of this.readWaits) {
      if (!this.caughtUp || add64(this.batchLoader.lastReadOffset, 1) < wait.endOffset()) continue;
      this.readWaits.delete(wait);
      wait.resolve();
    }
  }

  removePublisher(publisher: MetadataPublisher): void {
    const index = this.publishers.indexOf(publisher);
    if (index >= 0) this.publishers.splice(index, 1);
  }

  handleCommit(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) this.batchLoader.loadBatch(batch);
    this.maybePublish();
  }

  handleLoadSnapshot(reader: SnapshotReader): void {
    const { offset, epoch } = reader.snapshotId;
    this.batchLoader.loadSnapshot(reader.batches(), {
      lastContainedOffset: sub64(offset, 1),
      lastContainedEpoch: epoch,
      lastContainedLogTimeMs: reader.lastContainedLogTimestamp,
    });
    this.logger.info('loaded a metadata snapshot', { offset, epoch });
    this.source = 'snapshot';
    this.snapshotOffset = sub64(offset, 1);
    this.maybePublish();
  }

  handleLeaderChange(leaderAndEpoch: LeaderAndEpoch): void {
    this.leaderAndEpoch = leaderAndEpoch;
    // A new leader learns its epoch's high watermark only now, if it had already read the whole log.
    this.maybePublish();
    for (const publisher of [...this.publishers]) publisher.onControllerChange?.(leaderAndEpoch);
  }

  beginShutdown(): void {
    for (const publisher of this.publishers.splice(0)) publisher.close?.();
    for (const { resolve } of this.readWaits) resolve();
    this.readWaits.clear();
  }

  private maybePublish(): void {
    this.publishIfDue();
    this.endReadWaits();
  }

  private publishIfDue(): void {
    const { lastReadOffset, lastContainedOffset } = this.batchLoader;
    if (!this.caughtUp) {
      const highWatermark = this.log.highWatermark();
      if (highWatermark === undefined || add64(lastReadOffset, 1) < highWatermark) return;
      this.caughtUp = true;
      this.logger.info('caught up with the metadata log', { offset: lastReadOffset });
    } else if (lastContainedOffset === this.current.highestOffset) {
      return;
    }
    const { image, delta, batchCount, sizeInBytes } = this.batchLoader.take();
    const manifest: LoaderManifest = { source: this.source, batchCount, sizeInBytes };
    this.source = 'log';
    this.current = image;
    this.wholeDelta = undefined;
    for (const publisher of [...this.publishers]) publisher.onMetadataUpdate(delta, image, manifest);
  }
}
