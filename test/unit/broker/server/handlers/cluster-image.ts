import { type Uuid, ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';

export const ORDERS_ID: Uuid = 'b3JkZXJzb3JkZXJzb3JkZQ';

export function broker(
  brokerId: number,
  options: {
    epoch?: number;
    incarnationId?: Uuid;
    fenced?: boolean;
    listener?: string;
    host?: string;
    rack?: string;
    logDirs?: Uuid[];
    cordonedLogDirs?: Uuid[];
  } = {},
): MetadataRecord {
  return metadataRecord('RegisterBrokerRecord', {
    brokerId,
    isMigratingZkBroker: false,
    incarnationId: options.incarnationId ?? ZERO_UUID,
    brokerEpoch: options.epoch ?? brokerId,
    endPoints: [
      {
        name: options.listener ?? 'PLAINTEXT',
        host: options.host ?? `host${brokerId}`,
        port: 9000 + brokerId,
        securityProtocol: 0,
      },
    ],
    features: [],
    rack: options.rack ?? null,
    fenced: options.fenced ?? false,
    inControlledShutdown: false,
    logDirs: options.logDirs ?? [],
    cordonedLogDirs: options.cordonedLogDirs ?? null,
  });
}

export function topic(name: string, topicId: Uuid): MetadataRecord {
  return metadataRecord('TopicRecord', { name, topicId });
}

export function partition(
  topicId: Uuid,
  partitionId: number,
  options: {
    replicas?: number[];
    isr?: number[];
    leader?: number;
    leaderEpoch?: number;
    directories?: Uuid[];
  } = {},
): MetadataRecord {
  const replicas = options.replicas ?? [1];
  return metadataRecord('PartitionRecord', {
    partitionId,
    topicId,
    replicas,
    isr: options.isr ?? replicas,
    removingReplicas: [],
    addingReplicas: [],
    leader: options.leader ?? replicas[0]!,
    leaderRecoveryState: 0,
    leaderEpoch: options.leaderEpoch ?? 5,
    partitionEpoch: 6,
    directories: options.directories ?? [],
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  });
}
