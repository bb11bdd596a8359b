import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  RESTORE_PARTITION,
  type RestorePartitionRequest,
} from '../../../common/protocol/messages/30003-restore-partition.ts';
import { requireRestoreMark } from '../../coordinator/group/common/restore-fence.ts';
import type { ShareStatePersister } from '../../coordinator/share-state/share-state-persister.ts';
import { isRestoring } from '../../replication/partition/restoring-log.ts';
import { installBatches, openTransactionsOf } from '../../replication/append/install-batches.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import { succeeded } from '../../share-delivery/share-state-loader.ts';
import { awaitCurrentMetadata } from './55-describe-quorum.ts';
import { defineHandler } from './handler.ts';

/** RestorePartition, 1: installs batches, the log start and the state of a share group in an incomplete topic. */
export const restorePartition = defineHandler({
  ...RESTORE_PARTITION,
  authorize: ['Alter Cluster', 'Write Topic', 'Read Group'],
  async handle(context, request, broker, rights) {
    const { runtime, replicaManager, quotas, shareStatePersister } = broker;
    const { topic, mark, groupId, fromOffset, logStartOffset } = request;
    rights.require('Alter Cluster');
    rights.require('Write Topic', topic);
    if (groupId !== null) rights.require('Read Group', groupId);
    const partition = replicaManager.partitionOrThrow(request);
    const hasMark = (log = partition.log) =>
      log !== undefined && isRestoring(log) && log.config.restoreMark === mark;
    const restoringLog = () => {
      const log = partition.leaderLog();
      if (hasMark(log)) return log;
      throw new KafkaError(
        Errors.INVALID_TOPIC_EXCEPTION,
        `${topic} is complete, or another command has created it`,
      );
    };
    const records = Buffer.from(request.records);
    const before = restoringLog();
    const openTransactions = records.length === 0 ? openTransactionsOf(before) : [];
    const endOffset = await installBatches(runtime.timers, partition, {
      fromOffset,
      logStartOffset,
      records,
    });
    const log = restoringLog();
    if (groupId !== null) {
      // Once the topic is open, the group may be reset. A late write would then make it skip records.
      const persister = shareStatePersister.asLongAs(hasMark);
      const confirm = () =>
        awaitCurrentMetadata(context, broker).then(() => requireRestoreMark(broker.metadata(), topic, mark));
      await writeShareState(persister, partition, groupId, request, confirm).finally(restoringLog);
    } else if (records.length === 0 && endOffset > 0 && endOffset === fromOffset) {
      await log.flush();
      await log.start.persistLogStartOffset();
    } else if (log.start.savedStartOffset < log.logStartOffset) await log.start.persistLogStartOffset();
    const { produce } = quotas;
    const throttleTimeMs = produce.isEnabled ? produce.recordAndGetThrottleMs(context, records.length) : 0;
    if (throttleTimeMs > 0) context.throttle(throttleTimeMs);
    return { throttleTimeMs, endOffset, lowWatermark: partition.lowWatermark, openTransactions };
  },
});

/** The group may have members: no leader loads the state before the topic is complete. */
async function writeShareState(
  persister: Pick<ShareStatePersister, 'read' | 'write'>,
  { topicId, leaderEpoch }: Partition,
  groupId: string,
  { partition, startOffset, deliveryCompleteCount, stateBatches }: RestorePartitionRequest,
  confirmMark: () => Promise<void>,
): Promise<void> {
  const requestWith = <Fields>(fields: Fields) => ({
    groupId,
    topics: [{ topicId, partitions: [{ partition, leaderEpoch, ...fields }] }],
  });
  const { stateEpoch } = succeeded((await persister.read(requestWith({}))).results[0]?.partitions[0]);
  // The coordinator refuses the write if the group is reset after the read.
  await confirmMark();
  const state = { stateEpoch, startOffset, deliveryCompleteCount, stateBatches };
  succeeded((await persister.write(requestWith(state))).results[0]?.partitions[0]);
}
