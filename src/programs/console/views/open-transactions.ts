import { keyOf, partitionKey, type TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import type { HeldPartition } from '../../diagnosis/held-partitions.ts';
import type { OpenTransaction } from '../../diagnosis/open-transactions.ts';
import { mayLag, type Progress } from '../../diagnosis/record-lag.ts';
import { surveyTransactions, type TransactionSurvey } from '../../diagnosis/transaction-survey.ts';
import type { TransactionWait } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { topicsOf } from './inventory.ts';
import { findOldestUnread, oldestUnreadOf } from './lag-time.ts';

/* The transactions that partitions hold open, and the groups that wait for them. */

/** Looks in the given partitions, or in all that the user may describe. */
export async function transactionsIn(
  session: UserSession,
  places?: readonly TopicPartition[],
): Promise<TransactionSurvey> {
  const [brokers, topics] = await Promise.all([session.client.brokers(), topicsOf(session)]);
  const wanted = places && new Set(places.map(keyOf));
  const partitions = topics.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ partition }) => wanted?.has(partitionKey(topic, partition)) ?? true)
      .map(({ partition, leader }) => ({ topic, partition, leader })),
  );
  return await surveyTransactions(session.client, brokers, partitions);
}

/**
 * For each group, the transactions that begin right after the last committed record that it has read. A broker does not
 * tell a group's isolation level, but a group that reads uncommitted records passes such a place at once.
 */
export async function awaitedBy(
  session: UserSession,
  groups: readonly (readonly Progress[])[],
  { held, open }: Pick<TransactionSurvey, 'held' | 'open'>,
): Promise<OpenTransaction[][]> {
  const bounds = new Map<string, HeldPartition>(held.map(each => [keyOf(each), each]));
  const firsts = new Map(open.toReversed().map(each => [keyOf(each), each]));
  const candidates = groups.map(own =>
    own.flatMap(each => {
      const [bound, first] = [bounds.get(keyOf(each)), firsts.get(keyOf(each))];
      if (bound === undefined || first === undefined || (each.offset ?? 0) > bound.stable) return [];
      return [{ ...each, end: bound.end, stable: bound.stable, first }];
    }),
  );
  // Markers and aborted records may lie between a group's offset and the transaction.
  await findOldestUnread(
    session,
    candidates.map(own => own.filter(({ offset, stable }) => offset !== stable)),
  );
  return candidates.map(own =>
    own
      .filter(
        each => each.offset === each.stable || (oldestUnreadOf(session, each)?.offset ?? -1) >= each.stable,
      )
      .map(({ first }) => first),
  );
}

/** The transactions that one group waits for. Empty also if the cluster does not tell them. */
export async function waitsOf(
  session: UserSession,
  progress: readonly Progress[],
): Promise<TransactionWait[]> {
  const behind = progress.filter(each => each.end !== undefined && mayLag(each));
  const survey = behind.length === 0 ? undefined : await ifGiven(transactionsIn(session, behind));
  if (survey === undefined) return [];
  const [awaited] = await awaitedBy(session, [behind], survey);
  const judged = awaited!.filter(each => each.kind === 'live' || each.kind === 'hanging');
  return Array.from(Map.groupBy(judged, identityOf).values(), own => {
    const first = own[0]!;
    return {
      id: first.kind === 'live' ? first.transaction.transactionalId : (first.id ?? null),
      producerId: String(first.producer.producerId),
      hangs: first.kind === 'hanging',
      ageMs: ageOf(session, own),
      partitions: own.map(({ topic, partition }) => ({ topic, partition })),
    };
  });
}

/** A key that all partitions of one transaction share. A producer may have a live one beside one that hangs. */
export function identityOf({
  kind,
  producer,
}: Pick<OpenTransaction, 'kind'> & { producer: Pick<OpenTransaction['producer'], 'producerId'> }): string {
  return `${kind} ${producer.producerId}`;
}

/** The age of a transaction, given its partitions. The start of one that hangs is unknown, so its last write counts. */
export function ageOf(session: UserSession, parts: readonly OpenTransaction[]): number | null {
  const times = parts
    .map(each =>
      Number(each.kind === 'live' ? each.transaction.transactionStartTimeMs : each.producer.lastTimestamp),
    )
    .filter(time => time >= 0);
  return times.length === 0
    ? null
    : msSince(
        session,
        times.reduce((a, b) => Math.min(a, b)),
      );
}

export function msSince({ settings }: UserSession, time: number): number {
  return Math.max(0, settings.runtime.clock.wallMs() - time);
}
