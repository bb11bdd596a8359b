import type { SegmentCatalog } from '../catalog/segment-catalog.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import { StoreError } from '../store/object-store.ts';
import type { SegmentStore } from './segment-store.ts';

/** The number of partitions whose segments are looked for. One segment may be missing for another reason. */
const SAMPLED_PARTITIONS = 8;

/** Whether the store has at least one of `segments`, sound or corrupt. */
export async function hasAnySegment(
  store: SegmentStore,
  segments: Iterable<RemoteSegment>,
): Promise<boolean> {
  for (const segment of new Set(segments)) {
    try {
      await (await store.open(segment)).index('leaderEpochs');
      return true;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (error.failure === 'corrupt') return true;
      if (error.failure !== 'not-found') throw error;
    }
  }
  return false;
}

/**
 * Whether `store` can be the store of the catalog: it has one of the catalog's segments, or the catalog has none.
 * Returns `undefined` if the catalog shows no segments and is not up to date.
 */
export async function isStoreOf(catalog: SegmentCatalog, store: SegmentStore): Promise<boolean | undefined> {
  const samples: RemoteSegment[] = [];
  for (const partition of catalog.partitions()) {
    const { segments, deletion } = catalog.of(partition)!;
    // The objects of a deleted topic go before the states of its segments change.
    if (deletion !== undefined) continue;
    const finished = segments.filter(({ state }) => state === SegmentState.COPY_FINISHED);
    if (finished.length > 0) samples.push(finished.at(-1)!, finished[0]!);
    if (samples.length === 2 * SAMPLED_PARTITIONS) break;
  }
  if (samples.length > 0) return hasAnySegment(store, samples);
  return catalog.problem === undefined ? true : undefined;
}
