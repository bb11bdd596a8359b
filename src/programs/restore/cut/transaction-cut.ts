import type { Offset, ProducerId } from '../../../common/base/int64.ts';

/*
 * Each broker backs up its partitions at its own time, so the newest transactions are only in some of their partitions.
 * The cut is the time of the first such transaction's decision. Commits that were decided before it stay, in all
 * partitions. All later commits become aborts, also the complete ones: they may have read an incomplete one, or have
 * committed the consumer offsets after it. No record is removed. A transaction that has read records which the restore
 * lacks counts as incomplete too.
 *
 * The decisions come from `__transaction_state`, and have to be paired with the markers in the partitions. With
 * transaction version 2 the producer epoch identifies the transaction. Older producers keep their epoch. Their markers
 * are paired by order and time: each marker was written between its decision and the completion. Where that leaves
 * room for a mistake, the cut goes back to a pause of the producer.
 */

/** The clocks of the brokers must differ by less than this. */
export const CLOCK_SKEW_MS = 2_000;
/** Clocks that are kept in step differ by less than this. */
const USUAL_SKEW_MS = 5;

/** The record with which a coordinator has ended a transaction. Times are on the coordinator's clock. */
export interface Decision {
  /** The epoch of the markers. */
  readonly producerEpoch: number;
  /** The epoch of the records. It is lower than that of the markers from transaction version 2 on. */
  readonly recordEpoch: number;
  readonly isCommit: boolean;
  readonly decidedMs: number;
  /** When all markers were written; `Infinity` if the backup of the coordinator's log ends before that. */
  readonly completedMs: number;
  readonly partitions: readonly string[];
}

export interface ProducerHistory {
  /** In order. */
  readonly decisions: readonly Decision[];
  /** When the coordinator's log was captured. The markers of all later decisions were written after that. */
  readonly knownUntilMs: number;
}

export interface Marker {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
  /** On the clock of the partition's leader. */
  readonly timeMs: number;
  readonly offset: Offset;
  /** Its transaction commits a consumer offset beyond the end of a restored partition. */
  readonly isAhead?: boolean;
}

export interface PartitionHistory {
  /** The backup has all that was committed by then. */
  readonly capturedMs: number;
  /** The newest timestamp of the remote segments, whose markers cannot be changed; `undefined` if there are none. */
  readonly remoteUntilMs: number | undefined;
  /** `markers` has all markers from this time on; `Infinity` if that is not known. */
  readonly markersSinceMs: number;
  /** In order. Markers from long before `oldestMs` may be left out, unless their decision was waiting. */
  readonly markers: readonly Marker[];
  /** The producers whose open transaction commits a consumer offset beyond the end of a restored partition. */
  readonly openAhead?: ReadonlySet<ProducerId>;
}

export interface TransactionHistory {
  /** Partitions that were captured before this time are stale: the cut does not go back for them. */
  readonly oldestMs: number;
  /** When the oldest of the coordinators' logs was captured. */
  readonly coordinatorsMs: number;
  readonly producers: ReadonlyMap<ProducerId, ProducerHistory>;
  /** By name. Transactions need not be whole in partitions that are not listed. */
  readonly partitions: ReadonlyMap<string, PartitionHistory>;
}

/** The changes to one partition. Open transactions that are not named here are aborted. */
export interface PartitionCut {
  /** The offsets of the commit markers that become abort markers. */
  readonly aborts: Set<Offset>;
  /** The producers whose open transaction is committed, if its records have the given epoch. */
  readonly commits: Map<ProducerId, number>;
}

export interface TransactionCut {
  /** `Infinity` if no commit is undone. */
  readonly cutMs: number;
  readonly partitions: ReadonlyMap<string, PartitionCut>;
  /** The partitions in which a transaction may be half there all the same. */
  readonly doubtful: ReadonlySet<string>;
}

/** The markers of one producer in one partition, and that producer's decisions which name the partition. */
interface Series {
  readonly name: string;
  readonly partition: PartitionHistory;
  readonly producerId: ProducerId;
  readonly knownUntilMs: number;
  readonly markers: Marker[];
  readonly decisions: Decision[];
}

