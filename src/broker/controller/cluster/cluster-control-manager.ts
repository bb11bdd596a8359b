import type { BrokerEpoch, Int64, Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { BrokerRegistration } from '../../metadata/image/broker-registration.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  type MetadataRecordData,
  metadataRecord,
} from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { checkRecordLevel, recordVersionAt } from '../../metadata/records/record-levels.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BrokerRegistrationRequest } from '../../../common/protocol/messages/62-broker-registration.ts';
import type { ControllerRegistrationRequest } from '../../../common/protocol/messages/70-controller-registration.ts';
import { isAmong, type RegistrationWithLogs } from '../../../common/protocol/moved-replicas.ts';
import type { BrokerHeartbeatManager } from './broker-heartbeat-manager.ts';
import {
  atomicResult,
  type ControllerDecision,
  type ControllerResult,
  splittableResult,
} from '../controller-result.ts';
import { checkFeatures } from './feature-check.ts';
import type { ChangeProgress, ReplicationControlManager } from '../partitions/replication-control-manager.ts';
import { undrainRecords } from '../../metadata/drain-marks.ts';

export interface ClusterControlOptions {
  /** The incarnation id of this process, which its broker shares. */
  readonly incarnationId: Uuid;
  readonly clusterId: string;
}

/**
 * Registers brokers and controllers, and unregisters them. A new broker is fenced; {@link BrokerStateControlManager}
 * decides what follows.
 */
export class ClusterControlManager {
  private readonly options: ClusterControlOptions;
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly replication: ReplicationControlManager;

  constructor(
    options: ClusterControlOptions,
    heartbeats: BrokerHeartbeatManager,
    replication: ReplicationControlManager,
  ) {
    this.options = options;
    this.heartbeats = heartbeats;
    this.replication = replication;
  }

  /**
   * Registers a broker process. `offset` is the offset of the next metadata record: it becomes the broker epoch.
   * Errors: INCONSISTENT_CLUSTER_ID; DUPLICATE_BROKER_REGISTRATION while another process with the same id has a
   * session; UNSUPPORTED_VERSION if the broker does not support a finalized feature level; INVALID_REGISTRATION for its
   * log directories.
   */
  registerBroker(
    image: MetadataImage,
    request: RegistrationWithLogs,
    offset: Offset,
    nowMs: number,
    progress: ChangeProgress = new Map(),
  ): ControllerDecision<BrokerEpoch> {
    const { brokerId, incarnationId } = request;
    if (request.clusterId !== this.options.clusterId) {
      const text = `expected cluster id ${this.options.clusterId}, but broker ${brokerId} has ${request.clusterId}`;
      throw new KafkaError(Errors.INCONSISTENT_CLUSTER_ID, text);
    }
    const existing = image.cluster.broker(brokerId);
    this.checkDuplicate(existing, incarnationId, nowMs);
    if (request.isMigratingZkBroker) {
      throw new KafkaError(Errors.INVALID_REGISTRATION, 'brokers of a ZooKeeper cluster cannot be taken in');
    }
    checkFeatures(image, request.features, `broker ${brokerId}`);
    this.checkDirectories(image, request);

    const sameLife = existing !== undefined && existing.incarnationId === incarnationId;
    const epoch: BrokerEpoch = sameLife ? existing.epoch : (offset as Int64);
    const records: MetadataRecord[] = [];
    if (existing !== undefined && !sameLife) {
      // After an unclean shutdown, records that had not been flushed may be missing from the broker's disks.
      const isClean = request.previousBrokerEpoch === existing.epoch;
      const { intactLogs } = request;
      const isIntact = isAmong(intactLogs?.brokerEpoch === existing.epoch ? intactLogs.topics : []);
      const change = isClean ? { brokerToRemove: brokerId } : { uncleanShutdown: brokerId, isIntact };
      const step = this.replication.nextLeaderAndIsrUpdates(image, change, progress);
      records.push(...step.records);
      if (!step.isLast) {
        return {
          records,
          rest: (next, nextOffset) => this.registerBroker(next, request, nextOffset, nowMs, progress),
        };
      }
    }
    const { metadataVersion } = image.features;
    const version = recordVersionAt('RegisterBrokerRecord', metadataVersion);
    const data: MetadataRecordData<'RegisterBrokerRecord'> = {
      brokerId,
      isMigratingZkBroker: false,
      incarnationId,
      brokerEpoch: epoch,
      endPoints: request.listeners.map(listener => ({ ...listener })),
      features: request.features.map(feature => ({ ...feature })),
      rack: request.rack,
      fenced: sameLife ? existing.fenced : true,
      inControlledShutdown: sameLife ? existing.inControlledShutdown : false,
      logDirs: metadataVersionSupports.directoryAssignment(metadataVersion) ? [...request.logDirs] : [],
      cordonedLogDirs: null,
    };
    records.push(metadataRecord('RegisterBrokerRecord', data, version));
    this.heartbeats.touch(brokerId, epoch, nowMs);
    // If only the first batches of records get written, the broker is not registered yet and tries again.
    return splittableResult(records, epoch);
  }

