import {
  CLOCK_SKEW_MS,
  cutTransactions,
  type TransactionHistory,
} from '../../../../../src/programs/restore/cut/transaction-cut.ts';

/* A model of producers, coordinators and leaders on one true clock. Each broker's own clock is off by its `skewMs`. */

const START_MS = 1_000_000;
const BROKERS = 3;
const PARTITIONS = 4;

interface Transaction {
  readonly producerId: number;
  readonly recordEpoch: number;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
  readonly writtenMs: number;
  readonly decidedMs: number;
  readonly completedMs: number;
  /** The times of the markers, by partition. */
  readonly markers: ReadonlyMap<number, readonly number[]>;
}

interface World {
  readonly transactions: readonly Transaction[];
  readonly brokers: readonly { readonly skewMs: number; readonly capturedMs: number }[];
}

export interface WorldOptions {
  /** The share of producers with transaction version 2. */
  readonly versionTwo: number;
  readonly skewMs: number;
  readonly repeatsMarkers: boolean;
}

/** Producers work in bursts, steadily or rarely, and now and then a marker waits for seconds. */
export function worldOf(seed: number, { versionTwo, skewMs, repeatsMarkers }: WorldOptions): World {
  let state = seed;
  const below = (bound: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
  const brokers = Array.from({ length: BROKERS }, () => ({
    skewMs: below(2 * skewMs + 1) - skewMs,
    capturedMs: START_MS + 12_000 + below(6_000),
  }));
  const transactions: Transaction[] = [];
  for (let producerId = below(3); producerId >= 0; producerId--) {
    const bumpsEpoch = below(100) < 100 * versionTwo;
    const longestPauseMs = [200, 2_000, 10_000][below(3)]!;
    for (let nowMs = START_MS + below(14_000), index = 0; nowMs < START_MS + 18_000; index++) {
      const [writtenMs, decidedMs] = [nowMs + 1, nowMs + 2 + below(below(2) === 0 ? 10 : longestPauseMs)];
      const markers = new Map(
        Array.from({ length: 1 + below(PARTITIONS) }, () => {
          const timeMs = decidedMs + below(below(50) === 0 ? 4_000 : 6);
          return [below(PARTITIONS), repeatsMarkers && below(20) === 0 ? [timeMs, timeMs + 50] : [timeMs]];
        }),
      );
      nowMs = Math.max(...[...markers.values()].flat()) + 1;
      const [recordEpoch, producerEpoch] = bumpsEpoch ? [index, index + 1] : [0, 0];
      const times = { writtenMs, decidedMs, completedMs: nowMs };
      transactions.push({
        producerId,
        recordEpoch,
        producerEpoch,
        isCommit: below(6) > 0,
        ...times,
        markers,
      });
    }
  }
  return { brokers, transactions };
}

const brokerOf = ({ brokers }: World, id: number) => brokers[id % BROKERS]!;
/** Unique in a partition, and in the order of time. */
const offsetOf = (timeMs: number, producerId: number): number => timeMs * 10 + producerId;

/** The history that the backups of the brokers have. */
function historyOf(world: World): TransactionHistory {
  const { transactions, brokers } = world;
  const oldestMs = Math.min(...brokers.map(({ capturedMs, skewMs }) => capturedMs + skewMs));
  const markersSinceMs = oldestMs - 6 * CLOCK_SKEW_MS;
  const producers = [...new Set(transactions.map(({ producerId }) => producerId))].map(id => {
    const { skewMs, capturedMs } = brokerOf(world, id);
    const own = transactions.filter(({ producerId }) => producerId === id);
    const decisions = own
      .filter(({ decidedMs }) => decidedMs <= capturedMs)
      .map(({ decidedMs, completedMs, markers, ...rest }) => ({
        ...rest,
        decidedMs: decidedMs + skewMs,
        completedMs: completedMs <= capturedMs ? completedMs + skewMs : Infinity,
        partitions: [...markers.keys()].map(String),
      }));
    return [id, { decisions, knownUntilMs: capturedMs + skewMs }] as const;
  });
  const partitions = Array.from({ length: PARTITIONS }, (_, id) => {
    const { skewMs, capturedMs } = brokerOf(world, id);
    const markers = transactions.flatMap(({ producerId, producerEpoch, isCommit, markers: all }) =>
      (all.get(id) ?? [])
        .filter(ms => ms <= capturedMs && ms + skewMs >= markersSinceMs)
        .map(ms => ({
          producerId,
          producerEpoch,
          isCommit,
          timeMs: ms + skewMs,
          offset: offsetOf(ms, producerId),
        })),
    );
    markers.sort((a, b) => a.offset - b.offset);
    return [
      String(id),
      { capturedMs: capturedMs + skewMs, remoteUntilMs: undefined, markersSinceMs, markers },
    ] as const;
  });
  return {
    oldestMs,
    coordinatorsMs: oldestMs,
    producers: new Map(producers),
    partitions: new Map(partitions),
  };
}

/** Throws if the cut of a world breaks a promise. Returns false if the cut names doubts, and so promises nothing. */
export function checkCut(world: World): boolean {
  const cut = cutTransactions(historyOf(world));
  const oldestMs = Math.min(...world.brokers.map(({ capturedMs }) => capturedMs));
  const undone = new Set<number>();
  if (cut.doubtful.size > 0) {
    // Only the markers of older producers can be mistaken for each other.
    if (world.transactions.every(({ recordEpoch, producerEpoch }) => recordEpoch !== producerEpoch))
      throw new Error('the cut has doubts without a reason');
    return false;
  }
  for (const { producerId, recordEpoch, isCommit, writtenMs, decidedMs, markers } of world.transactions) {
    const visible = [...markers].map(([id, [firstMs]]) => {
      const { capturedMs } = brokerOf(world, id);
      const changes = cut.partitions.get(String(id));
      if (firstMs! <= capturedMs) return isCommit && !changes?.aborts.has(offsetOf(firstMs!, producerId));
      return writtenMs <= capturedMs && changes?.commits.get(producerId) === recordEpoch;
    });
    const isKept = visible[0]!;
    if (visible.some(each => each !== isKept))
      throw new Error(`the transaction decided at ${decidedMs} is half there`);
    if (isKept && !isCommit) throw new Error(`the abort at ${decidedMs} is committed`);
    if (isKept && undone.has(producerId))
      throw new Error(`the commit at ${decidedMs} follows one that is undone`);
    if (!isKept && isCommit) undone.add(producerId);
    if (!isKept && isCommit && decidedMs < oldestMs - 4 * CLOCK_SKEW_MS)
      throw new Error(`the commit at ${decidedMs} is lost`);
  }
  return true;
}