/** The decision of a marker; `later` if it was decided after the end of the coordinator's log; else `unknown`. */
type Match = Decision | 'later' | 'unknown';

interface Pairing {
  /** For each marker. */
  readonly pairing: readonly Match[];
  /**
   * Set if markers may have been repeated, so that neighbouring transactions can be mistaken for each other. The time
   * of the first decision for which another pairing fits too, or `Infinity`.
   */
  readonly unsureFromMs: number | undefined;
}

interface PairedSeries extends Series, Pairing {
  /** The commits without a marker in the backup. */
  readonly unmarked: readonly Decision[];
}

export function cutTransactions(history: TransactionHistory): TransactionCut {
  const paired = seriesOf(history).map((series): PairedSeries => {
    const pairing = pair(series);
    const marked = new Set(pairing.pairing);
    const unmarked = series.decisions.filter(decision => decision.isCommit && !marked.has(decision));
    return { ...series, ...pairing, unmarked };
  });
  const doubtful = new Set<string>();
  const cutMs = chooseCut(paired, history.oldestMs, doubtful);
  const cuts = new Map<string, PartitionCut>();
  for (const { name, producerId, partition, markers, pairing, unmarked } of paired) {
    const cut = cuts.get(name) ?? { aborts: new Set(), commits: new Map() };
    cuts.set(name, cut);
    markers.forEach(({ isCommit, timeMs, offset }, index) => {
      const decision = pairing[index]!;
      if (isCommit && (typeof decision === 'string' ? timeMs : decision.decidedMs) >= cutMs)
        cut.aborts.add(offset);
    });
    for (const decision of unmarked) {
      if (decision.decidedMs >= cutMs) {
        const isRemote = wasMarked(decision, partition) || mayBeInTier(decision, partition, pairing);
        if (isRemote && partition.remoteUntilMs !== undefined) doubtful.add(name);
      } else if (!hasRecords(partition, markers, decision)) doubtful.add(name);
      else if (mayBeOpen(decision, partition, markers)) cut.commits.set(producerId, decision.recordEpoch);
    }
  }
  return { cutMs, partitions: cuts, doubtful };
}

function wasMarked({ completedMs }: Decision, { capturedMs }: PartitionHistory): boolean {
  return completedMs + CLOCK_SKEW_MS <= capturedMs;
}

/** Whether a decision without a marker may be that of the producer's open transaction. */
function mayBeOpen(decision: Decision, partition: PartitionHistory, markers: readonly Marker[]): boolean {
  return (
    !wasMarked(decision, partition) &&
    markers.every(({ timeMs }) => timeMs < decision.decidedMs + CLOCK_SKEW_MS)
  );
}

/** The time of the first commit of a series that has read records which the restore lacks. */
function firstAheadMs({
  producerId,
  partition,
  markers,
  pairing,
  unmarked,
}: PairedSeries): number | undefined {
  const index = markers.findIndex(({ isCommit, isAhead }) => isCommit && isAhead);
  const match = pairing[index];
  if (match !== undefined)
    return typeof match === 'string' ? markers[index]!.timeMs - CLOCK_SKEW_MS : match.decidedMs;
  if (!partition.openAhead?.has(producerId)) return undefined;
  return unmarked.find(decision => mayBeOpen(decision, partition, markers))?.decidedMs;
}

/** Whether the marker of a decision may be missing from the series because it lies in a remote segment. */
function mayBeInTier(
  { decidedMs }: Decision,
  partition: PartitionHistory,
  pairing: readonly Match[],
): boolean {
  const { markersSinceMs, remoteUntilMs = -Infinity } = partition;
  const followsMarker = pairing.some(match => typeof match !== 'string' && match.decidedMs < decidedMs);
  return !followsMarker && markersSinceMs === Infinity && decidedMs - CLOCK_SKEW_MS <= remoteUntilMs;
}

/**
 * A producer commits only after its records are committed in their partitions. They also precede every marker of a
 * later epoch, whatever the clocks say.
 */
