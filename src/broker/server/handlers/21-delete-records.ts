import type { Offset } from '../../../common/base/int64.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import {
  DELETE_RECORDS,
  type DeleteRecordsRequest,
} from '../../../common/protocol/messages/21-delete-records.ts';
import { defineHandler } from './handler.ts';
import { ownSyncs } from './own-syncs.ts';

const FORBIDDEN = { lowWatermark: -1, errorCode: Errors.TOPIC_AUTHORIZATION_FAILED };

/** DeleteRecords, v0 to v2 (KIP-107). v1 is as v0; v2 is flexible. */
export const deleteRecords = defineHandler({
  ...DELETE_RECORDS,
  authorize: ['Delete Topic'],
  async handle(_context, { topics, timeoutMs }, broker, rights) {
    const offsets = offsetsOf(topics);
    const mayDelete = rights.filter('Delete Topic');
    const allowed = Array.from(offsets).filter(([topic]) => mayDelete?.(topic) !== false);
    const entries = allowed.flatMap(([topic, partitions]) =>
      Array.from(partitions, ([partition, offset]) => ({ topicPartition: { topic, partition }, offset })),
    );
    const syncs = ownSyncs(broker, topics);
    if (syncs !== undefined) await syncs;
    return new Promise(resolve => {
      broker.replicaManager.deleteRecords(entries, timeoutMs, results => {
        let next = 0;
        resolve(answerOf(offsets, topic => (mayDelete?.(topic) === false ? FORBIDDEN : results[next++]!)));
      });
    });
  },
  failure: ({ topics }, errorCode) => answerOf(offsetsOf(topics), () => ({ lowWatermark: -1, errorCode })),
});

/** Calls `resultOf` for each partition, in their order. */
function answerOf<Result>(offsets: ReturnType<typeof offsetsOf>, resultOf: (topic: string) => Result) {
  return {
    topics: Array.from(offsets, ([name, partitions]) => ({
      name,
      partitions: Array.from(partitions.keys(), partitionIndex => ({ partitionIndex, ...resultOf(name) })),
    })),
  };
}

/** Offsets by topic and partition. If a partition is named twice, the last entry counts. */
function offsetsOf(topics: DeleteRecordsRequest['topics']): Map<string, Map<number, Offset>> {
  const offsets = new Map<string, Map<number, Offset>>();
  for (const { name, partitions } of topics) {
    const ofTopic = offsets.get(name) ?? new Map<number, Offset>();
    offsets.set(name, ofTopic);
    for (const { partitionIndex, offset } of partitions) ofTopic.set(partitionIndex, offset);
  }
  return offsets;
}
