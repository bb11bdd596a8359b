import { add64 } from '../../../common/base/int64.ts';
import { randomUuid, type Uuid } from '../../../common/base/uuid.ts';
import type { ClosedSegment, SegmentUpload } from '../local/segment-upload.ts';
import { tierOf } from '../local/log-tier.ts';
import { isInLineage } from '../lineage.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import type { ObjectSource } from '../store/object-store.ts';
import type { UploadQuota } from './upload-quota.ts';
import { isUploadEnabled, nextToUpload } from './upload-rules.ts';
import { type ReplicaTerm, Superseded } from './replica-term.ts';
import type { TierContext } from './tier-context.ts';

/**
 * Uploads the closed segments of leaders to the tier. Each attempt has a new id:
 *
 *     COPY_STARTED is committed -> the objects are stored -> COPY_FINISHED is committed
 *
 * So the catalog knows every object, and a crash at any point leaves only an unfinished upload for the next leader.
 */
export class SegmentUploader {
  private readonly context: TierContext;
  private readonly quota: UploadQuota;
  private readonly uploading = new Set<Uuid>();

  constructor(context: TierContext, quota: UploadQuota) {
    this.context = context;
    this.quota = quota;
  }

  /** Whether this process may still write objects of a segment. */
  isUploading(id: Uuid): boolean {
    return this.uploading.has(id);
  }

  hasWork(term: ReplicaTerm): boolean {
    return this.mayUpload(term) && (term.uploaded !== undefined || this.next(term) !== undefined);
  }

  /** Uploads one segment. Returns false if none is due. */
  async step(term: ReplicaTerm): Promise<boolean> {
    if (!this.mayUpload(term)) return false;
    if (term.uploaded === undefined) {
      const next = this.next(term);
      if (next === undefined) return false;
      // A sample, so that a busy partition notices a wiped or a wrong store before the next survey.
      const [before] = term.remote.soundLineage!.chain.slice(-1);
      if (before !== undefined && before.endOffset >= term.log.logStartOffset)
        term.remote.evidence.suspect(before);
      const upload = await tierOf(term.log).openUpload(next.baseOffset);
      if (upload === undefined) return false;
      try {
        term.uploaded = { segment: await this.upload(term, upload), mayBeFinished: false };
      } finally {
        upload.close();
      }
    }
    await this.finish(term, term.uploaded);
    return true;
  }

  private mayUpload(term: ReplicaTerm): boolean {
    const { log } = term;
    // Each segment carries the leader epochs before it, so wait for their repair, unless that has failed for good.
    const hasHistory = tierOf(log).hasAllEpochs || term.lastingGap !== undefined;
    return (
      term.isLeader &&
      term.isCurrent &&
      isUploadEnabled(log.config) &&
      hasHistory &&
      !this.context.isReadOnly()
    );
  }

  private check(term: ReplicaTerm): void {
    if (!this.mayUpload(term)) throw new Superseded();
  }

  private next({ log, remote: { soundLineage: lineage } }: ReplicaTerm): ClosedSegment | undefined {
    return lineage && nextToUpload(log, lineage, this.context.runtime.clock.wallMs());
  }

  private async upload(term: ReplicaTerm, upload: SegmentUpload): Promise<RemoteSegment> {
    const { catalog, store } = this.context;
    this.check(term);
    const segment = this.describe(term, upload);
    const source: ObjectSource = {
      sizeInBytes: upload.sizeInBytes,
      read: async (target, position) => {
        await this.quota.take(target.length, () => this.check(term));
        await upload.read(target, position);
      },
    };
    await catalog.add(segment);
    this.uploading.add(segment.id);
    try {
      this.check(term);
      await store.write(segment, source, upload.indexes);
      this.check(term);
      return segment;
    } catch (error) {
      await this.abandon(term, segment);
      throw error;
    } finally {
      this.uploading.delete(segment.id);
    }
  }

  private describe({ log, remote }: ReplicaTerm, upload: SegmentUpload): RemoteSegment {
    const { runtime, brokerId } = this.context;
    const segment: RemoteSegment = {
      partition: remote.partition,
      id: randomUuid(size => runtime.random.bytes(size)),
      startOffset: upload.baseOffset,
      endOffset: add64(upload.nextOffset, -1),
      maxTimestamp: upload.maxTimestamp,
      sizeInBytes: upload.sizeInBytes,
      epochs: upload.epochs,
      isTxnIndexEmpty: upload.indexes.transactions === undefined,
      customMetadata: null,
      brokerId,
      changedMs: runtime.clock.wallMs(),
      state: SegmentState.COPY_STARTED,
    };
    if (upload.nextOffset <= log.logStartOffset) throw new Superseded();
    // Such a segment would never count as copied, and would be uploaded again without end.
    if (!isInLineage(segment, { epochs: log.epochEntries, logEndOffset: log.logEndOffset })) {
      throw new Error(
        `the leader epochs of segment ${upload.baseOffset} disagree with those of ${log.directory}`,
      );
    }
    return segment;
  }

  /** Gives up an attempt for which COPY_FINISHED was not sent. */
  private async abandon(term: ReplicaTerm, segment: RemoteSegment): Promise<void> {
    term.failedUploads = [...term.failedUploads, segment.id];
    if (term.isCurrent) return;
    // The next leader removes the attempt too, but may have done so before the last object was written.
    await this.context.store.remove(segment).catch(() => {});
  }

  private async finish(term: ReplicaTerm, uploaded: NonNullable<ReplicaTerm['uploaded']>): Promise<void> {
    const { catalog, store, totals, logger } = this.context;
    const { segment } = uploaded;
    const { partition, id, startOffset, endOffset, sizeInBytes } = segment;
    if (!uploaded.mayBeFinished) {
      await catalog.catchUp(partition);
      const stored = catalog.of(partition)?.segments.findLast(each => each.id === id);
      if (stored?.state !== SegmentState.COPY_STARTED || !term.isCurrent) {
        // Another leader has deleted the attempt during the upload, or will delete it.
        if (!this.context.isOnProbation()) await store.remove(segment);
        term.uploaded = undefined;
        throw new Superseded();
      }
    }
    // If this write fails it may still take effect. It is repeated, and the objects stay.
    uploaded.mayBeFinished = true;
    await catalog.update(partition, [id], SegmentState.COPY_FINISHED);
    term.uploaded = undefined;
    totals.copiedSegments++;
    totals.copiedBytes += sizeInBytes;
    logger.info('copied a segment to the tier', {
      partition: term.name,
      startOffset,
      endOffset,
      bytes: sizeInBytes,
    });
  }
}