function hasRecords(
  { capturedMs }: PartitionHistory,
  markers: readonly Marker[],
  decision: Decision,
): boolean {
  const isOvertaken = (markers.at(-1)?.producerEpoch ?? -1) > decision.producerEpoch;
  return isOvertaken || decision.decidedMs + CLOCK_SKEW_MS <= capturedMs;
}

/** The latest time before which all commits are whole. Adds the partitions for which it cannot go back far enough. */
function chooseCut(paired: readonly PairedSeries[], oldestMs: number, doubtful: Set<string>): number {
  const earliestMs = oldestMs - 3 * CLOCK_SKEW_MS;
  let cutMs = Infinity;
  const goBack = (name: string, toMs: number): void => {
    if (toMs < earliestMs) doubtful.add(name);
    cutMs = Math.min(cutMs, Math.max(toMs, earliestMs));
  };
  for (const series of paired) {
    const { name, partition, markers, pairing, unmarked, unsureFromMs } = series;
    const aheadMs = firstAheadMs(series);
    if (aheadMs !== undefined) goBack(name, aheadMs);
    const later = markers.find(({ isCommit }, index) => isCommit && pairing[index] === 'later');
    if (later !== undefined) goBack(name, later.timeMs - CLOCK_SKEW_MS);
    if (partition.capturedMs < oldestMs) continue;
    const lacking = unmarked.find(decision => !hasRecords(partition, markers, decision));
    if (lacking !== undefined) goBack(name, lacking.decidedMs);
    if (unsureFromMs !== undefined)
      goBack(name, Math.max(earliestMs, Math.min(unsureFromMs, oldestMs - CLOCK_SKEW_MS)));
  }
  // A mistake between two neighbours does no harm if both are on the same side of the cut.
  const unsure = paired.filter(({ unsureFromMs }) => unsureFromMs !== undefined);
  for (let lastMs = Infinity; cutMs < lastMs;) {
    lastMs = cutMs;
    for (const { name, decisions } of unsure) {
      const next = decisions.findIndex(({ decidedMs }) => decidedMs >= cutMs);
      const kept = decisions[next - 1];
      if (kept !== undefined && decisions[next]!.decidedMs - kept.completedMs <= 2 * USUAL_SKEW_MS)
        goBack(name, kept.decidedMs);
    }
  }
  return cutMs;
}

function seriesOf({ producers, partitions, coordinatorsMs }: TransactionHistory): Series[] {
  const all = new Map<string, Series>();
  const of = (name: string, producerId: ProducerId): Series => {
    const key = `${producerId} ${name}`;
    const knownUntilMs = producers.get(producerId)?.knownUntilMs ?? coordinatorsMs;
    const partition = partitions.get(name)!;
    const series = all.get(key) ?? { name, partition, producerId, knownUntilMs, markers: [], decisions: [] };
    all.set(key, series);
    return series;
  };
  for (const [name, { markers }] of partitions) {
    for (const marker of markers) of(name, marker.producerId).markers.push(marker);
  }
  for (const [producerId, { decisions }] of producers) {
    for (const decision of decisions) {
      for (const name of decision.partitions)
        if (partitions.has(name)) of(name, producerId).decisions.push(decision);
    }
  }
  return [...all.values()];
}

/** As a rule, consecutive decisions have one marker each. Takes the start that needs the least difference of clocks. */
function pair(series: Series): Pairing {
  const { markers, decisions } = series;
  let best = { start: 0, skewMs: Infinity };
  for (let start = 0; start <= decisions.length; start++) {
    const skewMs = skewFor(series, start);
    if (skewMs < best.skewMs) best = { start, skewMs };
  }
  if (best.skewMs === Infinity) {
    const unsureFromMs = decisions.every(hasOwnEpoch) ? undefined : Infinity;
    return { pairing: Array.from(byTime(series), ({ match }) => match), unsureFromMs };
  }
  const pairing = markers.map((_, index): Match => decisions[best.start + index] ?? 'later');
  const disputed = best.skewMs === 0 ? [] : disputedIn(series, pairing);
  const firstMs = disputed.reduce((first, { decidedMs }) => Math.min(first, decidedMs), Infinity);
  return { pairing, unsureFromMs: disputed.length === 0 ? undefined : firstMs };
}

