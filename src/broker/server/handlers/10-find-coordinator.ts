import { isSharePartitionKey } from '../../coordinator/share-state/share-state-apis.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorName, invalidRequest } from '../../../common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../common/protocol/messages/10-find-coordinator.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import type { RequestContext } from '../network/request-context.ts';
import { endpointForClient } from './partition-metadata.ts';
import type { Rights } from './rights.ts';

const CoordinatorType = { GROUP: 0, TRANSACTION: 1, SHARE: 2 } as const;
/** The first version that can ask for several keys. */
const BATCH_MIN_VERSION = 4;
/** The first version that can ask for share coordinators. */
const SHARE_MIN_VERSION = 6;
const NO_NODE = { nodeId: -1, host: '', port: -1 };

/**
 * FindCoordinator, v0 to v6. v1 adds transactional ids, v3 is flexible, v4 asks for several keys at once, v5 lets
 * transactions end with TRANSACTION_ABORTABLE, v6 adds share groups.
 *
 * The coordinator is the leader of the key's partition in an internal topic: `__consumer_offsets` for a group,
 * `__transaction_state` for a transactional id, and `__share_group_state` for a share partition
 * (`groupId:topicId:partition`). The first request creates the topic. From v1 on, the error message says why a client
 * must wait.
 */
export const findCoordinator = defineHandler({
  ...FIND_COORDINATOR,
  authorize: ['Describe Group', 'Describe TransactionalId', 'ClusterAction Cluster'],
  handle(context, request, broker, rights) {
    const { apiVersion } = context;
    const { keyType } = request;
    if (keyType < CoordinatorType.GROUP || keyType > CoordinatorType.SHARE) {
      throw invalidRequest(`${keyType} is not a type of coordinator`);
    }
    if (apiVersion < BATCH_MIN_VERSION) {
      const found = find(context, keyType, request.key, broker, rights);
      return { errorMessage: errorName(found.errorCode), ...found };
    }
    const coordinators = request.coordinatorKeys.map(key => ({
      key,
      ...find(context, keyType, key, broker, rights),
    }));
    return { coordinators };
  },
  failure(request, errorCode, errorMessage, { apiVersion }) {
    if (apiVersion < BATCH_MIN_VERSION) {
      return { errorCode, ...(apiVersion >= 1 ? { errorMessage } : {}), ...NO_NODE };
    }
    return {
      coordinators: request.coordinatorKeys.map(key => ({ key, errorCode, errorMessage, ...NO_NODE })),
    };
  },
});

function find(
  context: RequestContext,
  keyType: number,
  key: string,
  broker: BrokerServices,
  rights: Rights<'Describe Group' | 'Describe TransactionalId' | 'ClusterAction Cluster'>,
) {
  if (keyType === CoordinatorType.GROUP && !rights.allows('Describe Group', key)) {
    return { errorCode: Errors.GROUP_AUTHORIZATION_FAILED, ...NO_NODE };
  }
  if (keyType === CoordinatorType.TRANSACTION && !rights.allows('Describe TransactionalId', key)) {
    return { errorCode: Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, ...NO_NODE };
  }
  if (keyType === CoordinatorType.SHARE && context.apiVersion < SHARE_MIN_VERSION) {
    return { errorCode: Errors.INVALID_REQUEST, ...NO_NODE };
  }
  if (keyType === CoordinatorType.SHARE) {
    rights.require('ClusterAction Cluster');
    if (!isSharePartitionKey(key)) return { errorCode: Errors.INVALID_REQUEST, ...NO_NODE };
  }
  const unavailable = (errorMessage: string) => ({
    errorCode: Errors.COORDINATOR_NOT_AVAILABLE,
    errorMessage,
    ...NO_NODE,
  });
  const { name, coordinator } = coordinatorOf(keyType, broker);
  const { topics, cluster } = broker.metadata();
  const topic = topics.topic(name);
  if (topic === undefined) {
    broker.autoCreateTopics([name], context);
    const failure = broker.topicCreationFailure(name);
    return unavailable(
      failure === undefined ? `${name} is being created` : `${name} cannot be created: ${failure}`,
    );
  }
  const partition = coordinator.partitionFor(key);
  const leader = topic.partitions[partition]?.leader ?? NO_LEADER;
  const endpoint = endpointForClient(broker, context, cluster.broker(leader));
  if (endpoint === undefined) {
    return unavailable(
      leader === NO_LEADER
        ? `${name}-${partition} has no leader: none of its replicas is in sync and running`
        : `broker ${leader}, which leads ${name}-${partition}, cannot be reached on listener ${context.listenerName}`,
    );
  }
  return { errorCode: Errors.NONE, nodeId: leader, host: endpoint.host, port: endpoint.port };
}

function coordinatorOf(keyType: number, broker: BrokerServices) {
  switch (keyType) {
    case CoordinatorType.GROUP:
      return { name: InternalTopic.CONSUMER_OFFSETS, coordinator: broker.groupCoordinator };
    case CoordinatorType.TRANSACTION:
      return { name: InternalTopic.TRANSACTION_STATE, coordinator: broker.transactionCoordinator };
    default:
      return { name: InternalTopic.SHARE_GROUP_STATE, coordinator: broker.shareCoordinator };
  }
}
