import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import { NO_LEADER, NO_LEADER_CHANGE } from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { Condition, type WantedLog } from '../../../common/protocol/broker-health.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  ElectLeadersRequest,
  ElectLeadersResponse,
} from '../../../common/protocol/messages/43-elect-leaders.ts';
import {
  andThen,
  type ControllerDecision,
  type ControllerResult,
  inSteps,
  splittableResult,
} from '../controller-result.ts';
import { PartitionChanges, type TopicElectionConfigs } from './partition-changes.ts';
import { isImbalanced, type PartitionIndex } from './partition-index.ts';

const ElectionType = { PREFERRED: 0, UNCLEAN: 1 } as const;

/** The most leader changes in one round of balancing or unclean elections. Other operations run between rounds. */
export const MAX_ELECTIONS_PER_ROUND = 1_000;

/** How often a request tries the elections that wait for the reports of logs, in ms. */
const RETRY_MS = 100;

type TopicResult = ElectLeadersResponse['replicaElectionResults'][number];
type Answer = { readonly replicaElectionResults: TopicResult[] };

interface AskedPartition {
  readonly answer: TopicResult;
  readonly id: number;
  readonly hasWaited: boolean;
}

/** The result of one round of automatic elections. */
export interface ElectionRound {
  readonly elected: number;
  /** Whether it stopped at {@link MAX_ELECTIONS_PER_ROUND}. */
  readonly isFull: boolean;
}

/** Runs leader elections, both requested (ElectLeaders) and automatic. */
export class ElectionControlManager {
  private readonly configs: TopicElectionConfigs;
  private readonly index: PartitionIndex;

  constructor(configs: TopicElectionConfigs, index: PartitionIndex) {
    this.configs = configs;
    this.index = index;
  }

  /**
   * Throws INVALID_REQUEST for an unknown election type. Errors per partition: UNKNOWN_TOPIC_OR_PARTITION,
   * ELECTION_NOT_NEEDED if the preferred leader leads (for an unclean election: any leader),
   * PREFERRED_LEADER_NOT_AVAILABLE, ELIGIBLE_LEADERS_NOT_AVAILABLE. A request for all partitions gets no entry for
   * partitions that need no election. The request is held while an unclean election waits for the reports of logs.
   */
  electLeaders(image: MetadataImage, request: ElectLeadersRequest): ControllerDecision<Answer> {
    const { electionType, topicPartitions } = request;
    if (electionType !== ElectionType.PREFERRED && electionType !== ElectionType.UNCLEAN) {
      throw new KafkaError(Errors.INVALID_REQUEST, `there is no election of type ${electionType}`);
    }
    const election = electionType === ElectionType.PREFERRED ? 'PREFERRED' : 'UNCLEAN';
    const asked = topicPartitions ?? Array.from(image.topics.topics(), everyPartition);
    const results: TopicResult[] = asked.map(({ topic }) => ({ topic, partitionResult: [] }));
    const partitions = asked.flatMap((topic, index) =>
      topic.partitions.map(id => ({ answer: results[index]!, id, hasWaited: false })),
    );
    const waiting: AskedPartition[] = [];
    const elect = (present: MetadataImage, part: readonly AskedPartition[]): readonly MetadataRecord[] => {
      const changes = new PartitionChanges(present, this.configs, { election });
      for (const each of part) {
        const result = electOne(changes, each, electionType);
        if (result === undefined) waiting.push({ ...each, hasWaited: true });
        else if (topicPartitions !== null || result.errorCode !== Errors.ELECTION_NOT_NEEDED)
          each.answer.partitionResult.push(result);
      }
      return changes.records;
    };
    const electAll = (present: MetadataImage, open: AskedPartition[]): ControllerDecision<Answer> =>
      andThen<Answer>(inSteps(present, open, elect, { replicaElectionResults: results }), last =>
        waiting.length === 0
          ? last
          : { records: last.records, pauseMs: RETRY_MS, rest: next => electAll(next, waiting.splice(0)) },
      );
    return electAll(image, partitions);
  }

  /** Whether {@link balanceLeaders} has anything to look at. */
  areLeadersImbalanced(image: MetadataImage): boolean {
    return this.index.at(image.topics).hasImbalanced;
  }

  /** Whether {@link electLeaderless} has anything to look at. */
  areSomeLeaderless(image: MetadataImage): boolean {
    return this.index.at(image.topics).hasLeaderless;
  }

