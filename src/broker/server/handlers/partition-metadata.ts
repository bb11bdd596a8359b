import type { LeaderEpoch } from '../../../common/base/int64.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import {
  type BrokerRegistration,
  type Endpoint,
  isDirectoryOnline,
} from '../../metadata/image/broker-registration.ts';
import { DirectoryId } from '../../metadata/directory-id.ts';
import { NO_LEADER, type PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { NodeServices } from '../services/node-services.ts';

/** The metadata of a partition for the clients of one listener. */
export interface PartitionMetadata {
  readonly errorCode: number;
  /** -1 if there is no leader that this client can reach. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
  readonly offlineReplicas: readonly number[];
}

/**
 * Describes partitions for the clients of one listener. A broker that is fenced or lacks that listener counts as
 * offline. Create one per request: it caches brokers, which are looked up once for each of their partitions.
 */
export class PartitionDescriber {
  private readonly cluster: ClusterImage;
  private readonly listenerName: string;
  /** Metadata version 0: replicas that cannot be reached are left out, and REPLICA_NOT_AVAILABLE says so. */
  private readonly leaveOutUnreachable: boolean;
  /** From version 6 on, Metadata distinguishes a leader without the listener from a missing leader. */
  private readonly tellMissingListener: boolean;
  private readonly reachableBrokers = new Map<number, boolean>();

  constructor(
    cluster: ClusterImage,
    listenerName: string,
    options: { readonly leaveOutUnreachable: boolean; readonly tellMissingListener: boolean },
  ) {
    this.cluster = cluster;
    this.listenerName = listenerName;
    this.leaveOutUnreachable = options.leaveOutUnreachable;
    this.tellMissingListener = options.tellMissingListener;
  }

  describe(partition: PartitionRegistration): PartitionMetadata {
    const { leader, leaderEpoch, replicas, isr } = partition;
    const replicaNodes = this.leaveOutUnreachable ? replicas.filter(id => this.isReachable(id)) : replicas;
    const isrNodes = this.leaveOutUnreachable ? isr.filter(id => this.isReachable(id)) : isr;
    const hasLeader = leader !== NO_LEADER && this.isReachable(leader);
    let errorCode: number = Errors.NONE;
    if (!hasLeader) {
      const missingListener = this.tellMissingListener && this.cluster.broker(leader) !== undefined;
      errorCode = missingListener ? Errors.LISTENER_NOT_FOUND : Errors.LEADER_NOT_AVAILABLE;
    } else if (replicaNodes.length < replicas.length || isrNodes.length < isr.length) {
      errorCode = Errors.REPLICA_NOT_AVAILABLE;
    }
    return {
      errorCode,
      leaderId: hasLeader ? leader : NO_LEADER,
      leaderEpoch,
      replicaNodes,
      isrNodes,
      offlineReplicas: this.offlineReplicas(partition),
    };
  }

  private offlineReplicas({ replicas, directories }: PartitionRegistration): readonly number[] {
    let offline: number[] | undefined;
    for (let i = 0; i < replicas.length; i++) {
      const id = replicas[i]!;
      const directory = directories[i] ?? DirectoryId.UNASSIGNED;
      if (this.isReachable(id) && isDirectoryOnline(this.cluster.broker(id)!, directory)) continue;
      offline ??= [];
      offline.push(id);
    }
    return offline ?? NONE;
  }

  private isReachable(brokerId: number): boolean {
    let reachable = this.reachableBrokers.get(brokerId);
    if (reachable === undefined) {
      reachable = reachableEndpoint(this.cluster.broker(brokerId), this.listenerName) !== undefined;
      this.reachableBrokers.set(brokerId, reachable);
    }
    return reachable;
  }
}

const NONE: readonly number[] = [];

/** Returns the address of a broker for clients of a listener; `undefined` if it is fenced or lacks the listener. */
export function reachableEndpoint(
  broker: BrokerRegistration | undefined,
  listenerName: string,
): Endpoint | undefined {
  return broker === undefined || broker.fenced ? undefined : broker.listeners.get(listenerName);
}

/**
 * The address at which the client of a request reaches a broker. With `advertised.listeners=auto`, this node's address
 * is the one that the client connected to; other nodes have their registered address. `undefined` as in {@link
 * reachableEndpoint}.
 */
export function endpointForClient(
  { config, nodeId }: NodeServices,
  { listenerName, localAddress }: RequestContext,
  broker: BrokerRegistration | undefined,
): HostAndPort | undefined {
  const endpoint = reachableEndpoint(broker, listenerName);
  return endpoint !== undefined && broker?.id === nodeId && config.advertisesDialledAddress
    ? localAddress
    : endpoint;
}

/** The leader of a partition as Produce and Fetch return it: -1 for unknown values. */
export function leaderIdAndEpoch(registration: PartitionRegistration | undefined): {
  leaderId: number;
  leaderEpoch: LeaderEpoch;
} {
  return { leaderId: registration?.leader ?? -1, leaderEpoch: registration?.leaderEpoch ?? -1 };
}
