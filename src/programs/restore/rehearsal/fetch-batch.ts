import type { Offset } from '../../../common/base/int64.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { fetchFrom } from '../../../common/client/cluster/fetch.ts';
import type { TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';

/** Fetches the batch that has `offset`. Returns the error of the partition, or `undefined` if no batch has come. */
export async function fetchBatch(
  client: ClusterClient,
  leader: HostAndPort,
  { topic, partition }: TopicPartition,
  offset: Offset,
  onlyCommitted = false,
): Promise<RecordBatch | KafkaError | undefined> {
  const query = { positions: [{ topic, partition, offset }], maxBytes: 1, ignoresDelay: true, onlyCommitted };
  const [answer] = await fetchFrom(client, 'read records', leader, query);
  if (answer === undefined) return undefined;
  if (answer.errorCode !== Errors.NONE) return new KafkaError(answer.errorCode);
  const [batch] = storedBatchesOf(answer.bytes);
  return batch;
}
