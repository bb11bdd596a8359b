/** The memory of one kind. Its user keeps to the limit, and sets {@link usedBytes}, which must take constant time. */
export interface MemoryPart {
  /** The label in the metrics. */
  readonly name: string;
  /** The limit at this moment. Only that of a cache is constant. */
  readonly limitBytes: number;
  usedBytes: () => number;
}

/** Memory that several parts share. */
interface Pool {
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
  private readonly pool: Pool;

  constructor(name: string, pool: Pool, floorBytes: number, capBytes: number) {
    this.name = name;
    this.pool = pool;
    this.floorBytes = floorBytes;
    this.capBytes = capBytes;
  }

  /** Asks each other part for its use. A use below {@link floorBytes} and {@link capBytes} needs no such look. */
  get limitBytes(): number {
    let freeBytes = this.pool.bytes;
    for (const other of this.pool.parts)
      if (other !== this) freeBytes -= Math.max(other.floorBytes, other.usedBytes());
    return Math.min(this.capBytes, Math.max(this.floorBytes, freeBytes));
  }
}
