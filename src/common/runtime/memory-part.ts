/** The memory of one kind. Its user keeps to the limit, and sets {@link usedBytes}, which must take constant time. */
export interface MemoryPart {
  /** The label in the metrics. */
  readonly name: string;
  /** The limit at this moment. Only that of a cache is constant. */
  readonly limitBytes: number;
  usedBytes: () => number;
}

/** Memory that several parts share. */
export interface Pool {
  readonly bytes: number;
  readonly parts: ElasticPart[];
}

/** A part that may use what the other parts of its pool leave free, between a floor and a cap. */
export class ElasticPart implements MemoryPart {
  readonly name: string;
  /** The other parts leave this much free, even while it is unused. */
  readonly floorBytes: number;
  capBytes: number;
  usedBytes: () => number = () => 0;
  /** The use grows by this factor if another broker fails. That memory is kept free. */
  takeoverFactor = 1;
  private readonly pool: Pool;

  constructor(name: string, pool: Pool, floorBytes: number, capBytes: number) {
    this.name = name;
    this.pool = pool;
    this.floorBytes = floorBytes;
    this.capBytes = capBytes;
  }

  /** Asks each other part for its use. */
  get limitBytes(): number {
    return Math.min(this.capBytes, Math.max(this.floorBytes, this.leftByOthers()));
  }

  /** Returns {@link limitBytes}, or a lower bound of it above `bytes`, which costs no look at the other parts. */
  limitFor(bytes: number): number {
    const leastBytes = Math.min(this.capBytes, this.floorBytes) / this.takeoverFactor;
    return bytes < leastBytes ? leastBytes : this.limitBytes;
  }

  protected leftByOthers(): number {
    let freeBytes = this.pool.bytes;
    for (const other of this.pool.parts)
      if (other !== this) freeBytes -= Math.max(other.floorBytes, other.usedBytes() * other.takeoverFactor);
    return freeBytes;
  }
}

/** From this share of its limit on, a lasting part is reported, and idle state is removed ahead of its schedule. */
export const NEARLY_FULL = 0.8;

/** A part counts as small up to this many times the spare bytes. */
const SMALL_PART_SPARES = 3;

/**
 * State that stays until it expires or is deleted. The pool has two reserves of `spareBytes` beyond its size. The first
 * is for small parts, so that a flood of one kind does not shut out the other kinds. The second is for the growth of
 * existing state, so that running applications go on while new ones are refused.
 */
export class LastingPart extends ElasticPart {
  /** The number of refusals since the start. */
  refusals = 0;
  /** The part gets this much even while others exceed their limits. Unlike the floor, it is not kept free. */
  leastBytes = 0;
  private readonly spareBytes: number;

  constructor(name: string, pool: Pool, floorBytes: number, capBytes: number, spareBytes: number) {
    super(name, pool, floorBytes, capBytes);
    this.spareBytes = spareBytes;
  }

  /** New state is refused from here on. */
  override get limitBytes(): number {
    const freeBytes = this.leftByOthers();
    const asSmallBytes = Math.min(SMALL_PART_SPARES * this.spareBytes, freeBytes + this.spareBytes);
    const bytes = Math.max(this.floorBytes, this.leastBytes, freeBytes, asSmallBytes);
    return Math.min(this.capBytes, Math.floor(bytes / this.takeoverFactor));
  }

  /** Existing state may grow up to here. */
  get ceilingBytes(): number {
    const bytes = Math.max(2 * this.floorBytes, this.leastBytes, this.leftByOthers() + 2 * this.spareBytes);
    return Math.min(2 * this.capBytes, Math.floor(bytes / this.takeoverFactor));
  }
}
