import type { Uuid } from '../../common/base/uuid.ts';
import type { Clock } from '../../common/runtime/runtime.ts';
import type { SegmentCatalog } from './catalog/segment-catalog.ts';
import type { SegmentStore } from './layout/segment-store.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from './remote-segment.ts';

/** The time that a replica has from its check of a segment to the deletion of the local copy. */
const RECENT_MS = 10_000;
const SUSPICION_PAUSE_MS = 1_000;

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
  /** The wanted segments whose local copies are due. No other check confirms a segment. */
  private readonly due = new Set<Uuid>();
  private suspectedMs = Number.NEGATIVE_INFINITY;

  constructor(partition: TopicIdPartition, source: EvidenceSource) {
    this.partition = partition;
    this.source = source;
  }

  /** Whether a thorough check has found `segment` lately. If not, the segment waits for one. */
  isConfirmed(segment: RemoteSegment): boolean {
    const seenMs = this.seenMs.get(segment.id);
    if (seenMs !== undefined && this.source.clock.monotonicMs() - seenMs <= RECENT_MS) return true;
    this.due.add(segment.id);
    this.want(segment);
    return false;
  }

  /** Has `segment` checked. Calls that follow each other closely are ignored. */
  suspect(segment: RemoteSegment): void {
    const nowMs = this.source.clock.monotonicMs();
    if (nowMs - this.suspectedMs < SUSPICION_PAUSE_MS) return;
    this.suspectedMs = nowMs;
    this.want(segment);
  }

  private want(segment: RemoteSegment): void {
    if (this.wanted.has(segment.id) || this.lost.has(segment.id)) return;
    this.wanted.set(segment.id, segment);
    this.source.onWanted();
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
        if (this.due.has(id)) this.seenMs.set(id, nowMs);
      }
      if (!isThorough && reason === undefined) continue;
      this.wanted.delete(id);
      this.due.delete(id);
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
