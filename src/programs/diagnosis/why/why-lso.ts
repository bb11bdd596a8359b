import { sub64 } from '../../../common/base/int64.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { LATEST, listOffsets, REPORT_WAIT_MS } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import type { Suggest } from '../suggest.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { type OpenTransaction, openTransactions } from '../open-transactions.ts';
import { zonedTimeText } from '../told-time.ts';
import type { Explanation } from './explanation.ts';

/** Why consumers with `isolation.level=read_committed` do not get the newest records of a partition. */
export async function whyLso(
  client: ClusterClient,
  place: TopicPartition,
  suggest: Suggest,
): Promise<Explanation> {
  const name = partitionKey(place.topic, place.partition);
  const queries = [{ ...place, timestamp: LATEST }];
  const [committed, all] = await Promise.all(
    [true, false].map(async onlyCommitted => {
      const found = (await listOffsets(client, queries, { onlyCommitted, waitMs: REPORT_WAIT_MS })).get(name);
      if (found === undefined || found instanceof KafkaError)
        throw found ?? new Error(`no offset of ${name}`);
      return found.offset;
    }),
  );
  const [first, ...others] = await openTransactions(client, place);
  if (first === undefined) {
    const answer = `No transaction is open in ${name}: consumers of committed records get everything up to ${all}.`;
    return { answers: [answer], advice: [] };
  }
  const hidden = sub64(all!, committed!);
  const answers = [
    `The last stable offset of ${name} is ${committed}, and its end ${all}: ${hidden} records wait for a transaction to end.`,
    `It is that of ${describe(first)}, whose first record there has the offset ${first.producer.currentTxnStartOffset}.`,
  ];
  if (others.length > 0) answers.push(`Behind it, others are open: ${others.map(describe).join('; ')}.`);
  return { answers, advice: adviceFor(client, place, first, suggest) };
}

function describe(open: OpenTransaction): string {
  const { producerId } = open.producer;
  if (open.kind === 'hanging')
    return `producer ${producerId}, for which no coordinator has a transaction here`;
  if (open.kind === 'unclear') return `producer ${producerId}`;
  if (open.kind === 'copied') return `a producer at the source of the mirror ${open.mirror}`;
  const { transactionalId, transactionState, transactionStartTimeMs } = open.transaction;
  const since =
    transactionStartTimeMs < 0 ? '' : `, open since ${zonedTimeText(Number(transactionStartTimeMs))}`;
  return `the transactional id ${transactionalId} (producer ${producerId}, state ${transactionState}${since})`;
}

function adviceFor(
  client: ClusterClient,
  { topic, partition }: TopicPartition,
  open: OpenTransaction,
  suggest: Suggest,
): string[] {
  if (open.kind === 'unclear') return [`The transaction may be live: ${open.reason}, and ask again.`];
  if (open.kind === 'copied') {
    return [
      'It cannot be aborted in a copy. If it lasts, end it at the source. A forced promotion aborts it too.',
      `To see whether the copy follows its source, run: ${suggest('odradek mirror status', [open.mirror])}`,
    ];
  }
  if (open.kind === 'hanging') {
    const command = suggest('odradek txn abort', [topic, partition, open.producer.currentTxnStartOffset]);
    return [`It will not end by itself. To end it, run: ${command}`];
  }
  const { transactionalId, transactionState, transactionStartTimeMs, transactionTimeoutMs } =
    open.transaction;
  if (transactionState !== 'Ongoing') {
    return [
      'Its coordinator is ending it now. That needs enough replicas in sync in each of its partitions.',
    ];
  }
  const leftMs = Number(transactionStartTimeMs) + transactionTimeoutMs - client.runtime.clock.wallMs();
  return [
    'Its producer ends it by a commit or an abort: look at the program that uses this transactional id.',
    leftMs > 0
      ? `If it does not, the cluster aborts it in ${durationText(leftMs)} (transaction.timeout.ms of the producer).`
      : 'Its time is over: the cluster aborts it within seconds.',
    `To abort all of it now and fence its producer, run: ${suggest('odradek txn terminate', [transactionalId])}`,
  ];
}
