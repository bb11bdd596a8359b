import { HeartbeatWithAdvice, HeartbeatWithReport } from '../../../common/protocol/broker-health.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * BrokerHeartbeat, 0 to 2. v1 directories that went offline; v2 directories that get no new replicas. All versions
 * carry the broker's health, the controller's advice and the ends of logs in tagged fields that Apache Kafka does not
 * have.
 */
export const brokerHeartbeat = defineControllerHandler({
  request: HeartbeatWithReport,
  response: HeartbeatWithAdvice,
  authorize: ['ClusterAction Cluster'],
  async handle(_context, request, { controller }) {
    // The report comes first, so that the elections of this heartbeat know it.
    const advice = controller.healer.takeHealthReport(request.brokerId, request.brokerEpoch, request.health);
    controller.healer.takeFreeSpace(request.brokerId, request.brokerEpoch, request.freePercent);
    controller.room.takeLimit(controller.image(), request.brokerId, Number(request.metadataLimitBytes));
    const { isCaughtUp, isFenced, shouldShutDown } = await controller.processBrokerHeartbeat(request);
    return {
      isCaughtUp,
      isFenced,
      shouldShutDown,
      advice,
      wantedLogs: controller.wantedLogsOf(request.brokerId),
    };
  },
});
