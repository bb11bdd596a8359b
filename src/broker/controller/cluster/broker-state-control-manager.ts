import { add64, type BrokerEpoch, type Offset } from '../../../common/base/int64.ts';
import type { BrokerRegistration } from '../../metadata/image/broker-registration.ts';
import { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  type MetadataRecordData,
  metadataRecord,
} from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import type { BrokerHeartbeatRequest } from '../../../common/protocol/messages/63-broker-heartbeat.ts';
import { checkBrokerEpoch } from '../broker-checks.ts';
import type { BrokerHeartbeatManager } from './broker-heartbeat-manager.ts';
import { type ControllerDecision, type ControllerResult, splittableResult } from '../controller-result.ts';
import type {
  BrokerStateChange,
  ChangeProgress,
  ReplicationControlManager,
} from '../partitions/replication-control-manager.ts';

export interface BrokerHeartbeatReply {
  /** Whether the broker has read the metadata up to its own registration. */
  readonly isCaughtUp: boolean;
  readonly isFenced: boolean;
  readonly inControlledShutdown: boolean;
  readonly shouldShutDown: boolean;
}

/** One step of fencing a broker. */
export interface FenceStep {
  readonly brokerId: number;
  /** False while the broker is still in the ISR of some partitions. */
  readonly isDone: boolean;
}

type BrokerState = 'FENCED' | 'UNFENCED' | 'CONTROLLED_SHUTDOWN' | 'SHUTDOWN_NOW';

const NO_CHANGE = { records: [], isLast: true } as const;

/**
 * Moves registered brokers between their states, at their heartbeats and when a session ends:
 *
 * ```
 * FENCED              -> UNFENCED             it has read its own registration and does not ask to be fenced
 * UNFENCED            -> FENCED               it asks to be fenced, or its session has ended
 * UNFENCED            -> CONTROLLED_SHUTDOWN  it asks to shut down, and leads partitions
 * UNFENCED, FENCED    -> SHUTDOWN_NOW         it asks to shut down, and leads none
 * CONTROLLED_SHUTDOWN -> SHUTDOWN_NOW         it leads none, and the other brokers have read the new leaders
 * ```
 *
 * SHUTDOWN_NOW is FENCED, with the permission to shut down in the heartbeat response.
 */
export class BrokerStateControlManager {
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly replication: ReplicationControlManager;
  /** The broker that is being fenced, in several steps. It is fenced to the end even if it sends heartbeats again. */
  private fencing:
    | { readonly id: number; readonly epoch: BrokerEpoch; readonly progress: ChangeProgress }
    | undefined;

  constructor(heartbeats: BrokerHeartbeatManager, replication: ReplicationControlManager) {
    this.heartbeats = heartbeats;
    this.replication = replication;
  }

