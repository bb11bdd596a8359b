import type { Offset, ProducerId } from '../../base/int64.ts';

/*
 * Each broker backs up its partitions at its own time, so the newest transactions are only in some of their partitions.
 * The cut is the time of the first such transaction's decision. Commits that were decided before it stay, in all
 * partitions. All later commits become aborts, also the complete ones: they may have read an incomplete one, or have
 * committed the consumer offsets after it. No record is removed.
 *
 * The decisions come from `__transaction_state`, and have to be paired with the markers in the partitions. With
 * transaction version 2 the producer epoch identifies the transaction. Older producers keep their epoch. Their markers
 * are paired by order and time: each marker was written between its decision and the completion.
 */

/** The clocks of the brokers must differ by less than this. */
export const CLOCK_SKEW_MS = 2_000;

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
  /** The time of the producer's last record in the coordinator's log. */
  readonly knownUntilMs: number;
}

export interface Marker {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
  /** On the clock of the partition's leader. */
  readonly timeMs: number;
  readonly offset: Offset;
}

export interface PartitionHistory {
  /** The backup has all that was committed by then. */
  readonly capturedMs: number;
  /** Whether earlier markers may be in remote segments, where they cannot be changed. */
  readonly hasRemotePart: boolean;
  /** In order, from {@link historyStartMs} on. */
  readonly markers: readonly Marker[];
}

