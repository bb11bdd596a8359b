import { ALTER_PARTITION, NO_PARTITION_EPOCH } from '../../../common/protocol/messages/56-alter-partition.ts';
import { notController } from '../../controller/writer/controller-log-writer.ts';
import { isUnchallenged } from '../../raft/core/quorum-status.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * AlterPartition, 0 to 3: a leader asks for another ISR. v1 the state of recovery after an unclean election; v2 topics
 * by id, and INELIGIBLE_REPLICA, NEW_LEADER_ELECTED and UNKNOWN_TOPIC_ID; v3 the epoch of each broker in the ISR.
 */
export const alterPartition = defineControllerHandler({
  ...ALTER_PARTITION,
  authorize: ['ClusterAction Cluster'],
  handle({ apiVersion }, request, { controller, quorum, config }) {
    // A leader asks whether it still leads. No commit follows that would show whether this controller was replaced.
    const isQuestion = request.topics[0]?.partitions[0]?.partitionEpoch === NO_PARTITION_EPOCH;
    if (isQuestion && !isUnchallenged(quorum.status(), config.int('controller.quorum.fetch.timeout.ms')))
      throw notController();
    return controller.alterPartition(request, apiVersion);
  },
});
