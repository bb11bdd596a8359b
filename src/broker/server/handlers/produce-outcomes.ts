import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { ProduceRequest } from '../../../common/protocol/messages/00-produce.ts';
import { failedAppend, type PartitionAppendResult } from '../../replication/append/delayed-produce.ts';
import type { AppendEntry } from '../../replication/replica-manager.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { BrokerServices } from '../services/broker-services.ts';

/** Counts the accepted records of a Produce request for their topics, and logs the refused ones. */
export function noteResults(
  context: RequestContext,
  entries: readonly AppendEntry[],
  results: readonly PartitionAppendResult[],
  broker: BrokerServices,
): void {
  for (let index = 0; index < entries.length; index++) {
    const entry = entries[index]!;
    const result = results[index]!;
    if (result.errorCode !== Errors.NONE) noteRefusal(context, entry, result, broker);
    else broker.traffic.countTopic(entry.topicPartition.topic, entry.records!.length, 0);
  }
}

/** Logs a Produce request that was refused as a whole, under its first partition. */
export function noteRefusedRequest(
  context: RequestContext,
  { topicData: [first] }: ProduceRequest,
  error: unknown,
  broker: BrokerServices,
): void {
  if (first === undefined) return;
  const topic = first.name || (broker.metadata().topics.topicById(first.topicId)?.name ?? '');
  const topicPartition = { topic, partition: first.partitionData[0]?.index ?? -1 };
  noteRefusal(context, { topicPartition, records: null }, failedAppend(error), broker);
}

function noteRefusal(
  context: RequestContext,
  entry: AppendEntry,
  result: PartitionAppendResult,
  { replicaManager, refusedWrites }: BrokerServices,
): void {
  const { topic, partition } = entry.topicPartition;
  const { errorCode } = result;
  const isUnderMinIsr =
    errorCode === Errors.NOT_ENOUGH_REPLICAS &&
    replicaManager.partition(topic, partition)?.isUnderMinIsr === true;
  refusedWrites.report(context, {
    topic,
    partition,
    errorCode,
    reason: reasonOf(entry, result),
    isUnderMinIsr,
  });
}

function reasonOf({ admit }: AppendEntry, result: PartitionAppendResult): string {
  const { errorCode, errorMessage, recordErrors } = result;
  // The message of the check against schemas quotes values, and no log may have a record's contents.
  if (admit !== undefined && errorCode === Errors.INVALID_RECORD)
    return "a record is invalid, or does not fit the topic's schemas: see odradek why topic";
  return recordErrors[0]?.batchIndexErrorMessage ?? errorMessage ?? errorName(errorCode);
}
