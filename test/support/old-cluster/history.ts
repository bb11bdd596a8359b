/** What a cluster goes through while it is stopped. The time is divided into terms of equal length. */
export interface History {
  readonly days: number;
  /**
   * Each term has its own leader of the quorum and of every partition. A topic, a group, a transactional id and a producer
   * of each partition come and go in it. With 1, nothing comes or goes.
   */
  readonly terms: number;
  /** The batches of each partition of the topics, which have `RECORDS_PER_BATCH` records each. */
  readonly batches: number;
  /** The offset at which a partition begins if it is still empty. */
  readonly firstOffset: number;
}

export const DAY_MS = 86_400_000;

/** Two weeks. The metadata log has two segments of a week each, the most that its active segment can hold. */
export const OLD: History = { days: 13.9, terms: 3_000, batches: 6_000, firstOffset: 2 ** 32 - 100 };

/** The records of `history`, in a cluster that has no past. */
export function withoutAge({ batches }: History): History {
  return { days: 0, terms: 1, batches, firstOffset: 0 };
}

/** The time at which a term begins, for a history that ends at `endMs`. */
export function startOfTerm({ days, terms }: History, term: number, endMs: number): number {
  return Math.round(endMs - days * DAY_MS * (1 - term / terms));
}