export interface TransactionHistory {
  /** Partitions that were captured before this time are stale: the cut does not go back for them. */
  readonly oldestMs: number;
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

/** The time from which markers and completed decisions are needed. A longer series is easier to pair. */
export function historyStartMs(oldestMs: number): number {
  return oldestMs - 5 * CLOCK_SKEW_MS;
}

/** The markers of one producer in one partition, and that producer's decisions which name the partition. */
interface Series {
  readonly name: string;
  readonly producerId: ProducerId;
  readonly markers: Marker[];
  readonly decisions: Decision[];
}

/** For each marker its decision; `later` if it was decided after the end of the coordinator's log; else `unknown`. */
type Pairing = readonly (Decision | 'later' | 'unknown')[];

export function cutTransactions(history: TransactionHistory): TransactionCut {
  const { oldestMs, producers, partitions } = history;
  const paired = seriesOf(history).map(series => {
    const pairing = pair(series, producers.get(series.producerId)?.knownUntilMs ?? 0);
    const marked = new Set(pairing);
    const unmarked = series.decisions.filter(decision => decision.isCommit && !marked.has(decision));
    return { ...series, pairing, unmarked, partition: partitions.get(series.name)! };
  });
  // A producer commits only after its records are committed in their partitions.
  const hasRecords = ({ capturedMs }: PartitionHistory, { decidedMs }: Decision): boolean =>
    decidedMs + CLOCK_SKEW_MS <= capturedMs;

  const earliestMs = oldestMs - 2 * CLOCK_SKEW_MS;
  const doubtful = new Set<string>();
  let cutMs = Infinity;
  for (const { name, partition, markers, pairing, unmarked } of paired) {
    const lacking = unmarked.find(decision => !hasRecords(partition, decision));
    if (lacking !== undefined && partition.capturedMs >= oldestMs) cutMs = Math.min(cutMs, lacking.decidedMs);
    const later = markers.find(({ isCommit }, index) => isCommit && pairing[index] === 'later');
    if (later === undefined) continue;
    if (later.timeMs - CLOCK_SKEW_MS < earliestMs) doubtful.add(name);
    cutMs = Math.min(cutMs, Math.max(earliestMs, later.timeMs - CLOCK_SKEW_MS));
  }

  const cuts = new Map<string, PartitionCut>();
  for (const { name, producerId, partition, markers, pairing, unmarked } of paired) {
    const cut = cuts.get(name) ?? { aborts: new Set(), commits: new Map() };
    cuts.set(name, cut);
    markers.forEach(({ isCommit, timeMs, offset }, index) => {
      const decision = pairing[index]!;
      if (isCommit && (typeof decision === 'string' ? timeMs : decision.decidedMs) >= cutMs) cut.aborts.add(offset);
    });
    for (const decision of unmarked) {
      const wasMarked = decision.completedMs + CLOCK_SKEW_MS <= partition.capturedMs;
      if (decision.decidedMs >= cutMs) {
        if (wasMarked && partition.hasRemotePart) doubtful.add(name);
      } else if (!hasRecords(partition, decision)) doubtful.add(name);
      else if (!wasMarked && markers.every(({ timeMs }) => timeMs < decision.decidedMs + CLOCK_SKEW_MS))
        cut.commits.set(producerId, decision.recordEpoch);
    }
  }
  return { cutMs, partitions: cuts, doubtful };
}

function seriesOf({ producers, partitions }: TransactionHistory): Series[] {
  const all = new Map<string, Series>();
  const of = (name: string, producerId: ProducerId): Series => {
    const key = `${producerId} ${name}`;
    const series = all.get(key) ?? { name, producerId, markers: [], decisions: [] };
    all.set(key, series);
    return series;
  };
  for (const [name, { markers }] of partitions) {
    for (const marker of markers) of(name, marker.producerId).markers.push(marker);
  }
  for (const [producerId, { decisions }] of producers) {
    for (const decision of decisions) {
      for (const name of decision.partitions) if (partitions.has(name)) of(name, producerId).decisions.push(decision);
    }
  }
  return [...all.values()];
}

/** As a rule, consecutive decisions have one marker each. Takes the start that needs the least difference of clocks. */
function pair(series: Series, knownUntilMs: number): Pairing {
  const { markers, decisions } = series;
  let best: { readonly start: number; readonly skewMs: number } | undefined;
  for (let start = 0; start <= decisions.length; start++) {
    const skewMs = skewFor(series, start, knownUntilMs);
    if (skewMs < (best?.skewMs ?? Infinity)) best = { start, skewMs };
  }
  if (best === undefined) return pairByTime(series, knownUntilMs);
  const { start } = best;
  return markers.map((_, index) => decisions[start + index] ?? 'later');
}

/** The least difference of the clocks with which the first marker belongs to the decision at `start`, and so on. */
function skewFor({ markers, decisions }: Series, start: number, knownUntilMs: number): number {
  let low = -CLOCK_SKEW_MS;
  let high = CLOCK_SKEW_MS;
  for (const [index, marker] of markers.entries()) {
    const decision = decisions[start + index];
    if (decision === undefined ? isRepeated(marker, decisions.at(-1)) : !agree(marker, decision)) return Infinity;
    low = Math.max(low, (decision?.decidedMs ?? knownUntilMs) - marker.timeMs);
    high = Math.min(high, (decision?.completedMs ?? Infinity) - marker.timeMs);
    if (low > high) return Infinity;
  }
  return Math.max(0, low, -high);
}

/** For a series in which the coordinator has repeated a marker, or from which compaction has removed something. */
function pairByTime({ markers, decisions }: Series, knownUntilMs: number): Pairing {
  const taken = new Set<Decision>();
  return markers.map(marker => {
    const { timeMs } = marker;
    const distance = ({ decidedMs, completedMs }: Decision): number =>
      Math.max(0, decidedMs - timeMs, timeMs - completedMs);
    let nearest: Decision | undefined;
    for (const decision of decisions) {
      if (!agree(marker, decision)) continue;
      if (hasOwnEpoch(decision)) return decision;
      // Without the time of its completion, a decision would also attract the markers of all later transactions.
      if (taken.has(decision) && decision.completedMs === Infinity) continue;
      const gain = nearest === undefined ? 1 : distance(nearest) - distance(decision);
      if (gain > 0 || (gain === 0 && taken.has(nearest!))) nearest = decision;
    }
    const isPast = nearest === undefined || (taken.has(nearest) && distance(nearest) > 0);
    if (isPast && timeMs >= knownUntilMs) return 'later';
    if (nearest === undefined || distance(nearest) > CLOCK_SKEW_MS) return 'unknown';
    taken.add(nearest);
    return nearest;
  });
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
