import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { keyOf, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { errorName, Errors } from '../../common/protocol/errors.ts';
import { type Brokers, findHeld, type HeldPartition, heldSince, ledBy } from './held-partitions.ts';
import { type HangingTransaction, type OpenTransaction, openTransactionsIn } from './open-transactions.ts';
import { someOf } from './some-of.ts';

/** The default of `transaction.max.timeout.ms`. A coordinator lets no transaction live longer. */
const LATE_MS = 15 * 60_000;

/** A held partition in which it is unknown whether the transaction hangs. */
export interface Doubt extends TopicPartition {
  readonly reason: string;
  /** Its first held record is older than a transaction may get. */
  readonly isLate: boolean;
}

export interface TransactionSurvey {
  readonly held: readonly HeldPartition[];
  readonly open: readonly OpenTransaction[];
  readonly doubts: readonly Doubt[];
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
  const unclear = held.filter(each => reasons.has(keyOf(each)));
  const late = new Set(await heldSince(client, unclear, client.runtime.clock.wallMs() - LATE_MS));
  return {
    held,
    open,
    doubts: unclear.map(each => {
      const { topic, partition } = each;
      return { topic, partition, reason: reasons.get(keyOf(each))!, isLate: late.has(each) };
    }),
    unchecked: [...partitions.filter(({ leader }) => !brokers.has(leader)), ...unanswered],
  };
}

function failureText(code: number): string {
  return code === Errors.TOPIC_AUTHORIZATION_FAILED
    ? 'you may not see its producers. Use a login with Read on the topic'
    : `the request for its producers has failed with ${errorName(code)}`;
}

export function hangingOf({ open }: TransactionSurvey): HangingTransaction[] {
  return open.filter(each => each.kind === 'hanging');
}

/** A sentence for each reason among the doubts. */
export function doubtTexts(doubts: readonly Doubt[]): string[] {
  return Array.from(
    Map.groupBy(doubts, ({ reason }) => reason),
    ([reason, own]) =>
      `It is unknown whether a transaction hangs in ${someOf(own.map(keyOf))}, because ${reason}.`,
  );
}

/** The doubts that deserve a warning. A login with few rights can judge no transaction, and most end in a moment. */
export function lateDoubtTexts({ doubts }: TransactionSurvey): string[] {
  return doubtTexts(doubts.filter(({ isLate }) => isLate));
}
