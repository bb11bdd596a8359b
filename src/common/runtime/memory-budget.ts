import { ResponseBudget } from './response-budget.ts';

const MIB = 1024 * 1024;
/** A smaller total would leave some parts no room for one batch of the default size. */
const TOTAL_BYTES_MIN = 64 * MIB;
/** The total of a runtime without a machine, such as the simulator's. */
const DEFAULT_TOTAL_BYTES = 2048 * MIB;

/** The environment variable with the number of nodes that share the memory of one machine or container. */
export const NODES_VARIABLE = 'ODRADEK_NODES_ON_HOST';

/** The memory of one kind. Its user keeps to the limit, and sets {@link usedBytes} for the metrics. */
export interface MemoryPart {
  /** The label in the metrics. */
  readonly name: string;
  readonly limitBytes: number;
  usedBytes: () => number;
}

/**
 * The total for a process that may use `memoryBytes`. Two thirds of these stay for the program, the metadata, garbage
 * and the page cache.
 */
export function memoryTotalOf(memoryBytes: number, heapLimitBytes: number): number {
  return Math.min(memoryBytes / 3, heapLimitBytes);
}

/** Divides a node's total among the kinds of memory that grow with its data and its clients. */
export class MemoryBudget {
  readonly totalBytes: number;
  readonly parts: MemoryPart[] = [];
  /** Responses to clients, from the read of their records until the socket has taken them. */
  readonly responses: ResponseBudget;
  /** The state of idempotent and transactional producers in all logs. */
  readonly producers: MemoryPart;
  /** The indexes of local segments. */
  readonly indexes: MemoryPart;
  readonly fetchSessions: MemoryPart;
  readonly tailCache: MemoryPart;
  /** Reads from the tier that are running or wait for their consumer. */
  readonly tierReads: MemoryPart;
  /** Downloaded bytes that later reads from the tier will need. */
  readonly tierRecords: MemoryPart;
  readonly tierIndexes: MemoryPart;

  constructor(totalBytes = DEFAULT_TOTAL_BYTES) {
    this.totalBytes = Math.max(TOTAL_BYTES_MIN, Math.floor(totalBytes));
    this.responses = new ResponseBudget(this.limitOf(25, 256 * MIB));
    this.parts.push(this.responses);
    this.producers = this.part('producers', 35);
    this.indexes = this.part('indexes', 7, 32 * MIB);
    this.fetchSessions = this.part('fetch_sessions', 10);
    this.tailCache = this.part('tail_cache', 1, 2 * MIB);
    this.tierReads = this.part('tier_reads', 9, 64 * MIB);
    this.tierRecords = this.part('tier_records', 8, 48 * MIB);
    this.tierIndexes = this.part('tier_indexes', 5, 32 * MIB);
  }

  /** Memory above `usefulBytes` does more good in the page cache. */
  private limitOf(percent: number, usefulBytes = Number.POSITIVE_INFINITY): number {
    return Math.min(usefulBytes, Math.floor((this.totalBytes * percent) / 100));
  }

  private part(name: string, percent: number, usefulBytes?: number): MemoryPart {
    const part = { name, limitBytes: this.limitOf(percent, usefulBytes), usedBytes: () => 0 };
    this.parts.push(part);
    return part;
  }
}
