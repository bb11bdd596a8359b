import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { BrokerEpoch } from '../../../common/base/int64.ts';
import {
  type BrokerRegistration,
  brokerRegistrationFrom,
  type ControllerRegistration,
  controllerRegistrationFrom,
} from './broker-registration.ts';
import { ClusterImage } from './cluster-image.ts';
import type { MetadataRecordData } from '../records/metadata-record.ts';
import { TableDelta } from './table-delta.ts';

/** Changes of the registered nodes on top of an image. */
export class ClusterDelta {
  private readonly brokers: TableDelta<number, BrokerRegistration>;
  private readonly controllers: TableDelta<number, ControllerRegistration>;

  constructor(image: ClusterImage) {
    this.brokers = new TableDelta(image.brokers);
    this.controllers = new TableDelta(image.controllers);
  }

  replayRegisterBroker(record: MetadataRecordData<'RegisterBrokerRecord'>): void {
    this.brokers.set(record.brokerId, brokerRegistrationFrom(record));
  }

  replayUnregisterBroker(record: MetadataRecordData<'UnregisterBrokerRecord'>): void {
    this.existing(record.brokerId, record.brokerEpoch);
    this.brokers.delete(record.brokerId);
  }

  replayFence(brokerId: number, epoch: BrokerEpoch, fenced: boolean): void {
    this.brokers.set(brokerId, { ...this.existing(brokerId, epoch), fenced });
  }

  replayRegistrationChange(record: MetadataRecordData<'BrokerRegistrationChangeRecord'>): void {
    const old = this.existing(record.brokerId, record.brokerEpoch);
    const fenced = change(record.fenced, 'fenced');
    const inControlledShutdown = change(record.inControlledShutdown, 'inControlledShutdown');
    this.brokers.set(record.brokerId, {
      ...old,
      fenced: fenced ?? old.fenced,
      inControlledShutdown: inControlledShutdown ?? old.inControlledShutdown,
      directories: record.logDirs.length === 0 ? old.directories : [...record.logDirs].sort(),
      cordonedDirectories:
        record.cordonedLogDirs === null ? old.cordonedDirectories : [...record.cordonedLogDirs].sort(),
    });
  }

  replayRegisterController(record: MetadataRecordData<'RegisterControllerRecord'>): void {
    this.controllers.set(record.controllerId, controllerRegistrationFrom(record));
  }

  replayUnregisterController(record: MetadataRecordData<'UnregisterControllerRecord'>): void {
    this.controllers.delete(record.controllerId);
  }

  /** Call after replaying a snapshot: removes the nodes that it did not contain. */
  finishSnapshot(): void {
    this.brokers.finishSnapshot();
    this.controllers.finishSnapshot();
  }

  apply(): ClusterImage {
    return new ClusterImage(this.brokers.apply(), this.controllers.apply());
  }

  private existing(brokerId: number, epoch: BrokerEpoch): BrokerRegistration {
    const broker = this.brokers.get(brokerId);
    if (broker === undefined) throw new MalformedError(`broker ${brokerId} changes, but is not registered`);
    if (broker.epoch !== epoch) {
      throw new MalformedError(`broker ${brokerId} of epoch ${epoch} changes, but has epoch ${broker.epoch}`);
    }
    return broker;
  }
}

/** The three-valued fields of a BrokerRegistrationChangeRecord: -1 clears, 0 leaves, 1 sets. */
function change(value: number, field: string): boolean | undefined {
  if (value === 0) return undefined;
  if (value !== 1 && value !== -1)
    throw new MalformedError(`a broker registration change has ${field} ${value}`);
  return value === 1;
}
