import { Errors } from '../../protocol/errors.ts';
import { DESCRIBE_TRAFFIC } from '../../protocol/messages/30015-describe-traffic.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { askBrokers, type MissingBroker } from './ask-brokers.ts';

/** A broker that has just started would turn one request into a high rate. */
const WINDOW_MS_MIN = 1_000;

export interface ByteRates {
  readonly bytesInPerSecond: number;
  readonly bytesOutPerSecond: number;
}

export interface UserTraffic extends ByteRates {
  readonly principal: string;
  /** Produce, Fetch and ShareFetch requests. */
  readonly requestsPerSecond: number;
}

export interface TrafficList<Row> {
  /** In no order. */
  readonly rows: readonly Row[];
  /** The most that a row lacks, or that a name without a row has. It is 0 unless a broker has seen too many names. */
  readonly errorBytesPerSecond: number;
}

/** The average rates of the last 30 to 60 seconds, added up over the brokers. */
export interface ClusterTraffic {
  /** The brokers that are counted. */
  readonly brokers: readonly number[];
  readonly missingBrokers: readonly MissingBroker[];
  /** `clients` and `users` are `undefined` if the caller may not see them. */
  readonly clients: TrafficList<UserTraffic & { readonly clientId: string }> | undefined;
  readonly users: TrafficList<UserTraffic> | undefined;
  /** Only the topics that the caller may describe. */
  readonly topics: TrafficList<ByteRates & { readonly name: string }>;
}

interface Counts {
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly requests?: number;
}

/** Asks all brokers for their traffic, in two round trips. */
export async function describeTraffic(client: ClusterClient): Promise<ClusterTraffic> {
  const { answered, missing } = await askBrokers(client, 'report its traffic', DESCRIBE_TRAFFIC, {});
  const answers = answered.map(({ answer }) => ({
    ...answer,
    seconds: Math.max(WINDOW_MS_MIN, answer.windowMs) / 1_000,
  }));
  const seesClients = answers.every(({ clients }) => clients.errorCode === Errors.NONE);
  const clients = sumOf(
    answers.map(({ clients, seconds }) => ({ ...clients, seconds })),
    ({ principal, clientId }) => ({ clientId, principal }),
  );
  const users = sumOf(
    answers.map(({ users, seconds }) => ({ ...users, seconds })),
    ({ principal }) => ({ principal }),
  );
  const topics = sumOf(
    answers.map(({ topics, seconds }) => ({ ...topics, seconds })),
    ({ name }) => ({ name }),
  );
  return {
    brokers: answered.map(({ id }) => id),
    missingBrokers: missing.map(({ address: _, ...broker }) => broker),
    clients: seesClients ? clients : undefined,
    users: seesClients ? users : undefined,
    topics: { ...topics, rows: topics.rows.map(({ requestsPerSecond: _, ...row }) => row) },
  };
}

/** Adds up the rows that have the same name. Each broker has counted for a time of its own. */
function sumOf<Row extends Counts, Name extends object>(
  lists: readonly { readonly rows: readonly Row[]; readonly missedBytes: number; readonly seconds: number }[],
  nameOf: (row: Row) => Name,
) {
  const zero = { bytesInPerSecond: 0, bytesOutPerSecond: 0, requestsPerSecond: 0 };
  const sums = new Map<string, Name & typeof zero>();
  let errorBytesPerSecond = 0;
  for (const { rows, missedBytes, seconds } of lists) {
    errorBytesPerSecond += missedBytes / seconds;
    for (const row of rows) {
      const name = nameOf(row);
      const sum = sums.getOrInsertComputed(JSON.stringify(name), () => ({ ...name, ...zero }));
      sum.bytesInPerSecond += row.bytesIn / seconds;
      sum.bytesOutPerSecond += row.bytesOut / seconds;
      sum.requestsPerSecond += (row.requests ?? 0) / seconds;
    }
  }
  return { rows: [...sums.values()], errorBytesPerSecond };
}
