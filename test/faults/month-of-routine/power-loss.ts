import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  journalIdOf,
  LOG_SUFFIX,
  offsetPrefix,
  parseJournalTokenName,
} from '../../../src/broker/log/format/log-file-names.ts';
import { entriesOf, framesIn, type JournalEntry } from '../../../src/broker/log/journal/journal-format.ts';
import { neededFrames } from '../../../src/broker/log/journal/journal-replay.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { directoriesIn } from './fleet.ts';

const SECTOR_BYTES = 512;

/**
 * Does to the disks of a killed broker what a power loss may do, and describes each change. It changes only bytes that
 * the journal has, or that lie behind its last entry.
 */
export function loseUnsyncedBytes(disks: readonly string[], random: SimRandom): string[] {
  return disks.flatMap(journaledTails).flatMap(({ path, position }) => {
    const bytes = existsSync(path) ? readFileSync(path) : Buffer.alloc(0);
    if (position >= bytes.length) return [];
    const at = random.between(position, bytes.length - 1);
    const sectorEnd = Math.min(bytes.length, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    const kind = random.pick(['cut', 'zeros to the end', 'zeros in one sector'] as const);
    if (kind === 'cut') writeFileSync(path, bytes.subarray(0, at));
    else writeFileSync(path, bytes.fill(0, at, kind === 'zeros to the end' ? bytes.length : sectorEnd));
    return [`${path}: ${kind} at byte ${at} of ${bytes.length}`];
  });
}

/** The places from which no fsync of a segment has confirmed a record. */
function journaledTails(disk: string): { path: string; position: number }[] {
  const frames = readdirSync(disk).flatMap(name => {
    const id = journalIdOf(name);
    return id === undefined ? [] : [...framesIn(readFileSync(join(disk, name)), Buffer.from(id, 'hex'))];
  });
  const entries = neededFrames(frames).frames.flatMap(frame => [...entriesOf(frame)]);
  const byToken = Map.groupBy(entries, ({ token }) => token);
  return directoriesIn(disk).flatMap(folder => {
    const [token, ...others] = readdirSync(join(disk, folder)).flatMap(
      name => parseJournalTokenName(name)?.token ?? [],
    );
    const first = others.length === 0 ? firstOfLastRun(byToken.get(token ?? '') ?? []) : undefined;
    if (first === undefined) return [];
    return {
      path: join(disk, folder, offsetPrefix(first.baseOffset) + LOG_SUFFIX),
      position: first.position,
    };
  });
}

/** The first entry with batches that no mark of a later offset follows. */
function firstOfLastRun(entries: readonly JournalEntry[]): JournalEntry | undefined {
  const marks = entries.filter(({ chunks }) => chunks.length === 0);
  return entries.find(
    ({ chunks, endOffset }) => chunks.length > 0 && marks.every(mark => mark.endOffset < endOffset),
  );
}
