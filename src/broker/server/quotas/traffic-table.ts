/** The weight of a request beside its bytes, so that a client which floods a broker with empty requests is kept too. */
const REQUEST_BYTES = 100;

/** The traffic of one client, user or topic since it got its row. Callers add to the counts. */
export class TrafficRow {
  bytesIn = 0;
  bytesOut = 0;
  requests = 0;
  /** The table has dropped the row. A caller that has kept it must ask for a new one. */
  isDropped = false;
  /** The most weight that the key can have had before it got this row. */
  readonly missedBytes: number;

  constructor(missedBytes: number) {
    this.missedBytes = missedBytes;
  }

  /** An upper bound of the key's whole traffic, in bytes. */
  get weight(): number {
    return this.missedBytes + this.bytesIn + this.bytesOut + this.requests * REQUEST_BYTES;
  }
}

/**
 * Counts traffic by key in at most `rowsMax` rows. A full table drops its lighter half, and a new row starts with the
 * weight of the heaviest dropped one. This is the Space-Saving algorithm with evictions in batches: a key that has more
 * than 2 / `rowsMax` of all traffic has a row, however many other keys come and go.
 */
export class TrafficTable {
  readonly rows = new Map<string, TrafficRow>();
  /** No key without a row has had more traffic than this, and no row lacks more. 0 until a row is dropped. */
  missedBytes = 0;
  private readonly rowsMax: number;

  constructor(rowsMax: number) {
    this.rowsMax = rowsMax;
  }

  rowOf(key: string): TrafficRow {
    let row = this.rows.get(key);
    if (row === undefined) {
      if (this.rows.size >= this.rowsMax) this.dropLighterHalf();
      this.rows.set(key, (row = new TrafficRow(this.missedBytes)));
    }
    return row;
  }

  private dropLighterHalf(): void {
    const weights = Float64Array.from(this.rows.values(), ({ weight }) => weight).sort();
    this.missedBytes = weights[(weights.length - 1) >> 1]!;
    for (const [key, row] of this.rows) {
      if (row.weight > this.missedBytes) continue;
      row.isDropped = true;
      this.rows.delete(key);
    }
  }
}
