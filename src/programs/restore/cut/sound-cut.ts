import { isCorruption, isNewer } from '../../../broker/backup/format/backup-folder.ts';
import {
  decodeManifest,
  entryKey,
  OBJECT_MAX_BYTES,
  type PartitionEntry,
  realEntry,
} from '../../../broker/backup/format/backup-format.ts';
import { startAt } from '../../../broker/backup/upload/earlier-starts.ts';
import { add64, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { epochAt } from '../../../broker/tiered/lineage.ts';
import { CompactionCheck, type OverCompaction } from './compaction-check.ts';
import { type PartitionPlan, planPartition } from '../source/partition-plan.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { CLOCK_SKEW_MS, cutTransactions, type TransactionCut } from './transaction-cut.ts';
import { readTransactionHistory } from './transaction-history.ts';

/** A partition whose backup is older than the newest by more than this is stale. */
export const STALE_MS = 120_000;
const PARTITIONS_AT_ONCE = 8;
/** An earlier entry can move the cut back, and so call for further earlier entries. */
const ATTEMPTS_MAX = 6;

/** The state that a restore gives the partitions. */
export interface SoundCut {
  /** The partitions of all topics but the catalog. */
  readonly plans: readonly PartitionPlan[];
  /** The time of the oldest backup of a partition that is not stale. */
  readonly oldestMs: number;
  readonly cut: TransactionCut;
  /** By name, the partitions in which compaction may have removed needed records below `undoneFrom`. */
  readonly overCompacted: ReadonlyMap<string, { readonly undoneFrom: Offset }>;
  /** By name, the log starts of the restored time, where the backup lacks records that were deleted after it. */
  readonly deletedFrom: ReadonlyMap<string, Offset>;
}

/**
 * Cuts the transactions of `newest`. If a log was compacted by records that the restore then lacks or undoes, its
 * partition gets an entry of an earlier round, unless that would be stale.
 */
export async function cutSoundly(
  source: RestoreSource,
  newest: readonly PartitionPlan[],
  reader: PieceReader,
  onRead: () => void,
): Promise<SoundCut> {
  let attempt = await cutOf(source, newest, reader, onRead);
  let best = attempt;
  for (let count = 1; count < ATTEMPTS_MAX && attempt.overCompacted.size > 0; count++) {
    const earlier = await earlierEntries(attempt);
    if (earlier.size === 0) break;
    const next = await withEntries(attempt, earlier);
    attempt = await cutOf(next.source, next.plans, reader, () => {});
    if (attempt.overCompacted.size < best.overCompacted.size) best = attempt;
  }
  const { plans, oldestMs, cut, overCompacted, deletedFrom } = best;
  return { plans, oldestMs, cut, overCompacted, deletedFrom };
}

interface Planned {
  /** Its survey has the entries of `plans`. */
  readonly source: RestoreSource;
  readonly plans: readonly PartitionPlan[];
}

interface Attempt extends Planned, SoundCut {
  readonly overCompacted: ReadonlyMap<string, OverCompaction>;
}

async function cutOf(
  source: RestoreSource,
  planned: readonly PartitionPlan[],
  reader: PieceReader,
  onRead: () => void,
): Promise<Attempt> {
  const { newestMs } = source;
  const oldestMs = planned
    .filter(({ coverage, capturedMs }) => coverage === 'covered' && newestMs - capturedMs <= STALE_MS)
    .reduce((oldest, { capturedMs }) => Math.min(oldest, capturedMs), newestMs);
  const widest = startingAt(source, planned, -Infinity).plans;
  const cut = cutTransactions(await readTransactionHistory(widest, reader, oldestMs, onRead));
  const hasOneClock = oldestMs === newestMs;
  const startMs = Math.min(oldestMs, cut.cutMs) - (hasOneClock ? 0 : CLOCK_SKEW_MS);
  const { plans, deletedFrom } = startingAt(source, planned, startMs);
  const compaction = new CompactionCheck(source, reader, oldestMs, cut);
  const overCompacted = new Map<string, OverCompaction>();
  await mapLimited(plans, PARTITIONS_AT_ONCE, async plan => {
    const found = await compaction.check(plan);
    if (found !== undefined) overCompacted.set(plan.name, found);
  });
  return { source, plans, oldestMs, cut, overCompacted, deletedFrom };
}

/** Gives the untiered logs the records back that DeleteRecords has removed after `timeMs`, and names the others. */
function startingAt({ survey }: RestoreSource, planned: readonly PartitionPlan[], timeMs: number) {
  const deletedFrom = new Map<string, Offset>();
  const plans = planned.map((plan): PartitionPlan => {
    const entry = survey.entries.get(entryKey(plan.partition));
    if (entry === undefined || entry.earlierStarts.length === 0) return plan;
    const wanted = startAt(entry, timeMs);
    if (plan.segments.length > 0 || entry.baseOffset > entry.logStartOffset) {
      if (wanted < entry.logStartOffset) deletedFrom.set(plan.name, wanted);
      return plan;
    }
    const start = max64(wanted, min64(entry.pieces[0]?.startOffset ?? entry.baseOffset, entry.baseOffset));
    if (start > wanted) deletedFrom.set(plan.name, wanted);
    const pieces = entry.pieces.filter(({ endOffset }) => endOffset > start);
    return { ...plan, logStartOffset: start, baseOffset: start, pieces };
  });
  return { plans, deletedFrom };
}

/** Plans the partitions of `replaced` again, with these entries. */
async function withEntries(
  { source: old, plans }: Planned,
  replaced: ReadonlyMap<string, PartitionEntry>,
): Promise<Planned> {
  const entries = new Map([...old.survey.entries, ...replaced]);
  const source = { ...old, survey: { ...old.survey, entries } };
  const replan = async (plan: PartitionPlan): Promise<PartitionPlan> => {
    const { partition } = plan;
    if (!replaced.has(entryKey(partition))) return plan;
    const registration = source.image.topics.topicById(partition.topicId)!.partitions[partition.partition]!;
    return { ...(await planPartition(source, partition, registration)), leaderEpoch: plan.leaderEpoch };
  };
  return { source, plans: await mapLimited(plans, PARTITIONS_AT_ONCE, replan) };
}

/** For each partition that is compacted too far, its newest entry from before that compaction, by key. */
async function earlierEntries({
  source,
  plans,
  overCompacted,
}: Attempt): Promise<Map<string, PartitionEntry>> {
  const { folder, survey, newestMs } = source;
  const wanted = new Map(plans.map(({ name, partition }) => [entryKey(partition), overCompacted.get(name)]));
  const present = new Set(survey.objects.map(({ name }) => name));
  const isRecent = (capturedMs = -Infinity): boolean =>
    capturedMs <= newestMs && newestMs - capturedMs <= STALE_MS;
  const manifests = (await folder.listManifests())
    .filter(({ capturedMs }) => isRecent(capturedMs))
    .sort((a, b) => b.capturedMs! - a.capturedMs! || a.brokerId - b.brokerId);
  const found = new Map<string, PartitionEntry>();
  for (const manifest of manifests) {
    if (found.size === overCompacted.size) break;
    for (const entry of await entriesOf(source, manifest.key)) {
      const key = entryKey(entry);
      if (found.has(key) || !wanted.get(key)?.isBefore(entry) || !isRecent(entry.capturedMs)) continue;
      const isWhole = !entry.isLeftOut && entry.pieces.every(({ object }) => present.has(object));
      if (isWhole && precedes(entry, survey.entries.get(key)!)) found.set(key, entry);
    }
  }
  return found;
}

async function entriesOf({ folder }: RestoreSource, key: string): Promise<readonly PartitionEntry[]> {
  try {
    const { entries } = await decodeManifest(await folder.store.get(key, OBJECT_MAX_BYTES), async () => {});
    return entries.filter(realEntry);
  } catch (error) {
    if (isCorruption(error)) return [];
    throw error;
  }
}

/** Whether `entry` is an earlier state of the log of `later`, and not of one that an election has truncated. */
function precedes(entry: PartitionEntry, later: PartitionEntry): boolean {
  if (!isNewer(later, entry) || entry.endOffset > later.endOffset) return false;
  const last = add64(entry.endOffset, -1);
  return last < later.logStartOffset || epochAt(entry.epochs, last) === epochAt(later.epochs, last);
}
