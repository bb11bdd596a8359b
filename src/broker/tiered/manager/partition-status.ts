import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Lineage } from '../lineage.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import { firstUncopied, isUploadEnabled } from './upload-rules.ts';
import type { PartitionTierStatus } from './tier-status.ts';

/** `segments` are all of the partition, in any state. `lineage` is `undefined` until the catalog is loaded. */
export function partitionStatus(
  log: UnifiedLog,
  segments: readonly RemoteSegment[],
  lineage: Lineage | undefined,
  problem: string | undefined,
): PartitionTierStatus {
  const remote = lineage?.segments ?? [];
  const isGivenUp = !log.config.remoteStorageEnable && log.config.remoteDeleteOnDisable;
  const toDelete = segments.filter(
    ({ state, endOffset }) =>
      isGivenUp || state === SegmentState.DELETE_STARTED || endOffset < log.logStartOffset,
  );
  const { active } = log.segments;
  const from =
    lineage !== undefined && isUploadEnabled(log.config) ? firstUncopied(log, lineage) : active.baseOffset;
  const toCopy = from < active.baseOffset ? log.segments.overlapping(from, active.baseOffset) : [];
  return {
    isLoaded: lineage !== undefined,
    remoteBytes: remote.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0),
    remoteSegments: remote.length,
    copyLagBytes: toCopy.reduce((sum, { writtenBytes }) => sum + writtenBytes, 0),
    copyLagSegments: toCopy.length,
    deleteLagBytes: toDelete.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0),
    deleteLagSegments: toDelete.length,
    problem,
  };
}