  /**
   * Gives partitions back to their preferred leaders where those are healthy and can lead
   * (`auto.leader.rebalance.enable`).
   */
  balanceLeaders(image: MetadataImage): ControllerResult<ElectionRound> {
    const changes = new PartitionChanges(image, this.configs, { election: 'PREFERRED' });
    for (const topicId of this.index.at(image.topics).imbalancedTopics()) {
      const topic = image.topics.topicById(topicId)!;
      for (const [id, partition] of topic.partitions.entries()) {
        if (changes.records.length >= MAX_ELECTIONS_PER_ROUND) return round(changes.records);
        if (!isImbalanced(partition)) continue;
        const preferred = partition.replicas[0]!;
        // Skip a partition while its preferred leader is unavailable. The next round checks it again.
        if (!partition.isr.includes(preferred) || !image.cluster.isActive(preferred)) continue;
        const replica = { brokerId: preferred, topicId, partition: id, directory: partition.directories[0] };
        if ((this.configs.conditionOf?.(image, replica) ?? Condition.HEALTHY) !== Condition.HEALTHY) continue;
        changes.change(topic, id, partition);
      }
    }
    return round(changes.records);
  }

  /**
   * Elects leaders for leaderless partitions. It prefers replicas with all records, since an earlier controller may
   * have handled a returning broker only partly. If none is up and the topic allows it, the election is unclean.
   */
  electLeaderless(image: MetadataImage): ControllerResult<ElectionRound> {
    const changes = new PartitionChanges(image, this.configs);
    for (const topicId of this.index.at(image.topics).leaderlessTopics()) {
      const topic = image.topics.topicById(topicId)!;
      for (const [id, partition] of topic.partitions.entries()) {
        if (changes.records.length >= MAX_ELECTIONS_PER_ROUND) return round(changes.records);
        if (partition.leader !== NO_LEADER) continue;
        changes.change(topic, id, partition);
      }
    }
    return round(changes.records);
  }

  /** As {@link electLeaderless}, for the partitions of these logs only. */
  electAmong(image: MetadataImage, logs: readonly WantedLog[]): MetadataRecord[] {
    const changes = new PartitionChanges(image, this.configs);
    for (const { topicId, partition: id } of logs) {
      const topic = image.topics.topicById(topicId);
      const partition = topic && changes.partition(topic, id);
      if (partition?.leader === NO_LEADER) changes.change(topic!, id, partition);
    }
    return changes.records;
  }
}

function everyPartition({ name, partitions }: TopicImage): { topic: string; partitions: number[] } {
  return { topic: name, partitions: [...partitions.keys()] };
}

/** Returns `undefined` while the election waits for the reports of logs. */
function electOne(
  changes: PartitionChanges,
  { answer, id: partitionId, hasWaited }: AskedPartition,
  electionType: number,
): TopicResult['partitionResult'][number] | undefined {
  const topic = changes.image.topics.topic(answer.topic);
  const elected = { partitionId, errorCode: Errors.NONE, errorMessage: null };
  const refuse = (errorCode: number, errorMessage: string) => ({ partitionId, errorCode, errorMessage });
  if (topic === undefined) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION, 'there is no such topic');
  const partition = changes.partition(topic, partitionId);
  if (partition === undefined) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION, 'there is no such partition');
  const { leader, replicas } = partition;
  const isPreferred = electionType === ElectionType.PREFERRED;
  if (isPreferred && leader === replicas[0]) {
    return refuse(Errors.ELECTION_NOT_NEEDED, 'the preferred leader leads already');
  }
  if (!isPreferred && leader !== NO_LEADER) {
    if (hasWaited) return elected;
    return refuse(Errors.ELECTION_NOT_NEEDED, `broker ${leader} leads: nobody need take over`);
  }
  let hasCandidates = false;
  const change = changes.change(topic, partitionId, partition, builder => {
    hasCandidates = builder.uncleanCandidates().length > 0;
  });
  if (change !== undefined && change.leader !== NO_LEADER_CHANGE) return elected;
  if (hasCandidates) return undefined;
  return isPreferred
    ? refuse(
        Errors.PREFERRED_LEADER_NOT_AVAILABLE,
        `broker ${replicas[0]} is not in sync, not up, not healthy, or drained`,
      )
    : refuse(Errors.ELIGIBLE_LEADERS_NOT_AVAILABLE, 'no replica is up: start one of its brokers');
}

function round(records: readonly MetadataRecord[]): ControllerResult<ElectionRound> {
  const isFull = records.length >= MAX_ELECTIONS_PER_ROUND;
  return splittableResult(records, { elected: records.length, isFull });
}
