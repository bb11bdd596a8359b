import { add64, type Offset } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { listGroups } from '../../../common/client/admin/groups.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, listOffsets } from '../../../common/client/cluster/list-offsets.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { fetchBatch } from './fetch-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { Restored } from '../restore-cluster.ts';

const FETCHES_AT_ONCE = 8;
/** The reads are given up when no partition has given a batch for this long. */
const PATIENCE_MS = 60_000;
const RETRY_MS = 100;

export interface TrialReads {
  /** The partitions with records whose first and last batch were read. */
  readonly readPartitions: number;
  /** The groups that the coordinators have loaded. */
  readonly groups: number;
  /** A sentence for each partition that is not as it was restored, or for a start that has failed. */
  readonly problems: readonly string[];
}

/**
 * Reads both ends of each partition from the one node that has all of them, as a consumer of committed records. Only
 * the copies of mirrors may have open transactions.
 */
export async function readRestoredNode(
  client: ClusterClient,
  { plans, samples }: Restored,
): Promise<TrialReads> {
  const { clock } = client.runtime;
  const [node] = (await describeCluster(client)).brokers;
  const restored = plans.filter(({ partition }) => partition.topic !== InternalTopic.TRANSACTION_STATE);
  const offsetsOf = (isCopy: boolean, timestamp: number) =>
    listOffsets(
      client,
      restored.filter(plan => plan.isCopy === isCopy).map(({ partition }) => ({ ...partition, timestamp })),
      { onlyCommitted: !isCopy, ignoresDelay: true },
    );
  const offsetsAt = async (timestamp: number) =>
    new Map([...(await offsetsOf(false, timestamp)), ...(await offsetsOf(true, timestamp))]);
  const [starts, ends] = [await offsetsAt(EARLIEST), await offsetsAt(LATEST)];

  let lastBatchMs = clock.monotonicMs();
  const read = async (
    { partition, isCopy }: PartitionPlan,
    offset: Offset,
  ): Promise<RecordBatch | string> => {
    for (;;) {
      const answer = await fetchBatch(client, node!, partition, offset, !isCopy);
      if (answer !== undefined && !(answer instanceof KafkaError)) {
        lastBatchMs = clock.monotonicMs();
        return answer.isValid() ? answer : `has a corrupt batch at offset ${offset}`;
      }
      const isFinal =
        answer !== undefined && (answer.code === Errors.KAFKA_STORAGE_ERROR || !isRetriable(answer.code));
      if (isFinal || clock.monotonicMs() - lastBatchMs > PATIENCE_MS)
        return `cannot be read at offset ${offset}: ${answer?.message ?? 'no records have come'}`;
      await client.pause(RETRY_MS);
    }
  };
  let readPartitions = 0;
  const problemOf = async (plan: PartitionPlan): Promise<string | undefined> => {
    const { name, logStartOffset, endOffset } = plan;
    const [start, end] = [starts.get(name)!, ends.get(name)!];
    if (start instanceof KafkaError) return `is not served: ${start.message}`;
    if (end instanceof KafkaError) return `is not served: ${end.message}`;
    if (start.offset !== logStartOffset || end.offset < endOffset)
      return `is served from ${start.offset} up to ${end.offset}, and was restored from ${logStartOffset} up to ${endOffset}`;
    if (logStartOffset >= endOffset) return undefined;
    const first = await read(plan, logStartOffset);
    if (typeof first === 'string') return first;
    const sample = samples.get(name);
    const isServed = sample !== undefined && sample.offset >= logStartOffset;
    const last = await read(plan, isServed ? sample.offset : add64(endOffset, -1));
    if (typeof last === 'string') return last;
    if (isServed && last.crc !== sample.crc)
      return `has other records at offset ${sample.offset} than the backup`;
    readPartitions++;
    return undefined;
  };
  const problems = await mapLimited(restored, FETCHES_AT_ONCE, async plan => {
    const problem = await problemOf(plan);
    return problem === undefined ? [] : [`${plan.name} ${problem}`];
  });
  return { readPartitions, groups: (await listGroups(client)).length, problems: problems.flat() };
}
