import { add64, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { segmentName } from '../layout/segment-objects.ts';
import { isInLineage, Lineage, type ReplicaHistory } from '../lineage.ts';
import { CHUNK_BYTES } from '../read/range-cache.ts';
import type { RemoteReader } from '../read/remote-reader.ts';
import { SegmentCursor } from '../read/segment-cursor.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import { StoreError } from '../store/object-store.ts';
import type { ReplicaTerm } from './replica-term.ts';
import type { TierContext } from './tier-context.ts';

/** The segments of one partition that the store has, and that the catalog does not list as finished or deleted. */
export interface Unlisted {
  /** Complete, by start offset, and in the state COPY_FINISHED. */
  readonly segments: readonly RemoteSegment[];
  /** The message about the first segment that is left out as corrupt. */
  readonly corruption: string | undefined;
}

export interface Adoption {
  readonly adopted: readonly RemoteSegment[];
  /** Sentences for the operator, if segments were left out because they may be another cluster's. */
  readonly conflict: string | undefined;
}

/**
 * Writes segments to the catalog again that it has lost. A leader adopts a segment of the store if
 *
 * - it is complete, and this cluster has not deleted it;
 * - it has offsets above the log start that neither the leader's disk nor a listed segment has;
 * - it fits the leader epochs of the log;
 * - the catalog knows its copy as begun; or no two fitting segments have different records at the same offset, and
 *   either a backup names it as this cluster's, or the store shows no other cluster with the topic.
 *
 * The last rule is for clusters that were restored from the same backup: they use the same leader epochs.
 */
export class CatalogRebuild {
  private readonly context: TierContext;
  private readonly reader: RemoteReader;

  constructor(context: TierContext, reader: RemoteReader) {
    this.context = context;
    this.reader = reader;
  }

  /** `listed` are the partition's segments in the catalog. */
  async findUnlisted({ remote }: ReplicaTerm, listed: readonly RemoteSegment[]): Promise<Unlisted> {
    const settled = listed.filter(({ state }) => state !== SegmentState.COPY_STARTED);
    const known = new Map(settled.map(each => [each.id, each]));
    let corruption: string | undefined;
    const onCorrupt = (message: string): void => {
      corruption ??= message;
    };
    const stored = await this.context.store.list(remote.partition, id => known.get(id), onCorrupt);
    const unknown = stored.filter(({ id }) => !known.has(id));
    if (unknown.length === 0) return { segments: [], corruption };
    const isDeleted = await this.context.readDeletions();
    return { segments: unknown.filter(each => !isDeleted(each)), corruption };
  }

  async adopt(
    term: ReplicaTerm,
    listed: readonly RemoteSegment[],
    unlisted: readonly RemoteSegment[],
    history: ReplicaHistory,
  ): Promise<Adoption> {
    const { log, remote } = term;
    const { life } = log;
    const present = listed.filter(({ id }) => !remote.evidence.lost.has(id));
    const [lineage, sound] = [new Lineage(listed, history), new Lineage(present, history)];
    const begun = new Set(listed.map(({ id }) => id));
    const fitting = unlisted.filter(
      each => each.endOffset >= log.logStartOffset && isInLineage(each, history),
    );
    const needed = fitting.filter(({ id, startOffset, endOffset }) => {
      // Only a copy that this cluster has begun may stand in for a lost segment, with which nothing can be compared.
      const missing = (begun.has(id) ? sound : lineage).firstMissingFrom(
        max64(startOffset, log.logStartOffset),
      );
      return missing <= endOffset && missing < log.localLogStartOffset;
    });
    if (needed.length === 0) return { adopted: [], conflict: undefined };
    const conflict = await this.firstConflict(fitting, sound.segments, new Set(needed.map(({ id }) => id)));
    const unbegun = needed.filter(({ id }) => !begun.has(id));
    const origins = unbegun.length > 0 ? await this.context.readOrigins(remote.partition) : undefined;
    const doubtful = new Set(
      origins?.hasRelatives ? unbegun.filter(({ id }) => !origins.ownIds.has(id)) : [],
    );
    const adopted = needed.filter(
      each => begun.has(each.id) || (conflict === undefined && !doubtful.has(each)),
    );
    term.check();
    if (log.life === life && adopted.length > 0) await this.context.catalog.adopt(remote.partition, adopted);
    const [stranger] = doubtful;
    const doubt =
      stranger &&
      `The segment ${segmentName(stranger)} fits, but may be that of another cluster with this topic: no backup names it ` +
        "as this cluster's. Restore the records from a backup, or let consumers continue after them.";
    return { adopted, conflict: conflict ?? doubt };
  }

  /** Compares the overlaps: all batches if one of the two segments is `needed`, and otherwise the last one. */
  private async firstConflict(
    unlisted: readonly RemoteSegment[],
    listed: readonly RemoteSegment[],
    needed: ReadonlySet<Uuid>,
  ): Promise<string | undefined> {
    const trusted = new Set(listed);
    const all = [...listed, ...unlisted].sort((a, b) => Number(a.startOffset) - Number(b.startOffset));
    for (const [slot, one] of all.entries()) {
      for (let next = slot + 1; next < all.length && all[next]!.startOffset <= one.endOffset; next++) {
        const other = all[next]!;
        if (trusted.has(one) && trusted.has(other)) continue;
        const to = min64(one.endOffset, other.endOffset);
        const from =
          needed.has(one.id) || needed.has(other.id) ? max64(one.startOffset, other.startOffset) : to;
        const difference = await this.difference(one, other, from, to);
        if (difference === undefined) continue;
        return (
          `The segments ${segmentName(one)} and ${segmentName(other)} in the store disagree (${difference}). ` +
          'Move corrupt segments, and those that another restored cluster has written, out of the store.'
        );
      }
    }
    return undefined;
  }

  private async difference(
    one: RemoteSegment,
    other: RemoteSegment,
    from: Offset,
    to: Offset,
  ): Promise<string | undefined> {
    const [left, right] = [this.batchesOf(one, from, to), this.batchesOf(other, from, to)];
    try {
      for (;;) {
        const [a, b] = [(await left.next()).value, (await right.next()).value];
        if (a === undefined && b === undefined) return undefined;
        if (a?.offset === b?.offset && a?.crc === b?.crc) continue;
        return `they have different records at offset ${min64(a?.offset ?? to, b?.offset ?? to)}`;
      }
    } catch (error) {
      if (!(error instanceof StoreError) || error.failure !== 'corrupt') throw error;
      return error.message;
    }
  }

  /** The batches with offsets from `from` to `to`, both inclusive. */
  private async *batchesOf(
    segment: RemoteSegment,
    from: Offset,
    to: Offset,
  ): AsyncGenerator<{ offset: Offset; crc: number }, undefined> {
    const cursor = await SegmentCursor.before(this.reader, segment, from);
    for (let next: Offset = 0; next <= to;) {
      const read = await cursor.next(CHUNK_BYTES);
      if (read === undefined) return;
      const wanted = read.batches.filter(batch => batch.lastOffset >= from && batch.baseOffset <= to);
      const summaries = wanted.map(({ baseOffset, crc }) => ({ offset: baseOffset, crc }));
      next = add64(read.batches.at(-1)!.lastOffset, 1);
      read.memory.release();
      yield* summaries;
    }
  }
}