  /** `offset`: the offset of the next metadata record. Error: STALE_BROKER_EPOCH. */
  processBrokerHeartbeat(
    image: MetadataImage,
    request: BrokerHeartbeatRequest,
    offset: Offset,
    nowMs: number,
    progress: ChangeProgress = new Map(),
  ): ControllerDecision<BrokerHeartbeatReply> {
    const broker = checkBrokerEpoch(image, request.brokerId, request.brokerEpoch);
    this.heartbeats.touch(broker.id, broker.epoch, nowMs, request.currentMetadataOffset);
    const records: MetadataRecord[] = [...this.directoryChanges(image, broker, request)];
    // Decide on an image without the directories that went offline, so that no replica in them is elected.
    const present = withRecords(image, records);
    const next = this.nextState(present, broker, request);
    const isFenced = next === 'FENCED' || next === 'SHUTDOWN_NOW';
    if (next === 'UNFENCED' && broker.fenced) records.push(registrationChange(broker, { fenced: -1 }));
    if (next === 'CONTROLLED_SHUTDOWN' && !broker.inControlledShutdown) {
      records.push(registrationChange(broker, { inControlledShutdown: 1 }));
    }
    const change = this.changeOfPartitions(present, broker, next, progress);
    const step =
      change === undefined ? NO_CHANGE : this.replication.nextLeaderAndIsrUpdates(present, change, progress);
    records.push(...step.records);
    // The other brokers must read the records with the new leaders before this broker may shut down. If there are none
    // here, an earlier controller wrote them, and they are below `offset`.
    if (
      next === 'CONTROLLED_SHUTDOWN' &&
      (records.length > 0 || !this.heartbeats.isShuttingDown(broker.id))
    ) {
      this.heartbeats.maintainControlledShutdown(broker.id, add64(offset, records.length - 1));
    }
    if (!step.isLast) {
      return {
        records,
        rest: (newest, nextOffset) =>
          this.processBrokerHeartbeat(newest, request, nextOffset, nowMs, progress),
      };
    }
    // Fence the broker last: if another controller takes over between two steps, it sees the work that is left.
    if (isFenced && !broker.fenced) records.push(registrationChange(broker, { fenced: 1 }));
    // End the session: the broker shuts down, or its process was killed and the next one asks to be fenced.
    if (next === 'SHUTDOWN_NOW' || (next === 'FENCED' && request.wantFence))
      this.heartbeats.remove(broker.id);
    const reply = {
      isCaughtUp: request.currentMetadataOffset >= broker.epoch,
      isFenced,
      inControlledShutdown: next === 'CONTROLLED_SHUTDOWN',
      shouldShutDown: next === 'SHUTDOWN_NOW',
    };
    return splittableResult(records, reply);
  }

  /**
   * Does one step of fencing a broker whose session has ended. Its partitions get new leaders first. If another
   * controller takes over in between, it sees an unfenced broker, and fences it when its new session ends.
   */
  fenceStaleBroker(image: MetadataImage, nowMs: number): ControllerResult<FenceStep | undefined> {
    const broker = this.toFence(image, nowMs);
    if (broker === undefined) {
      this.fencing = undefined;
      return splittableResult([], undefined);
    }
    const { id, epoch } = broker;
    const { fencing } = this;
    const progress = fencing?.id === id && fencing.epoch === epoch ? fencing.progress : new Map();
    const change = { brokerToRemove: id };
    const { records, isLast } = this.replication.nextLeaderAndIsrUpdates(image, change, progress);
    this.fencing = isLast ? undefined : { id, epoch, progress };
    const all = isLast ? [...records, registrationChange(broker, { fenced: 1 })] : records;
    return splittableResult(all, { brokerId: id, isDone: isLast });
  }

  /** The broker that is being fenced, else one whose session has ended. */
  private toFence(image: MetadataImage, nowMs: number): BrokerRegistration | undefined {
    const { fencing } = this;
    const begun = fencing === undefined ? undefined : image.cluster.broker(fencing.id);
    if (begun !== undefined && begun.epoch === fencing?.epoch && !begun.fenced) return begun;
    const unfenced = [...image.cluster.brokers.values()].filter(broker => !broker.fenced);
    const ids = unfenced.map(broker => broker.id);
    for (const id of this.heartbeats.stale(ids, nowMs)) return image.cluster.broker(id);
    return undefined;
  }

  /** Starts a session for every unfenced broker of the image, when this node becomes the active controller. */
  startSessions(image: MetadataImage, nowMs: number): void {
    this.heartbeats.clear();
    this.fencing = undefined;
    for (const broker of image.cluster.brokers.values()) {
      if (!broker.fenced) this.heartbeats.expect(broker.id, broker.epoch, nowMs);
    }
  }