/** The decisions that would get other markers if the clocks agreed and a marker was repeated, if that fits too. */
function disputedIn(series: Series, pairing: readonly Match[]): Decision[] {
  const disputed: Match[] = [];
  let index = 0;
  for (const { match, isExact } of byTime(series)) {
    if (!isExact) return [];
    const other = pairing[index++]!;
    if (match !== other) disputed.push(match, other);
  }
  return disputed.filter(each => typeof each !== 'string');
}

/**
 * The least difference of the clocks with which the first marker belongs to the decision at `start`, and so on.
 * `low` and `high` bound the time by which the coordinator's clock is ahead.
 */
function skewFor({ markers, decisions, partition, knownUntilMs }: Series, start: number): number {
  // The decisions before and after the series must have their markers outside of the known part of the partition.
  const [before, after] = [decisions[start - 1], decisions[start + markers.length]];
  let low = Math.max(-CLOCK_SKEW_MS, (before?.decidedMs ?? -Infinity) - partition.markersSinceMs);
  let high = Math.min(CLOCK_SKEW_MS, (after?.completedMs ?? Infinity) - partition.capturedMs);
  for (const [index, marker] of markers.entries()) {
    const decision = decisions[start + index];
    if (decision === undefined ? isRepeated(marker, decisions.at(-1)) : !agree(marker, decision))
      return Infinity;
    low = Math.max(low, (decision?.decidedMs ?? knownUntilMs) - marker.timeMs);
    high = Math.min(high, (decision?.completedMs ?? Infinity) - marker.timeMs);
    if (low > high) return Infinity;
  }
  return Math.max(0, low, -high);
}

/** Gives each marker the nearest decision. Markers may be repeated, and compaction may have removed decisions. */
function* byTime({ markers, decisions, knownUntilMs }: Series): Iterable<{ match: Match; isExact: boolean }> {
  const byEpoch = new Map(decisions.filter(hasOwnEpoch).map(decision => [decision.producerEpoch, decision]));
  const taken = new Set<Decision>();
  let first = 0;
  for (const marker of markers) {
    const { timeMs } = marker;
    const identified = byEpoch.get(marker.producerEpoch);
    if (identified?.isCommit === marker.isCommit) {
      yield { match: identified, isExact: true };
      continue;
    }
    const distance = ({ decidedMs, completedMs }: Decision): number =>
      Math.max(0, decidedMs - timeMs - USUAL_SKEW_MS, timeMs - completedMs - USUAL_SKEW_MS);
    while ((decisions[first]?.completedMs ?? Infinity) < timeMs - CLOCK_SKEW_MS) first++;
    let nearest: Decision | undefined;
    for (let index = first; (decisions[index]?.decidedMs ?? Infinity) <= timeMs + CLOCK_SKEW_MS; index++) {
      const decision = decisions[index]!;
      if (!agree(marker, decision)) continue;
      const gain = nearest === undefined ? 1 : distance(nearest) - distance(decision);
      if (gain > 0 || (gain === 0 && taken.has(nearest!))) nearest = decision;
    }
    const isAfter = timeMs + USUAL_SKEW_MS >= knownUntilMs;
    if (nearest === undefined) {
      yield { match: timeMs + CLOCK_SKEW_MS >= knownUntilMs ? 'later' : 'unknown', isExact: isAfter };
    } else if (isAfter && (taken.has(nearest) || distance(nearest) > 0)) {
      yield { match: 'later', isExact: true };
    } else {
      taken.add(nearest);
      yield { match: nearest, isExact: distance(nearest) === 0 };
    }
  }
}

function agree(marker: Marker, decision: Decision): boolean {
  return marker.producerEpoch === decision.producerEpoch && marker.isCommit === decision.isCommit;
}

function hasOwnEpoch({ producerEpoch, recordEpoch }: Decision): boolean {
  return producerEpoch !== recordEpoch;
}

/** Whether the epoch shows that a marker is not from a transaction after `last`. */
function isRepeated(marker: Marker, last: Decision | undefined): boolean {
  return last !== undefined && hasOwnEpoch(last) && marker.producerEpoch <= last.producerEpoch;
}