  /**
   * Removes a broker from the cluster in any state. Its replicas stay assigned, but none of them counts as complete any
   * more: a broker that registers with the same id later may have other disks. BROKER_ID_NOT_REGISTERED.
   */
  unregisterBroker(
    image: MetadataImage,
    brokerId: number,
    progress: ChangeProgress = new Map(),
  ): ControllerDecision<void> {
    const broker = image.cluster.broker(brokerId);
    if (broker === undefined) {
      throw new KafkaError(Errors.BROKER_ID_NOT_REGISTERED, `broker ${brokerId} is not registered`);
    }
    const change = { uncleanShutdown: brokerId };
    const { records, isLast } = this.replication.nextLeaderAndIsrUpdates(image, change, progress);
    if (!isLast) return { records, rest: next => this.unregisterBroker(next, brokerId, progress) };
    this.heartbeats.remove(brokerId);
    const gone = metadataRecord('UnregisterBrokerRecord', { brokerId, brokerEpoch: broker.epoch });
    return splittableResult([...records, ...undrainRecords(image.configs, [brokerId]), gone], undefined);
  }

  registerController(image: MetadataImage, request: ControllerRegistrationRequest): ControllerResult<void> {
    const { metadataVersion } = image.features;
    if (!metadataVersionSupports.controllerRegistration(metadataVersion)) {
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        `controllers cannot register at metadata.version ${metadataVersion}`,
      );
    }
    checkFeatures(image, request.features, `controller ${request.controllerId}`);
    const record = metadataRecord('RegisterControllerRecord', {
      controllerId: request.controllerId,
      incarnationId: request.incarnationId,
      zkMigrationReady: false,
      endPoints: request.listeners.map(listener => ({ ...listener })),
      features: request.features.map(feature => ({ ...feature })),
    });
    return atomicResult([record], undefined);
  }

  /**
   * Removes the registration of a controller that no longer exists. CONTROLLER_ID_NOT_REGISTERED; UNSUPPORTED_VERSION
   * if `metadata.version` is too low for the record.
   */
  unregisterController(image: MetadataImage, controllerId: number): ControllerResult<void> {
    const record = metadataRecord('UnregisterControllerRecord', { controllerId });
    checkRecordLevel(record, image.features.metadataVersion);
    if (image.cluster.controllers.get(controllerId) === undefined) {
      const text = `controller ${controllerId} is not registered`;
      throw new KafkaError(Errors.CONTROLLER_ID_NOT_REGISTERED, text);
    }
    return atomicResult([...undrainRecords(image.configs, [controllerId]), record], undefined);
  }

  private checkDuplicate(existing: BrokerRegistration | undefined, incarnationId: Uuid, nowMs: number): void {
    if (existing === undefined || existing.incarnationId === incarnationId) return;
    // The quorum has elected this process as the node with that id. If the registered broker has sent nothing since, it
    // was an earlier process of the node, and a restart need not wait until its session ends.
    const isOwnProcess = incarnationId === this.options.incarnationId;
    if (isOwnProcess && !this.heartbeats.wasHeard(existing.id, existing.epoch)) return;
    if (!this.heartbeats.hasValidSession(existing.id, existing.epoch, nowMs)) return;
    const text = `broker ${existing.id} is registered by another process, whose session has not ended`;
    throw new KafkaError(Errors.DUPLICATE_BROKER_REGISTRATION, text);
  }

  private checkDirectories(image: MetadataImage, request: BrokerRegistrationRequest): void {
    const { brokerId, logDirs } = request;
    if (!metadataVersionSupports.directoryAssignment(image.features.metadataVersion)) return;
    const invalid = (text: string): KafkaError => new KafkaError(Errors.INVALID_REGISTRATION, text);
    if (logDirs.length === 0) throw invalid(`broker ${brokerId} names no log directories`);
    if (new Set(logDirs).size < logDirs.length)
      throw invalid(`broker ${brokerId} names a log directory twice`);
    for (const other of image.cluster.brokers.values()) {
      const shared = other.id === brokerId ? undefined : logDirs.find(id => other.directories.includes(id));
      if (shared !== undefined) {
        throw invalid(
          `broker ${brokerId} names log directory ${shared}, which belongs to broker ${other.id}`,
        );
      }
    }
  }
}
