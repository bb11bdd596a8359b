import { shortText } from '../../../common/base/text/short-text.ts';
import type { QuotaClient } from './client-quota-manager.ts';
import { type TrafficRow, TrafficTable } from './traffic-table.ts';

/** A report covers the current period and the one before it. */
const PERIOD_MS = 30_000;
/** The rows of one period. */
const CLIENTS_MAX = 1_000;
const USERS_MAX = 1_000;
const TOPICS_MAX = 4_000;
/** Longer principals and client ids are cut. */
const NAME_LENGTH_MAX = 256;

/** The rows of a client in one period. A connection keeps them, so that its requests need no look-up. */
export interface ClientRows extends QuotaClient {
  readonly period: number;
  readonly client: TrafficRow;
  readonly user: TrafficRow;
}

/** The sender of a request. `RequestContext` has these fields. */
export interface TrafficSource extends QuotaClient {
  readonly connection?: { trafficRows?: ClientRows | undefined } | undefined;
}

export interface TrafficTotals {
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly requests: number;
}

export interface TrafficList<Name> {
  readonly rows: (Name & TrafficTotals)[];
  /** See {@link TrafficTable.missedBytes}. */
  readonly missedBytes: number;
}

export interface TrafficReport {
  /** The time that the counts cover. It ends now. */
  readonly windowMs: number;
  readonly clients: TrafficList<{ readonly principal: string; readonly clientId: string }>;
  readonly users: TrafficList<{ readonly principal: string }>;
  readonly topics: TrafficList<{ readonly name: string }>;
}

class Period {
  readonly clients = new TrafficTable(CLIENTS_MAX);
  readonly users = new TrafficTable(USERS_MAX);
  readonly topics = new TrafficTable(TOPICS_MAX);
}

/**
 * The traffic of this broker's clients, users and topics in the last 30 to 60 seconds, for `odradek top`. It needs no
 * quota, and its memory is bounded. Times are in ms, on the monotonic clock.
 */
export class RecentTraffic {
  private readonly startMs: number;
  /** The number of the current period. */
  private period = 0;
  private periodEndMs: number;
  private current = new Period();
  private previous = new Period();

  constructor(nowMs: number) {
    this.startMs = nowMs;
    this.periodEndMs = nowMs + PERIOD_MS;
  }

  countRequest(source: TrafficSource, bytesIn: number, bytesOut: number, nowMs: number): void {
    if (nowMs >= this.periodEndMs) this.advance(nowMs);
    const { client, user } = this.rowsOf(source);
    client.bytesIn += bytesIn;
    client.bytesOut += bytesOut;
    client.requests++;
    user.bytesIn += bytesIn;
    user.bytesOut += bytesOut;
    user.requests++;
  }

  /** Counts records of an existing topic. It belongs to a call of {@link countRequest}, which starts new periods. */
  countTopic(topic: string, bytesIn: number, bytesOut: number): void {
    const row = this.current.topics.rowOf(topic);
    row.bytesIn += bytesIn;
    row.bytesOut += bytesOut;
  }

  report(nowMs: number): TrafficReport {
    if (nowMs >= this.periodEndMs) this.advance(nowMs);
    const { previous, current } = this;
    return {
      windowMs: nowMs - Math.max(this.startMs, this.periodEndMs - 2 * PERIOD_MS),
      clients: listOf([previous.clients, current.clients], clientOfKey),
      users: listOf([previous.users, current.users], principal => ({ principal })),
      topics: listOf([previous.topics, current.topics], name => ({ name })),
    };
  }

  private advance(nowMs: number): void {
    const period = Math.max(this.period + 1, Math.floor((nowMs - this.startMs) / PERIOD_MS));
    this.previous = period === this.period + 1 ? this.current : new Period();
    this.current = new Period();
    this.period = period;
    this.periodEndMs = this.startMs + (period + 1) * PERIOD_MS;
  }

  private rowsOf({ principal, clientId, connection }: TrafficSource): ClientRows {
    const kept = connection?.trafficRows;
    const isSame = kept?.period === this.period && kept.clientId === clientId && kept.principal === principal;
    if (isSame && !kept.client.isDropped && !kept.user.isDropped) return kept;
    const name = shortText(principal, NAME_LENGTH_MAX);
    const id = shortText(clientId ?? '', NAME_LENGTH_MAX);
    const client = this.current.clients.rowOf(`${name.length}:${name}${id}`);
    const rows = { period: this.period, principal, clientId, client, user: this.current.users.rowOf(name) };
    // A connection must not keep a long client id in memory.
    if (connection !== undefined && (clientId?.length ?? 0) <= NAME_LENGTH_MAX) connection.trafficRows = rows;
    return rows;
  }
}

/** A client's key is the length of its principal, a colon, the principal and the client id. */
function clientOfKey(key: string): { principal: string; clientId: string } {
  const start = key.indexOf(':') + 1;
  const end = start + Number.parseInt(key, 10);
  return { principal: key.slice(start, end), clientId: key.slice(end) };
}

function listOf<Name>(tables: readonly TrafficTable[], nameOf: (key: string) => Name): TrafficList<Name> {
  const sums = new Map<string, Name & { bytesIn: number; bytesOut: number; requests: number }>();
  let missedBytes = 0;
  for (const table of tables) {
    missedBytes += table.missedBytes;
    for (const [key, { bytesIn, bytesOut, requests }] of table.rows) {
      const sum = sums.getOrInsertComputed(key, () => ({
        ...nameOf(key),
        bytesIn: 0,
        bytesOut: 0,
        requests: 0,
      }));
      sum.bytesIn += bytesIn;
      sum.bytesOut += bytesOut;
      sum.requests += requests;
    }
  }
  return { rows: [...sums.values()], missedBytes };
}
