import { isCorruption } from '../../../broker/backup/format/backup-folder.ts';
import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { CorruptCheckpointError } from '../../../broker/log/disk/checkpoint-file.ts';
import { parseEpochs } from '../../../broker/log/state/leader-epoch-file-cache.ts';
import {
  CorruptSnapshotError,
  ProducerSnapshotFile,
} from '../../../broker/log/producers/producer-snapshot-file.ts';
import { OFFSET_INDEX_ENTRY_BYTES } from '../../../broker/log/segment/offset-index.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import type { IndexKind, SegmentStore } from '../../../broker/tiered/layout/segment-store.ts';
import { abortedFrom, isPlausibleIndex } from '../../../broker/tiered/read/remote-indexes.ts';
import type { RemoteSegment } from '../../../broker/tiered/remote-segment.ts';
import { StoreError } from '../../../broker/tiered/store/object-store.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { checkedBatchesOf } from '../source/segment-batches.ts';
import { outcomeOf } from '../cut/transaction-history.ts';

const READS_AT_ONCE = 4;
/** A sample has at least this number of segments, and at least this size. */
const SAMPLE_SEGMENTS = 3;
const SAMPLE_BYTES = 256 * 1024 * 1024;
const NO_INDEX = Buffer.alloc(0);

export interface VerificationOptions {
  /** Whether all segments are read. Otherwise a random sample is. */
  readonly isFull: boolean;
  readonly random: Random;
  /** Whether the running cluster has deleted the records of a segment since the backup. */
  hasExpired?(segment: RemoteSegment): Promise<boolean>;
  onProgress(doneBytes: number, totalBytes: number): void;
}

/** The remote segments that a restore needs, and whose objects are all in the store with the right sizes. */
export interface Verification {
  readonly readSegments: number;
  readonly readBytes: number;
  readonly unreadSegments: number;
  readonly unreadBytes: number;
}

/** Checks the remote segments of `plans`, and notes each bad one in `source`. Rejects with `StoreError`. */
export async function verifySegments(
  source: RestoreSource,
  plans: readonly PartitionPlan[],
  options: VerificationOptions,
): Promise<Verification> {
  const note = async (name: string, segment: RemoteSegment, problem: string): Promise<void> => {
    if (await options.hasExpired?.(segment)) return;
    source.corrupt.add(problem);
    source.lost.push({ partition: name, from: segment.startOffset, to: add64(segment.endOffset, 1) });
  };
  const tiered = plans.filter(({ segments }) => segments.length > 0);
  const found = await mapLimited(tiered, READS_AT_ONCE, async ({ name, segments }) => {
    const lost = await source.segments.findLost(segments, true);
    for (const segment of segments)
      if (lost.has(segment.id)) await note(name, segment, lost.get(segment.id)!);
    return segments.filter(({ id }) => !lost.has(id)).map(segment => ({ name, segment }));
  });
  const chosen = options.isFull ? found.flat() : sampleOf(found.flat(), options.random);
  const readBytes = sizeOf(chosen.map(({ segment }) => segment));
  let doneBytes = 0;
  await mapLimited(chosen, READS_AT_ONCE, async ({ name, segment }) => {
    try {
      await readSegment(source.segments, segment);
    } catch (error) {
      if (!isCorruption(error)) throw error;
      await note(name, segment, error.message);
    }
    doneBytes += segment.sizeInBytes;
    options.onProgress(doneBytes, readBytes);
  });
  const all = found.flat().map(({ segment }) => segment);
  const unread = { unreadSegments: all.length - chosen.length, unreadBytes: sizeOf(all) - readBytes };
  return { readSegments: chosen.length, readBytes, ...unread };
}

function sizeOf(segments: readonly RemoteSegment[]): number {
  return segments.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
}

/** Takes the sample out of `left`. */
function sampleOf<Item extends { readonly segment: RemoteSegment }>(left: Item[], random: Random): Item[] {
  const sample: Item[] = [];
  for (let bytes = 0; left.length > 0 && (sample.length < SAMPLE_SEGMENTS || bytes < SAMPLE_BYTES);) {
    sample.push(...left.splice(random.below(left.length), 1));
    bytes += sample.at(-1)!.segment.sizeInBytes;
  }
  return sample;
}

/** Reads all objects of a segment, and compares its indexes with its batches. Rejects with `StoreError`. */
async function readSegment(store: SegmentStore, segment: RemoteSegment): Promise<void> {
  const open = await store.open(segment);
  const wrong = (kind: IndexKind): StoreError =>
    new StoreError('corrupt', `the index '${kind}' of ${open.name} is corrupt: it does not fit the records`);
  const read = async (kind: IndexKind, parse?: (index: Buffer) => unknown): Promise<Buffer> => {
    const index = (await open.index(kind)) ?? NO_INDEX;
    if (!isPlausibleIndex(kind, index, segment)) throw wrong(kind);
    try {
      if (index.length > 0) parse?.(index);
    } catch (error) {
      throw error instanceof CorruptSnapshotError || error instanceof CorruptCheckpointError
        ? wrong(kind)
        : error;
    }
    return index;
  };
  await read('times');
  await read('producerSnapshot', ProducerSnapshotFile.parse);
  await read('leaderEpochs', index => parseEpochs(index, 'the index'));
  const offsets = await read('offsets');
  const aborted = new Set<Offset>(
    Array.from(abortedFrom(await read('transactions'), 0), each => each.lastOffset),
  );

  const inTransaction = new Set<ProducerId>();
  let position = 0;
  let entry = 0;
  for await (const batch of checkedBatchesOf(store, segment)) {
    if (entry < offsets.length && offsets.readUInt32BE(entry + 4) === position) {
      if (add64(segment.startOffset, offsets.readUInt32BE(entry)) < batch.baseOffset) throw wrong('offsets');
      entry += OFFSET_INDEX_ENTRY_BYTES;
    }
    position += batch.sizeInBytes;
    const outcome = outcomeOf(batch);
    if (outcome !== undefined) {
      // Without its entry in the index, consumers would get the records of an aborted transaction.
      const hasRecords = inTransaction.delete(batch.producerId);
      if (hasRecords && aborted.has(batch.baseOffset) !== (outcome === 'abort')) throw wrong('transactions');
    } else if (batch.isTransactional && batch.count > 0) inTransaction.add(batch.producerId);
  }
  if (entry < offsets.length) throw wrong('offsets');
}
