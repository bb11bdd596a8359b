import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { DirectoryId } from '../directory-id.ts';
import type { MetadataRecordData } from '../records/metadata-record.ts';
import type { FeatureRange } from '../features.ts';

/** An advertised address of a node. `securityProtocol` is Kafka's code (0 is PLAINTEXT). */
export interface Endpoint {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly securityProtocol: number;
}

export interface BrokerRegistration {
  readonly id: number;
  /** The broker epoch: the offset of the registration record. It tells this registration from earlier ones. */
  readonly epoch: BrokerEpoch;
  /** Chosen anew by each process. */
  readonly incarnationId: Uuid;
  /** By listener name. */
  readonly listeners: ReadonlyMap<string, Endpoint>;
  readonly supportedFeatures: ReadonlyMap<string, FeatureRange>;
  readonly rack: string | null;
  /** A fenced broker leads nothing, and clients are not sent to it. */
  readonly fenced: boolean;
  readonly inControlledShutdown: boolean;
  readonly isMigratingZkBroker: boolean;
  /**
   * The ids of the online log directories, sorted. Empty (unknown) if the broker last registered at a
   * `metadata.version` without directories.
   */
  readonly directories: readonly Uuid[];
  /** Directories that get no new replicas; null if the broker has not reported any. */
  readonly cordonedDirectories: readonly Uuid[] | null;
}

/**
 * Whether a log directory of the broker is online, as far as the metadata says. A replica that was not assigned to a
 * directory yet counts as online, and so does every directory of a broker whose directories are not known.
 */
export function isDirectoryOnline({ directories }: BrokerRegistration, directory: Uuid): boolean {
  if (directory === DirectoryId.MIGRATING || directory === DirectoryId.UNASSIGNED) return true;
  if (directory === DirectoryId.LOST) return false;
  return directories.length === 0 || directories.includes(directory);
}

export interface ControllerRegistration {
  readonly id: number;
  readonly incarnationId: Uuid;
  readonly zkMigrationReady: boolean;
  readonly listeners: ReadonlyMap<string, Endpoint>;
  readonly supportedFeatures: ReadonlyMap<string, FeatureRange>;
}

export function brokerRegistrationFrom(
  record: MetadataRecordData<'RegisterBrokerRecord'>,
): BrokerRegistration {
  return {
    id: record.brokerId,
    epoch: record.brokerEpoch,
    incarnationId: record.incarnationId,
    listeners: new Map(record.endPoints.map(endpoint => [endpoint.name, endpoint])),
    supportedFeatures: rangesFrom(record.features),
    rack: record.rack,
    fenced: record.fenced,
    inControlledShutdown: record.inControlledShutdown,
    isMigratingZkBroker: record.isMigratingZkBroker,
    directories: [...record.logDirs].sort(),
    cordonedDirectories: record.cordonedLogDirs === null ? null : [...record.cordonedLogDirs].sort(),
  };
}

export function brokerRegistrationRecord(
  broker: BrokerRegistration,
): MetadataRecordData<'RegisterBrokerRecord'> {
  return {
    brokerId: broker.id,
    isMigratingZkBroker: broker.isMigratingZkBroker,
    incarnationId: broker.incarnationId,
    brokerEpoch: broker.epoch,
    endPoints: [...broker.listeners.values()],
    features: rangesTo(broker.supportedFeatures),
    rack: broker.rack,
    fenced: broker.fenced,
    inControlledShutdown: broker.inControlledShutdown,
    logDirs: [...broker.directories],
    cordonedLogDirs: broker.cordonedDirectories === null ? null : [...broker.cordonedDirectories],
  };
}

export function controllerRegistrationFrom(
  record: MetadataRecordData<'RegisterControllerRecord'>,
): ControllerRegistration {
  return {
    id: record.controllerId,
    incarnationId: record.incarnationId,
    zkMigrationReady: record.zkMigrationReady,
    listeners: new Map(record.endPoints.map(endpoint => [endpoint.name, endpoint])),
    supportedFeatures: rangesFrom(record.features),
  };
}

export function controllerRegistrationRecord(
  controller: ControllerRegistration,
): MetadataRecordData<'RegisterControllerRecord'> {
  return {
    controllerId: controller.id,
    incarnationId: controller.incarnationId,
    zkMigrationReady: controller.zkMigrationReady,
    endPoints: [...controller.listeners.values()],
    features: rangesTo(controller.supportedFeatures),
  };
}

interface NamedRange {
  name: string;
  minSupportedVersion: number;
  maxSupportedVersion: number;
}

function rangesFrom(features: readonly NamedRange[]): ReadonlyMap<string, FeatureRange> {
  return new Map(features.map(f => [f.name, { min: f.minSupportedVersion, max: f.maxSupportedVersion }]));
}

function rangesTo(features: ReadonlyMap<string, FeatureRange>): NamedRange[] {
  return [...features].map(([name, range]) => ({
    name,
    minSupportedVersion: range.min,
    maxSupportedVersion: range.max,
  }));
}