  private nextState(
    image: MetadataImage,
    broker: BrokerRegistration,
    request: BrokerHeartbeatRequest,
  ): BrokerState {
    if (broker.fenced) {
      if (request.wantShutDown) return 'SHUTDOWN_NOW';
      // A broker that has asked to shut down stays fenced until its next process registers.
      if (broker.inControlledShutdown) return 'FENCED';
      return !request.wantFence && request.currentMetadataOffset >= broker.epoch ? 'UNFENCED' : 'FENCED';
    }
    if (broker.inControlledShutdown) {
      const others = [...image.cluster.brokers.values()]
        .filter(other => !other.fenced && !other.inControlledShutdown)
        .map(other => other.id);
      const done =
        !this.replication.hasLeaderships(image, broker.id) && this.heartbeats.mayShutDown(broker.id, others);
      return done ? 'SHUTDOWN_NOW' : 'CONTROLLED_SHUTDOWN';
    }
    if (request.wantShutDown) {
      return this.replication.hasLeaderships(image, broker.id) ? 'CONTROLLED_SHUTDOWN' : 'SHUTDOWN_NOW';
    }
    return request.wantFence ? 'FENCED' : 'UNFENCED';
  }

  /** The change that state `next` requires in the broker's partitions; `undefined` if it is already done. */
  private changeOfPartitions(
    image: MetadataImage,
    { id, fenced, inControlledShutdown }: BrokerRegistration,
    next: BrokerState,
    progress: ChangeProgress,
  ): BrokerStateChange | undefined {
    const hasBegun = progress.size > 0;
    switch (next) {
      case 'UNFENCED':
        return fenced || hasBegun ? { brokerToAdd: id } : undefined;
      case 'CONTROLLED_SHUTDOWN': {
        // An earlier controller may have moved only some of the leaders.
        const isLeft = hasBegun || this.replication.hasLeaderships(image, id);
        return !inControlledShutdown || isLeft ? { brokerToRemove: id } : undefined;
      }
      case 'FENCED':
      case 'SHUTDOWN_NOW':
        return fenced ? undefined : { brokerToRemove: id };
    }
  }

  /**
   * The records for log directories that the broker reports as offline or cordoned. Offline ones lose their replicas.
   */
  private *directoryChanges(
    image: MetadataImage,
    broker: BrokerRegistration,
    request: BrokerHeartbeatRequest,
  ): Iterable<MetadataRecord> {
    const { metadataVersion } = image.features;
    const offline = new Set(request.offlineLogDirs.filter(id => broker.directories.includes(id)));
    if (offline.size > 0 && metadataVersionSupports.directoryAssignment(metadataVersion)) {
      const online = broker.directories.filter(id => !offline.has(id));
      // In this record no directories means no change. A broker without any online directory shuts down by itself.
      if (online.length > 0) yield registrationChange(broker, { logDirs: online }, 2);
      yield* this.replication.leaderAndIsrUpdates(image, { brokerToRemove: broker.id, directories: offline });
    }
    const { cordonedLogDirs } = request;
    if (cordonedLogDirs === null || !metadataVersionSupports.cordonedLogDirs(metadataVersion)) return;
    const sorted = [...cordonedLogDirs].sort();
    if (sorted.join() !== broker.cordonedDirectories?.join()) {
      yield registrationChange(broker, { cordonedLogDirs: sorted }, 3);
    }
  }
}

/** The image as it will be when `records` are appended. */
function withRecords(image: MetadataImage, records: readonly MetadataRecord[]): MetadataImage {
  if (records.length === 0) return image;
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay(record);
  return delta.apply(image.provenance);
}

function registrationChange(
  broker: BrokerRegistration,
  change: Partial<MetadataRecordData<'BrokerRegistrationChangeRecord'>>,
  version = change.inControlledShutdown === undefined ? 0 : 1,
): MetadataRecord {
  const data = {
    brokerId: broker.id,
    brokerEpoch: broker.epoch,
    fenced: 0,
    inControlledShutdown: 0,
    logDirs: [],
    cordonedLogDirs: null,
    ...change,
  };
  return metadataRecord('BrokerRegistrationChangeRecord', data, version);
}
