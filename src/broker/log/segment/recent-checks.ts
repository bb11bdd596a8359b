/** For how long after a check of their checksums bytes may be sent without another check, ms. */
export const CHECK_VALID_MS = 60_000;
/** Adjacent bytes that are checked within this time share one entry, with the earlier time. */
const JOIN_MS = 5_000;
const ENTRIES_MAX = 64;

interface Check {
  readonly from: number;
  to: number;
  readonly atMs: number;
}

/** The byte ranges of one .log whose batches had right checksums lately. Times are of the monotonic clock. */
export class RecentChecks {
  private checks: Check[] = [];

  add(from: number, to: number, nowMs: number): void {
    for (let slot = this.checks.length - 1; slot >= 0; slot--) {
      const check = this.checks[slot]!;
      if (nowMs - check.atMs > JOIN_MS) break;
      if (from < check.from || from > check.to) continue;
      check.to = Math.max(check.to, to);
      return;
    }
    this.checks = this.checks.filter(({ atMs }) => nowMs - atMs <= CHECK_VALID_MS).slice(1 - ENTRIES_MAX);
    this.checks.push({ from, to, atMs: nowMs });
  }

  /** Whether all bytes of [`from`, `to`) were checked within {@link CHECK_VALID_MS}. */
  covers(from: number, to: number, nowMs: number): boolean {
    for (let position = from; position < to; ) {
      const check = this.checks.findLast(
        each => each.from <= position && position < each.to && nowMs - each.atMs <= CHECK_VALID_MS,
      );
      if (check === undefined) return false;
      position = check.to;
    }
    return true;
  }

  clear(): void {
    this.checks = [];
  }
}
