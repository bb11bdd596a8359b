import { sub64 } from '../../base/int64.ts';
import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../admin/cluster-client.ts';
import { LATEST, listOffsets } from '../records/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../records/topic-leaders.ts';
import { durationText, timeText } from '../time.ts';
import type { Explanation } from './explanation.ts';
import { type OpenTransaction, openTransactions } from './open-transactions.ts';

/** Why consumers with `isolation.level=read_committed` do not get the newest records of a partition. */
export async function whyLso(client: ClusterClient, place: TopicPartition): Promise<Explanation> {
  const name = partitionKey(place.topic, place.partition);
  const queries = [{ ...place, timestamp: LATEST }];
  const [committed, all] = await Promise.all(
    [true, false].map(async onlyCommitted => {
      const found = (await listOffsets(client, queries, { onlyCommitted })).get(name);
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
    `It is that of ${describe(first)}, whose first record there has the offset ${first.startOffset}.`,
  ];
  if (others.length > 0) answers.push(`Behind it, others are open: ${others.map(describe).join('; ')}.`);
  return { answers, advice: adviceFor(client, place, first) };
}

function describe({ producerId, known }: OpenTransaction): string {
  if (known === undefined) return `producer ${producerId}, which no coordinator knows`;
  const since = known.startedAt < 0 ? '' : `, open since ${timeText(known.startedAt)}`;
  return `the transactional id ${known.transactionalId} (producer ${producerId}, state ${known.state}${since})`;
}

function adviceFor(
  client: ClusterClient,
  { topic, partition }: TopicPartition,
  { known, startOffset }: OpenTransaction,
): string[] {
  const command = `kafka-transactions.sh abort --topic ${topic} --partition ${partition} --start-offset ${startOffset}`;
  if (known === undefined || known.startedAt < 0) {
    return [`It will not end by itself. End it with: ${command}`];
  }
  const leftMs = known.startedAt + known.timeoutMs - client.runtime.clock.wallMs();
  return [
    'Its producer ends it by a commit or an abort: look at the program that uses this transactional id.',
    leftMs > 0
      ? `If it does not, the cluster aborts it in ${durationText(leftMs)} (transaction.timeout.ms of the producer).`
      : 'Its time is over: the cluster aborts it within seconds.',
    `To end it now: ${command}`,
  ];
}
