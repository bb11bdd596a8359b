import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { LoaderManifest, MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import type { LeaderAndEpoch } from '../raft/raft-client.ts';

/**
 * Passes metadata to the parts of a broker that take roles from it, as long as it has this process's registration (R10).
 * Metadata names leaders and replicas by their broker id alone. Under another registration, that id means another
 * process with other logs. One update can contain both the new registration and its leaderships.
 */
export class RegistrationGate implements MetadataPublisher {
  readonly name = 'registration-gate';
  private readonly brokerId: number;
  private readonly epoch: BrokerEpoch;
  private readonly publishers: readonly MetadataPublisher[];
  private readonly onLost: () => void;
  private isLost = false;

  /** `onLost` is called once, in place of the first update without the registration. It must end all roles at once. */
  constructor(
    brokerId: number,
    epoch: BrokerEpoch,
    publishers: readonly MetadataPublisher[],
    onLost: () => void,
  ) {
    this.brokerId = brokerId;
    this.epoch = epoch;
    this.publishers = publishers;
    this.onLost = onLost;
  }

  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage, manifest: LoaderManifest): void {
    if (this.isLost) return;
    this.isLost = image.cluster.broker(this.brokerId)?.epoch !== this.epoch;
    if (this.isLost) this.onLost();
    else for (const publisher of this.publishers) publisher.onMetadataUpdate(delta, image, manifest);
  }

  onControllerChange(leaderAndEpoch: LeaderAndEpoch): void {
    if (this.isLost) return;
    for (const publisher of this.publishers) publisher.onControllerChange?.(leaderAndEpoch);
  }

  close(): void {
    for (const publisher of this.publishers) publisher.close?.();
  }
}
