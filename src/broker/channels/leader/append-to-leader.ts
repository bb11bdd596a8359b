import type { Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { PRODUCE } from '../../../common/protocol/messages/00-produce.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { IfLate, LeaderChannel } from './leader-channel.ts';

const ALL_REPLICAS = -1;

interface Append {
  readonly leader: number;
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly batch: Buffer;
  readonly ifLate: IfLate;
}

type Result = { errorCode: number; errorMessage: string | null; baseOffset: Offset } | undefined;

/** Appends a batch with `acks=all`, and returns its base offset. Rejects with `KafkaError`. */
export async function appendToLeader(
  channel: LeaderChannel,
  replicaManager: ReplicaManager,
  { leader, topic, topicId, partition, batch, ifLate }: Append,
): Promise<Offset> {
  const { timeoutMs } = channel;
  const topicPartition = { topic, partition };
  const topicData = [{ name: topic, topicId, partitionData: [{ index: partition, records: [batch] }] }];
  const result = await channel.send(leader, {
    partitions: [topicPartition],
    api: PRODUCE,
    body: { acks: ALL_REPLICAS, timeoutMs, topicData },
    ifLate,
    read: ({ responses }): Result => responses[0]?.partitionResponses[0],
    here: () =>
      new Promise<Result>(resolve => {
        // The log changes and keeps the bytes, and the caller may send the batch again.
        const entries = [{ topicPartition, records: Buffer.from(batch) }];
        replicaManager.appendRecords(entries, ALL_REPLICAS, timeoutMs, { origin: 'client' }, ([first]) =>
          resolve(first),
        );
      }),
  });
  if (result?.errorCode === Errors.NONE) return result.baseOffset;
  throw new KafkaError(result?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR, result?.errorMessage ?? undefined);
}
