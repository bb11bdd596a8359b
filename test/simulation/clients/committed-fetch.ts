import { add64, type Offset } from '../../../src/common/base/int64.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { committedFilter, type FetchedPartition } from '../../support/records/committed-filter.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { textOf } from './padded-value.ts';

/** The last one that does not compare the end of the log with the client's. */
const FETCH_VERSION = 11;
const READ_COMMITTED = 1;
const FETCH_WAIT_MS = 20;
const FETCH_BYTES = 20_000;

/** One Fetch with read_committed; `undefined` if it has to be tried again. Rejects with `Unanswered`. */
export async function fetchCommitted(
  cluster: ClusterClient,
  partition: KnownPartition,
  fetchOffset: Offset,
  { meetsCorruption }: { readonly meetsCorruption: boolean },
): Promise<FetchedPartition | undefined> {
  const { topic, index, key, leader, leaderEpoch } = partition;
  if (leader < 0) {
    cluster.forgetMetadata();
    return undefined;
  }
  const answer = await cluster.ask(
    leader,
    FETCH,
    () => ({
      maxWaitMs: FETCH_WAIT_MS,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      isolationLevel: READ_COMMITTED,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [
        {
          topic,
          partitions: [
            {
              partition: index,
              currentLeaderEpoch: leaderEpoch,
              fetchOffset,
              partitionMaxBytes: FETCH_BYTES,
            },
          ],
        },
      ],
      forgottenTopicsData: [],
      rackId: '',
    }),
    { maxVersion: FETCH_VERSION },
  );
  const fetched = answer.responses[0]?.partitions[0];
  if (fetched?.errorCode !== Errors.NONE) {
    cluster.forgetMetadata();
    return undefined;
  }
  const corrupt = [...batchesOf(fetched.records ?? Buffer.alloc(0))].find(batch => !batch.isValid());
  if (corrupt === undefined) return fetched;
  if (!meetsCorruption) {
    const text = `broker ${leader} served a batch of ${key} at ${corrupt.baseOffset} with a wrong CRC`;
    cluster.options.onProtocolError(text);
  }
  return undefined;
}

/** The records of an answer without those of transactions that were aborted, as Kafka's consumer finds them. */
export function committedRecords(
  { records: bytes, abortedTransactions }: Pick<FetchedPartition, 'records' | 'abortedTransactions'>,
  from: Offset,
): { records: { offset: Offset; value: string }[]; position: Offset } {
  const isVisible = committedFilter(abortedTransactions);
  const records: { offset: Offset; value: string }[] = [];
  let position = from;
  for (const batch of bytes === null ? [] : batchesOf(bytes)) {
    position = add64(batch.lastOffset, 1);
    for (const { offset, value } of isVisible(batch) ? batch.records() : [])
      if (offset >= from) records.push({ offset, value: textOf(value) });
  }
  return { records, position };
}
