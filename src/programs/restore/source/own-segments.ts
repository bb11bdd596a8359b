import { createHash } from 'node:crypto';
import { isCorruption } from '../../../broker/backup/format/backup-folder.ts';
import { entryKey, type PartitionEntry } from '../../../broker/backup/format/backup-format.ts';
import { SKIPPED_LEADER_EPOCHS } from '../../../broker/backup/format/named-segments.ts';
import { add64, compare64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { topicPartitionKey } from '../../../broker/log/format/topic-partition.ts';
import type { PartitionRegistration } from '../../../broker/metadata/image/partition-registration.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { isInLineage, Lineage } from '../../../broker/tiered/lineage.ts';
import type { RemoteSegment } from '../../../broker/tiered/remote-segment.ts';
import type { RestoreSource } from './restore-source.ts';
import { checkedBatchesOf } from './segment-batches.ts';

export function lastEpochOf({ epochs }: RemoteSegment): LeaderEpoch {
  return epochs.at(-1)?.epoch ?? 0;
}

/**
 * Tells the remote segments of the backup's cluster from the others in the folder of a partition. All clusters that
 * descend from one original write to that folder.
 */
export class OwnSegments {
  private readonly source: RestoreSource;
  private readonly entry: PartitionEntry | undefined;
  /** The highest leader epoch of the partition that the backup knows. */
  private readonly knownEpoch: LeaderEpoch;

  constructor(source: RestoreSource, entry: PartitionEntry | undefined, registration: PartitionRegistration) {
    this.source = source;
    this.entry = entry;
    this.knownEpoch = Math.max(registration.leaderEpoch, entry?.leaderEpoch ?? 0);
  }

  /** The segments among `all` that the entry names. For an entry without names, a chain up to its remote end. */
  async ofEntry(all: readonly RemoteSegment[]): Promise<RemoteSegment[]> {
    const { entry, source } = this;
    if (entry === undefined) return [];
    const { segmentIds, epochs, logStartOffset, baseOffset, endOffset } = entry;
    const history = { epochs, logEndOffset: endOffset };
    const { segments } = new Lineage(all, history);
    const ids = new Set(segmentIds);
    const contested = new Set(
      segmentIds === null ? segments.filter(each => this.isContested(each, entry)) : [],
    );
    const own =
      segmentIds === null
        ? await this.chain(
            segments.filter(each => !contested.has(each)),
            logStartOffset,
            baseOffset,
            problem => source.corrupt.add(problem),
          )
        : segments.filter(({ id }) => ids.has(id));
    const covered = new Lineage(own, history);
    const fillsGap = (each: RemoteSegment): boolean =>
      covered.firstMissingFrom(max64(each.startOffset, logStartOffset)) <
      min64(add64(each.endOffset, 1), baseOffset);
    const left = [...contested].find(fillsGap);
    if (left !== undefined) {
      source.corrupt.add(
        `the remote segment ${left.id} of ${topicPartitionKey(left.partition)} at offset ${left.startOffset} may be that ` +
          "of another restored cluster, and the backup does not say which are its own. Move that cluster's segments and " +
          'its backup out of the store, and run this again',
      );
    }
    // The notes of a restored cluster include those that it has inherited from its relatives.
    if (segmentIds === null || entry.isLeftOut || entry.leaderEpoch >= SKIPPED_LEADER_EPOCHS) return own;
    return segments.filter(each => ids.has(each.id) || (source.deletedLater?.has(each.id) && fillsGap(each)));
  }

  /** Whether a segment that fits an entry without names can have the different records of another cluster. */
  private isContested(segment: RemoteSegment, entry: PartitionEntry): boolean {
    const relatives = (this.source.relatives ?? [])
      .flatMap(entries => entries.get(entryKey(entry)) ?? [])
      .filter(
        ({ segmentIds, endOffset, epochs }) =>
          (segmentIds?.includes(segment.id) ?? endOffset > segment.startOffset) &&
          isInLineage(segment, { epochs, logEndOffset: add64(segment.endOffset, 1) }),
      );
    // A restore may have changed markers in the epochs that it shares with this cluster.
    if (relatives.length > 0 && entry.isTransactional && segment.changedMs > entry.capturedMs) return true;
    // A cluster has inherited the epochs from before its restore. It has written the later ones itself.
    const epoch = lastEpochOf(segment);
    const writers = [entry, ...relatives].filter(each => each.leaderEpoch - epoch < SKIPPED_LEADER_EPOCHS);
    return epoch >= SKIPPED_LEADER_EPOCHS && writers.length > 1;
  }

  /**
   * The segments that are not deleted, and whose last leader epoch no other cluster can have used. Each restore skips
   * epochs, so an original's are its own. Two clusters that were restored from one backup skip to the same epoch.
   */
  byEpoch(all: readonly RemoteSegment[]): RemoteSegment[] {
    const { knownEpoch } = this;
    const catalog = this.source.image.topics.topic(InternalTopic.REMOTE_LOG_METADATA)?.partitions ?? [];
    const mayBeRestored = [knownEpoch, ...catalog.map(({ leaderEpoch }) => leaderEpoch)].every(
      epoch => epoch >= SKIPPED_LEADER_EPOCHS,
    );
    if (mayBeRestored) return [];
    const highest = Math.max(knownEpoch, SKIPPED_LEADER_EPOCHS - 1);
    return all.filter(each => lastEpochOf(each) <= highest && !this.source.deleted.has(each.id));
  }

  /**
   * Chooses segments for the offsets in [`from`, `to`) among `candidates`, which the leader epochs cannot tell apart.
   * It goes backwards, because a leader begins each segment where the one before ends. Offsets for which equally good
   * candidates have different records get no segment. The result is sorted by start offset.
   */
  async chain(
    candidates: readonly RemoteSegment[],
    from: Offset,
    to: Offset,
    onProblem: (message: string) => void,
  ): Promise<RemoteSegment[]> {
    // The candidates with the highest start offset are at the end, and leave when the walk has passed them.
    const left = candidates.toSorted((a, b) => compare64(a.startOffset, b.startOffset));
    const byEndOffset = new Map<Offset, RemoteSegment[]>();
    for (const each of left)
      byEndOffset.set(each.endOffset, [...(byEndOffset.get(each.endOffset) ?? []), each]);
    const refused = new Set<RemoteSegment>();
    const chosen: RemoteSegment[] = [];
    for (let next = to; next > from;) {
      while (left.length > 0 && left.at(-1)!.startOffset >= next) left.pop();
      const isLeft = (segment: RemoteSegment): boolean => !refused.has(segment);
      const adjacent = byEndOffset.get(add64(next, -1))?.filter(isLeft) ?? [];
      const rivals =
        adjacent.length > 0 ? adjacent : left.filter(each => each.endOffset >= next && isLeft(each));
      if (rivals.length === 0) {
        next = left.filter(isLeft).reduce((end, each) => max64(end, add64(each.endOffset, 1)), from);
        continue;
      }
      const winner = await this.choose(rivals, next, onProblem);
      if (winner === undefined) for (const rival of rivals) refused.add(rival);
      else chosen.push(winner);
      next = winner?.startOffset ?? rivals.at(-1)!.startOffset;
    }
    return chosen.reverse();
  }

  /** Chooses among segments that all have the offset before `next`. They are sorted by start offset. */
  private async choose(
    all: readonly RemoteSegment[],
    next: Offset,
    onProblem: (message: string) => void,
  ): Promise<RemoteSegment | undefined> {
    const early = all.filter(({ changedMs }) => changedMs <= (this.entry?.capturedMs ?? Infinity));
    const rivals = early.length > 0 ? early : all;
    if (rivals.length === 1) return rivals[0];
    const { startOffset, partition } = rivals.at(-1)!;
    const byDigest = new Map<string, RemoteSegment>();
    for (const rival of rivals.toSorted((a, b) => compare64(b.endOffset, a.endOffset))) {
      try {
        byDigest.set(await this.digestOf(rival, startOffset, next), rival);
      } catch (error) {
        if (!isCorruption(error)) throw error;
        // The corrupt segment may be the cluster's own, so no other one can stand in for it.
        onProblem(error.message);
        return undefined;
      }
    }
    if (byDigest.size === 1) return [...byDigest.values()][0];
    onProblem(
      `the remote segments ${rivals.map(({ id }) => id).join(' and ')} of ${topicPartitionKey(partition)} have ` +
        `different records at the offsets ${startOffset} to ${add64(next, -1)}, and the backup does not say which is ` +
        "its own. Move the other cluster's objects out of the store, and run this again",
    );
    return undefined;
  }

  private async digestOf(segment: RemoteSegment, from: Offset, to: Offset): Promise<string> {
    const hash = createHash('sha256');
    for await (const { baseOffset, crc } of checkedBatchesOf(this.source.segments, segment)) {
      if (baseOffset >= to) break;
      if (baseOffset >= from) hash.update(`${baseOffset} ${crc}\n`);
    }
    return hash.digest('hex');
  }
}
