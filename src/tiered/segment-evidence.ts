import type { Uuid } from '../base/uuid.ts';
import type { Clock } from '../runtime/runtime.ts';
import type { SegmentCatalog } from './catalog/segment-catalog.ts';
import type { SegmentStore } from './layout/segment-store.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from './remote-segment.ts';

/** A segment that was seen in the store counts as present for this long. */
const RECENT_MS = 10_000;

export interface EvidenceSource {
  readonly clock: Clock;
  readonly store: SegmentStore;
  readonly catalog: SegmentCatalog;
  /** Called when a segment begins to wait for a check. */
  readonly onWanted: () => void;
}

/**
 * The results of one replica's checks of the store. The catalog tells only that a segment was stored once. A lifecycle
 * rule or a mistake may have removed it since, and this broker may see another store than the leader does.
 */
export class SegmentEvidence {
  /** The reason for each finished segment that the store lacks. A change replaces the map. */
  lost: ReadonlyMap<Uuid, string> = new Map();
  private readonly partition: TopicIdPartition;
  private readonly source: EvidenceSource;
  /** Monotonic clock. */
  private readonly seenMs = new Map<Uuid, number>();
  private readonly wanted = new Map<Uuid, RemoteSegment>();

  constructor(partition: TopicIdPartition, source: EvidenceSource) {
    this.partition = partition;
    this.source = source;
  }

  /** Whether a thorough check has found `segment` lately. If not, the segment waits for one. */
  isConfirmed(segment: RemoteSegment): boolean {
    const seenMs = this.seenMs.get(segment.id);
    if (seenMs !== undefined && this.source.clock.monotonicMs() - seenMs <= RECENT_MS) return true;
    if (this.wanted.has(segment.id) || this.lost.has(segment.id)) return false;
    this.wanted.set(segment.id, segment);
    this.source.onWanted();
    return false;
  }

  /** Has `segment` checked, unless that has happened lately. */
  suspect(segment: RemoteSegment): void {
    this.isConfirmed(segment);
  }

  /** Up to `limit` of the segments that wait for a check, the earliest request first. */
  waiting(limit: number): RemoteSegment[] {
    return [...this.wanted.values()].slice(0, limit);
  }

  /** Looks for `segments` in the store; see `SegmentStore.findLost`. Returns those that were not known to be lost. */
  async check(segments: readonly RemoteSegment[], isThorough: boolean): Promise<RemoteSegment[]> {
    const { store, catalog, clock } = this.source;
    const found = await store.findLost(segments, isThorough);
    const nowMs = clock.monotonicMs();
    const isNews = ({ id }: RemoteSegment): boolean => found.has(id) && !this.lost.has(id);
    // The leader may have deleted the segment a moment ago.
    if (segments.some(isNews)) await catalog.catchUp(this.partition);
    const news = segments.filter(isNews);
    for (const [id, seenMs] of this.seenMs) if (nowMs - seenMs > RECENT_MS) this.seenMs.delete(id);
    const lost = new Map(this.lost);
    for (const { id } of segments) {
      const reason = found.get(id);
      if (reason !== undefined) {
        lost.set(id, reason);
        this.seenMs.delete(id);
      } else if (isThorough) {
        lost.delete(id);
        this.seenMs.set(id, nowMs);
      }
      if (isThorough || reason !== undefined) this.wanted.delete(id);
    }
    if (lost.size === 0 && this.lost.size === 0) return [];
    const stored = catalog.of(this.partition);
    if (stored !== undefined) {
      // The objects of a deleted topic go before the states of its segments change.
      const kept = stored.deletion === undefined ? stored.segments : [];
      const ids = new Set(
        kept.filter(({ state }) => state === SegmentState.COPY_FINISHED).map(({ id }) => id),
      );
      for (const id of lost.keys()) if (!ids.has(id)) lost.delete(id);
    }
    this.lost = lost;
    return news.filter(({ id }) => lost.has(id));
  }
}
