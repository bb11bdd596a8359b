import { add64, type BrokerEpoch, INT64_MAX, type ProducerId } from '../../../common/base/int64.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { metadataRecord } from '../../metadata/records/metadata-record.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { checkBrokerEpoch } from '../broker-checks.ts';
import { atomicResult, type ControllerResult } from '../controller-result.ts';

/** How many ids a broker gets at once. */
const PRODUCER_IDS_PER_BLOCK = 1000;

/** A block of producer ids for one broker. No other broker ever gets the same ids (T10). */
export interface ProducerIdsBlock {
  readonly firstProducerId: ProducerId;
  readonly size: number;
}

export class ProducerIdControlManager {
  /** STALE_BROKER_EPOCH; UNKNOWN_SERVER_ERROR when all 2^63 ids are used. */
  generateNextBlock(
    image: MetadataImage,
    brokerId: number,
    brokerEpoch: BrokerEpoch,
  ): ControllerResult<ProducerIdsBlock> {
    checkBrokerEpoch(image, brokerId, brokerEpoch);
    const { nextProducerId } = image.producerIds;
    const firstProducerId = nextProducerId < 0 ? 0 : nextProducerId;
    if (BigInt(firstProducerId) > INT64_MAX - BigInt(PRODUCER_IDS_PER_BLOCK)) {
      throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'all producer ids have been given away');
    }
    const record = metadataRecord('ProducerIdsRecord', {
      brokerId,
      brokerEpoch,
      nextProducerId: add64(firstProducerId, PRODUCER_IDS_PER_BLOCK),
    });
    return atomicResult([record], { firstProducerId, size: PRODUCER_IDS_PER_BLOCK });
  }
}
