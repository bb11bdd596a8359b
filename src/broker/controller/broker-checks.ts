import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { BrokerRegistration } from '../metadata/image/broker-registration.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { metadataVersionSupports } from '../metadata/metadata-version.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';

/** Returns the broker's registration. Throws STALE_BROKER_EPOCH if the epoch differs or the broker is unknown. */
export function checkBrokerEpoch(
  image: MetadataImage,
  brokerId: number,
  epoch: BrokerEpoch,
): BrokerRegistration {
  const broker = image.cluster.broker(brokerId);
  if (broker === undefined) {
    throw new KafkaError(Errors.STALE_BROKER_EPOCH, `broker ${brokerId} is not registered`);
  }
  if (broker.epoch !== epoch) {
    const text = `broker ${brokerId} has epoch ${broker.epoch}, the request says ${epoch}`;
    throw new KafkaError(Errors.STALE_BROKER_EPOCH, text);
  }
  return broker;
}

/** UNSUPPORTED_VERSION while metadata.version is below the level that has directories. */
export function checkDirectoryAssignment(metadataVersion: number): void {
  if (metadataVersionSupports.directoryAssignment(metadataVersion)) return;
  const text = `replicas cannot be assigned to directories at metadata.version ${metadataVersion}: raise it first`;
  throw new KafkaError(Errors.UNSUPPORTED_VERSION, text);
}
