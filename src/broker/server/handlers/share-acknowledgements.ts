import { groupBy } from '../../../common/base/collections/lists.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import { AcknowledgeType } from '../../share-delivery/record-state.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { endpointForClient, leaderIdAndEpoch } from './partition-metadata.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { Rights } from './rights.ts';
import { requireGroupProtocol, validMemberId } from './group-protocols.ts';

/** The first version with the type RENEW. */
const FIRST_VERSION_OF_RENEWAL = 2;

interface AcknowledgementBatch {
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  readonly acknowledgeTypes: readonly number[];
}

/** The topics of a ShareFetch or ShareAcknowledge request. */
interface AcknowledgedTopic {
  readonly topicId: Uuid;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly acknowledgementBatches: readonly AcknowledgementBatch[];
  }[];
}

export interface AcknowledgeResult {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly error: KafkaError | undefined;
}

/**
 * Checks the common fields of ShareFetch and ShareAcknowledge. Returns the ids of group and member. Throws
 * UNSUPPORTED_VERSION if the cluster has no share groups, GROUP_AUTHORIZATION_FAILED and INVALID_REQUEST.
 */
export function shareMember(
  broker: BrokerServices,
  { groupId, memberId }: { readonly groupId: string | null; readonly memberId: string | null },
  rights: Rights<'Read Group' | 'Read Topic'>,
): { groupId: string; memberId: string } {
  requireGroupProtocol('share', broker);
  if (groupId === null) throw invalidRequest('the request names no group');
  rights.require('Read Group', groupId);
  return { groupId, memberId: validMemberId(memberId) };
}

/** Applies the acknowledgements of a request. The result has an entry for each partition of the request. */
export function acknowledgeAll(
  { apiVersion }: RequestContext,
  member: { readonly groupId: string; readonly memberId: string },
  topics: readonly AcknowledgedTopic[],
  isRenewal: boolean,
  broker: BrokerServices,
  mayRead: ((topic: string) => boolean) | undefined,
): Promise<readonly AcknowledgeResult[]> {
  const types = apiVersion >= FIRST_VERSION_OF_RENEWAL ? AcknowledgeType.RENEW : AcknowledgeType.REJECT;
  const metadata = broker.metadata().topics;
  const all = topics.flatMap(({ topicId, partitions }) => partitions.map(data => ({ topicId, data })));
  return broker.runtime.turns.answers.map(all, async ({ topicId, data }) => {
    const { partitionIndex: partition, acknowledgementBatches: batches } = data;
    const topic = metadata.topicById(topicId);
    try {
      if (topic === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_ID);
      checkBatches(batches, types, isRenewal);
      if (mayRead?.(topic.name) === false) throw new KafkaError(Errors.TOPIC_AUTHORIZATION_FAILED);
      if (topic.partitions[partition] === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION);
      const id = { topic: topic.name, topicId, partition };
      const { groupId, memberId } = member;
      if (batches.length > 0) await broker.sharePartitions.acknowledge(groupId, memberId, id, batches);
      return { topicId, partition, error: undefined };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return { topicId, partition, error };
    }
  });
}

/** Throws INVALID_REQUEST for batches that are out of order, and for types that do not fit. */
function checkBatches(batches: readonly AcknowledgementBatch[], typeMax: number, isRenewal: boolean): void {
  let previous: Offset = -1;
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    if (firstOffset > lastOffset || firstOffset < previous)
      throw invalidRequest('acknowledged offsets are out of order');
    if (types.length === 0) throw invalidRequest('an acknowledgement has no type');
    if (types.length > 1 && BigInt(lastOffset) - BigInt(firstOffset) !== BigInt(types.length - 1)) {
      throw invalidRequest('there must be one acknowledge type for all offsets or one for each');
    }
    if (types.some(type => type < 0 || type > typeMax)) throw invalidRequest('unknown acknowledge type');
    if (!isRenewal && types.includes(AcknowledgeType.RENEW)) {
      throw invalidRequest('records can be renewed only with isRenewAck');
    }
    previous = lastOffset;
  }
}

/** Groups the results for partitions under their topics, as answers have them. */
export function byTopic<Result extends { readonly topicId: Uuid }, Answer>(
  results: readonly Result[],
  answerOf: (result: Result) => Answer,
): { topicId: Uuid; partitions: Answer[] }[] {
  const topics = groupBy(results, ({ topicId }) => topicId, answerOf);
  return Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions }));
}

/** Collects the current leaders of partitions that this broker does not lead, for the answer. */
export class LeaderHints {
  readonly nodes = new Map<number, { nodeId: number; host: string; port: number; rack: string | null }>();
  private readonly context: RequestContext;
  private readonly broker: BrokerServices;

  constructor(context: RequestContext, broker: BrokerServices) {
    this.context = context;
    this.broker = broker;
  }

  /** Returns the field `currentLeader` if `error` says that the leader has changed, and otherwise no field. */
  for(topicId: Uuid, partition: number, error: KafkaError | undefined) {
    if (error?.code !== Errors.NOT_LEADER_OR_FOLLOWER && error?.code !== Errors.FENCED_LEADER_EPOCH)
      return {};
    const { topics, cluster } = this.broker.metadata();
    const currentLeader = leaderIdAndEpoch(topics.topicById(topicId)?.partitions[partition]);
    const leader = cluster.broker(currentLeader.leaderId);
    const endpoint = endpointForClient(this.broker, this.context, leader);
    if (leader !== undefined && endpoint !== undefined) {
      const { host, port } = endpoint;
      this.nodes.set(leader.id, { nodeId: leader.id, host, port, rack: leader.rack });
    }
    return { currentLeader };
  }
}
