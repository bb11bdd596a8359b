import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MANIFEST, RECOVERY_POINT_CHECKPOINT } from '../../../src/broker/log/format/log-file-names.ts';
import { parseFacts } from '../../../src/broker/log/state/log-manifest.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import type { SimRandom } from '../../support/sim-random.ts';
import { checkpointEntries, segmentFiles } from '../../support/log-directory-files.ts';
import { directoriesIn, readIfThere } from './fleet.ts';

const SECTOR_BYTES = 512;

interface ActiveSegment {
  readonly path: string;
  /** The broker has not recorded an fsync of the records from this offset on. */
  readonly unsyncedOffset: number;
}

/** The present size of the active segment of each replica, by path. */
export function activeSizes(disks: readonly string[]): Map<string, number> {
  return new Map(
    activeSegments(disks).map(({ path }) => [path, statSync(path, { throwIfNoEntry: false })?.size ?? 0]),
  );
}

/**
 * Does to the disks of a killed broker what a power loss may do, and describes each change. A broker fsyncs a segment
 * when it rolls, and at a startup. So only bytes of active segments are changed, which were appended after
 * {@link activeSizes} returned `before`, and which are above the recovery point and the manifest's synced offset.
 */
export function loseUnsyncedBytes(
  disks: readonly string[],
  before: ReadonlyMap<string, number>,
  random: SimRandom,
): string[] {
  return activeSegments(disks).flatMap(({ path, unsyncedOffset }) => {
    const bytes = readFileSync(path);
    const first = [...batchesOf(bytes)].find(
      ({ position, baseOffset }) => position >= (before.get(path) ?? 0) && baseOffset >= unsyncedOffset,
    );
    if (first === undefined) return [];
    const at = random.between(first.position, bytes.length - 1);
    const sectorEnd = Math.min(bytes.length, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    const kind = random.pick(['cut', 'zeros to the end', 'zeros in one sector'] as const);
    if (kind === 'cut') writeFileSync(path, bytes.subarray(0, at));
    else writeFileSync(path, bytes.fill(0, at, kind === 'zeros to the end' ? bytes.length : sectorEnd));
    return [`${path}: ${kind} at byte ${at} of ${bytes.length}`];
  });
}

function activeSegments(disks: readonly string[]): ActiveSegment[] {
  return disks.flatMap(disk => {
    const recoveryPoints = checkpointEntries(readIfThere(join(disk, RECOVERY_POINT_CHECKPOINT)));
    return directoriesIn(disk).flatMap(name => {
      const [, topic, partition] = /^([^.]+)-(\d+)$/.exec(name) ?? [];
      if (topic === undefined || topic === '__cluster_metadata') return [];
      const segment = segmentFiles(disk, topic, Number(partition)).at(-1);
      if (segment === undefined) return [];
      const recoveryPoint = recoveryPoints.find(line => line.startsWith(`${topic} ${partition} `));
      const facts = parseFacts(readIfThere(join(disk, name, MANIFEST)));
      const unsyncedOffset = Math.max(
        Number(recoveryPoint?.split(' ')[2] ?? 0),
        Number(facts?.syncedOffset ?? 0),
      );
      return [{ path: join(disk, name, segment), unsyncedOffset }];
    });
  });
}
