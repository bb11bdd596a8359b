import { ElasticPart, LastingPart } from './memory-part.ts';
import { ResponseBudget } from './response-budget.ts';

const MIB = 1024 * 1024;
/** A smaller total would leave some parts no room for one batch of the default size. */
const TOTAL_BYTES_MIN = 64 * MIB;
/** The total of a runtime without a machine, such as the simulator's. */
const DEFAULT_TOTAL_BYTES = 2048 * MIB;
/** The code, the stacks and the young objects of an idle node. */
const PROGRAM_BYTES = 128 * MIB;
/** All lasting state together. It lives on the heap, where the collector needs the rest to work. */
const LASTING_PERCENT = 66;
/** Each of the two reserves of a {@link LastingPart}. */
const SPARE_PERCENT = 4;
/** Clients and operators must still connect while other state is refused. */
const CONNECTIONS_SPARE_PERCENT = 12;
const CONNECTIONS_LEAST_PERCENT = 10;
const LASTING_FLOOR_PERCENT = 0.5;

/** The environment variable with the number of nodes that share the memory of one machine or container. */
export const NODES_VARIABLE = 'ODRADEK_NODES_ON_HOST';

/** The total for a process that may use `memoryBytes`. The rest is for garbage, worker threads and the page cache. */
export function memoryTotalOf(memoryBytes: number, heapLimitBytes: number): number {
  return Math.min((memoryBytes - PROGRAM_BYTES) * 0.6, heapLimitBytes);
}

/**
 * The one total of a node, against which everything counts that grows with its data and its clients.
 *
 * | kind    | its limit                                             | at the limit                 |
 * |---------|-------------------------------------------------------|------------------------------|
 * | passing | what all other parts leave of the total               | clients wait                 |
 * | lasting | what the other lasting parts leave of their 66 %      | new state is refused         |
 * | cache   | a small constant share                                | the oldest entries give way  |
 *
 * Lasting state takes no notice of passing memory, so a burst of traffic refuses nothing: the limits of the passing
 * parts shrink instead, and their use follows as requests end.
 */
export class MemoryBudget {
  readonly totalBytes: number;
  readonly parts: ElasticPart[] = [];
  /** The parts whose state stays until it expires or is deleted. */
  readonly lastingParts: LastingPart[] = [];
  /** Each starts to remove idle state that may go, ahead of its schedule. Called while a part is nearly full. */
  readonly reliefs = new Set<() => void>();

  /** Requests of clients, from their first byte until their answer. */
  readonly requests: ElasticPart;
  /** Responses to clients, from the read of their records until the socket has taken them. */
  readonly responses: ResponseBudget;

  /** The state of idempotent and transactional producers in all logs. */
  readonly producers: LastingPart;
  /** Groups of all protocols, with their members and offsets. */
  readonly groups: LastingPart;
  readonly transactions: LastingPart;
  /** The delivery state of share groups in their coordinator. */
  readonly shareState: LastingPart;
  /** The sessions of share consumers, and the partitions that they read from this broker. */
  readonly shareSessions: LastingPart;
  /** Topics, configurations, ACLs, quotas, users and tokens, and the replicas of this broker. */
  readonly metadata: LastingPart;
  /** The contents of `_schemas`, in a registry or in a broker that checks records. */
  readonly schemas: LastingPart;
  /** Open connections, without their requests and responses. */
  readonly connections: LastingPart;

  readonly fetchSessions: ElasticPart;
  /** The metrics that clients push. */
  readonly telemetry: ElasticPart;
  /** The indexes of local segments. */
  readonly indexes: ElasticPart;
  readonly tailCache: ElasticPart;
  /** Reads from the tier that are running or wait for their consumer. */
  readonly tierReads: ElasticPart;
  /** Downloaded bytes that later reads from the tier will need. */
  readonly tierRecords: ElasticPart;
  readonly tierIndexes: ElasticPart;

  constructor(totalBytes = DEFAULT_TOTAL_BYTES) {
    this.totalBytes = Math.max(TOTAL_BYTES_MIN, Math.floor(totalBytes));
    this.requests = this.passing('requests', 10, this.share(40));
    this.responses = new ResponseBudget(this.passing('responses', 10, this.share(40, 256 * MIB)));
    this.producers = this.lasting('producers');
    this.groups = this.lasting('groups');
    this.transactions = this.lasting('transactions');
    this.shareState = this.lasting('share_state');
    this.shareSessions = this.lasting('share_sessions');
    this.metadata = this.lasting('metadata');
    this.schemas = this.lasting('schemas');
    this.connections = this.lasting('connections', CONNECTIONS_SPARE_PERCENT);
    // After a power cut, the first broker that is back takes the shards of all coordinators for some minutes.
    this.connections.leastBytes = this.share(CONNECTIONS_LEAST_PERCENT);
    this.fetchSessions = this.cache('fetch_sessions', 7);
    this.telemetry = this.cache('telemetry', 3, 32 * MIB);
    this.indexes = this.cache('indexes', 5, 32 * MIB);
    this.tailCache = this.cache('tail_cache', 1, 2 * MIB);
    this.tierReads = this.cache('tier_reads', 7, 64 * MIB);
    this.tierRecords = this.cache('tier_records', 6, 48 * MIB);
    this.tierIndexes = this.cache('tier_indexes', 4, 32 * MIB);
  }

  /** Memory above `usefulBytes` does more good in the page cache. */
  private share(percent: number, usefulBytes = Number.POSITIVE_INFINITY): number {
    return Math.min(usefulBytes, Math.floor((this.totalBytes * percent) / 100));
  }

  private passing(name: string, floorPercent: number, capBytes: number): ElasticPart {
    const pool = { bytes: this.totalBytes, parts: this.parts };
    return this.add(new ElasticPart(name, pool, this.share(floorPercent, capBytes), capBytes));
  }

  private lasting(name: string, sparePercent = SPARE_PERCENT): LastingPart {
    const pool = { bytes: this.share(LASTING_PERCENT), parts: this.lastingParts };
    const floorBytes = this.share(LASTING_FLOOR_PERCENT);
    const part = new LastingPart(name, pool, floorBytes, pool.bytes, this.share(sparePercent));
    this.lastingParts.push(part);
    this.add(part);
    return part;
  }

  private cache(name: string, percent: number, usefulBytes?: number): ElasticPart {
    const pool = { bytes: this.share(percent, usefulBytes), parts: [] };
    return this.add(new ElasticPart(name, pool, 0, pool.bytes));
  }

  private add(part: ElasticPart): ElasticPart {
    this.parts.push(part);
    return part;
  }
}
