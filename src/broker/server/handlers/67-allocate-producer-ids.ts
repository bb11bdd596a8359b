import { ALLOCATE_PRODUCER_IDS } from '../../../common/protocol/messages/67-allocate-producer-ids.ts';
import { defineControllerHandler } from './handler.ts';

/** AllocateProducerIds, 0: allocates a block of producer ids to one broker. */
export const allocateProducerIds = defineControllerHandler({
  ...ALLOCATE_PRODUCER_IDS,
  authorize: ['ClusterAction Cluster'],
  async handle(_context, { brokerId, brokerEpoch }, { controller }) {
    const { firstProducerId, size } = await controller.allocateProducerIds(brokerId, brokerEpoch);
    return { producerIdStart: firstProducerId, producerIdLen: size };
  },
});
