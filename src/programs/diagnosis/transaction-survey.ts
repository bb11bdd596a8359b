import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { errorName, Errors } from '../../common/protocol/errors.ts';
import { type Brokers, findHeld, type HeldPartition, heldSince, ledBy } from './held-partitions.ts';
import { type HangingTransaction, type OpenTransaction, openTransactionsIn } from './open-transactions.ts';
import { someOf } from './some-of.ts';

/** The default of `transaction.max.timeout.ms`. A coordinator lets no transaction live longer. */
const LATE_MS = 15 * 60_000;

export interface TransactionSurvey {
  readonly held: readonly HeldPartition[];
  readonly open: readonly OpenTransaction[];
  /** The partitions that have been held for longer than a transaction may last, where it is unknown whether one hangs. */
  readonly doubts: readonly (TopicPartition & { readonly reason: string })[];
  /** The partitions whose leader has not answered, or is not one of the brokers. */
  readonly unchecked: readonly TopicPartition[];
}

/** Finds the open transactions of partitions. The number of requests follows the brokers, not the partitions. */
export async function surveyTransactions(
  client: ClusterClient,
  brokers: Brokers,
  partitions: readonly (TopicPartition & { readonly leader: number })[],
): Promise<TransactionSurvey> {
  const { held, unanswered } = await findHeld(client, ledBy(brokers, partitions));
  const { open, failures } = await openTransactionsIn(client, brokers, held);
  const reasons = new Map([
    ...open.flatMap(each => (each.kind === 'unclear' ? [[keyOf(each), each.reason] as const] : [])),
    ...Array.from(failures, ([key, { code }]) => [key, failureText(code)] as const),
  ]);
  // A login with few rights cannot judge any transaction, and most of them end in a moment.
  const unclear = held.filter(each => reasons.has(keyOf(each)));
  const late = await heldSince(client, unclear, client.runtime.clock.wallMs() - LATE_MS);
  return {
    held,
    open,
    doubts: late.map(({ topic, partition }) => ({
      topic,
      partition,
      reason: reasons.get(partitionKey(topic, partition))!,
    })),
    unchecked: [...partitions.filter(({ leader }) => !brokers.has(leader)), ...unanswered],
  };
}

function failureText(code: number): string {
  return code === Errors.TOPIC_AUTHORIZATION_FAILED
    ? 'you may not see its producers. Use a login with Read on the topic'
    : `the request for its producers has failed with ${errorName(code)}`;
}

export function hangingOf({ open }: Pick<TransactionSurvey, 'open'>): HangingTransaction[] {
  return open.filter(each => each.kind === 'hanging');
}

/** A sentence for each reason among the doubts. */
export function doubtTexts({ doubts }: Pick<TransactionSurvey, 'doubts'>): string[] {
  return Array.from(
    Map.groupBy(doubts, ({ reason }) => reason),
    ([reason, own]) =>
      `A transaction has been open for over ${LATE_MS / 60_000} minutes in ${someOf(own.map(keyOf))}. ` +
      `It is unknown whether it hangs, because ${reason}.`,
  );
}

function keyOf({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition);
}
