import { sameList } from '../../../common/base/collections/lists.ts';
import type { Refusal } from '../../../common/client/reassignment/placement-rule.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  LeaderRecoveryState,
  type PartitionRegistration,
} from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from '../../../common/protocol/messages/45-alter-partition-reassignments.ts';
import type {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from '../../../common/protocol/messages/46-list-partition-reassignments.ts';
import { atomicResult, attempt, type ControllerResult, errorFields } from '../controller-result.ts';
import { PartitionChanges, type TopicElectionConfigs } from './partition-changes.ts';
import { isReassigning, type PartitionIndex } from './partition-index.ts';
import { reassignmentTo, revertedReassignment } from './partition-reassignment.ts';
import type { PlacementStates } from './placement-states.ts';
import { hasUncordonedDirectory } from './replica-placer.ts';

/** How many partitions one request may move: their records are one batch. */
const MAX_REASSIGNMENTS_PER_REQUEST = 10_000;

type OngoingTopic = ListPartitionReassignmentsResponse['topics'][number];

interface AlterationResults {
  readonly allowReplicationFactorChange: boolean;
  readonly errorMessage: null;
  readonly responses: AlterPartitionReassignmentsResponse['responses'];
}

/**
 * Moves replicas (KIP-455):
 *
 * ```
 * asked for     replicas = targets + replicas to remove; adding, removing; the replicas to come fetch from the leader
 * in the ISR    when all that were added are: replicas = targets, and the others leave the ISR. Whatever change
 *               of the partition comes next does that, most often the leader's that takes the last one into the ISR
 * cancelled     replicas = the original replicas
 * ```
 */
export class ReassignmentControlManager {
  private readonly configs: TopicElectionConfigs;
  private readonly index: PartitionIndex;
  private readonly states: PlacementStates;

  constructor(configs: TopicElectionConfigs, index: PartitionIndex, states: PlacementStates) {
    this.states = states;
    this.configs = configs;
    this.index = index;
  }

  /**
   * Starts reassignments; an entry without replicas cancels one. Errors per partition: UNKNOWN_TOPIC_OR_PARTITION,
   * INVALID_REPLICA_ASSIGNMENT, INVALID_REPLICATION_FACTOR if the request forbids changing the factor,
   * NO_REASSIGNMENT_IN_PROGRESS if there is nothing to cancel, INVALID_UPDATE_VERSION if a plan is outdated.
   */
  alterPartitionReassignments(
    image: MetadataImage,
    request: AlterPartitionReassignmentsRequest,
  ): ControllerResult<AlterationResults> {
    const changes = new PartitionChanges(image, this.configs);
    const { allowReplicationFactorChange } = request;
    this.states.markLeaving(image, request.leavingBroker, request.leavingMs);
    const refusals = this.states.refusals(image);
    const responses = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, replicas, plannedFrom }) => {
        const outcome = attempt(() => {
          const topic = image.topics.topic(name);
          const partition = topic === undefined ? undefined : changes.partition(topic, partitionIndex);
          if (topic === undefined || partition === undefined) throw unknown(name, topic, partitionIndex);
          if (changes.records.length >= MAX_REASSIGNMENTS_PER_REQUEST) throw tooMany();
          if (replicas === null) cancel(changes, topic, partitionIndex, partition);
          else {
            if (plannedFrom.length > 0) checkPlan(partition, plannedFrom, replicas, refusals);
            if (!allowReplicationFactorChange) checkFactor(partition, replicas);
            reassign(changes, topic, partitionIndex, partition, replicas);
          }
        });
        return { partitionIndex, ...errorFields(outcome) };
      }),
    }));
    const results = { allowReplicationFactorChange, errorMessage: null, responses };
    return atomicResult(changes.records, results);
  }

  /** Lists the reassignments in progress. Unknown partitions and partitions that are not moving are omitted. */
  listPartitionReassignments(
    image: MetadataImage,
    request: ListPartitionReassignmentsRequest,
  ): ControllerResult<Omit<ListPartitionReassignmentsResponse, 'throttleTimeMs' | 'errorCode'>> {
    const topics: OngoingTopic[] = [];
    const list = (topic: TopicImage | undefined, ids: Iterable<number>): void => {
      if (topic === undefined) return;
      const partitions: OngoingTopic['partitions'] = [];
      for (const id of ids) {
        const partition = topic.partitions[id];
        if (partition === undefined || !isReassigning(partition)) continue;
        partitions.push({
          partitionIndex: id,
          replicas: [...partition.replicas],
          addingReplicas: [...partition.addingReplicas],
          removingReplicas: [...partition.removingReplicas],
        });
      }
      if (partitions.length > 0) topics.push({ name: topic.name, partitions });
    };
    if (request.topics === null) {
      for (const topicId of this.index.at(image.topics).reassigningTopics()) {
        const topic = image.topics.topicById(topicId)!;
        list(topic, topic.partitions.keys());
      }
    } else {
      for (const { name, partitionIndexes } of request.topics)
        list(image.topics.topic(name), partitionIndexes);
    }
    const states = this.states.all(image);
    const idsOf = (flag: 'isLeaving' | 'isStopping' | 'isDrained'): number[] =>
      states.filter(state => state[flag]).map(({ id }) => id);
    return atomicResult([], {
      errorMessage: null,
      topics,
      leavingBrokers: idsOf('isLeaving'),
      stoppingBrokers: idsOf('isStopping'),
      drainedBrokers: idsOf('isDrained'),
    });
  }
}

/**
 * Checks that a planned move starts from the present replicas, and that the placement rule still accepts its new
 * brokers. A repeated request passes, and changes nothing.
 */
function checkPlan(
  partition: PartitionRegistration,
  from: readonly number[],
  to: readonly number[],
  refusals: ReadonlyMap<number, Refusal>,
): void {
  const outdated = (text: string): KafkaError => new KafkaError(Errors.INVALID_UPDATE_VERSION, text);
  if (sameList(targetOf(partition), to)) return;
  if (isReassigning(partition) || !sameList(partition.replicas, from))
    throw outdated('the partition has been reassigned since the plan was made');
  const refused = to.find(id => !from.includes(id) && refusals.has(id));
  if (refused !== undefined) throw outdated(`broker ${refused} is ${refusals.get(refused)}`);
}

function reassign(
  changes: PartitionChanges,
  topic: TopicImage,
  id: number,
  partition: PartitionRegistration,
  targets: readonly number[],
): void {
  const invalid = (text: string): KafkaError => new KafkaError(Errors.INVALID_REPLICA_ASSIGNMENT, text);
  if (targets.length === 0) throw invalid('the list of replicas is empty: a partition needs at least one');
  if (new Set(targets).size < targets.length) throw invalid('a broker is in the list of replicas twice');
  for (const brokerId of targets) {
    const broker = changes.image.cluster.broker(brokerId);
    if (broker === undefined) {
      throw invalid(`broker ${brokerId} is not registered: start it first, or choose another one`);
    }
    if (!hasUncordonedDirectory(broker)) {
      throw invalid(`all log directories of broker ${brokerId} are cordoned: choose another one`);
    }
  }
  const { replicas, adding, removing } = reassignmentTo(partition, targets);
  changes.change(topic, id, partition, builder => builder.withReplicas(replicas, adding, removing));
}

function cancel(
  changes: PartitionChanges,
  topic: TopicImage,
  id: number,
  partition: PartitionRegistration,
): void {
  if (!isReassigning(partition)) {
    throw new KafkaError(Errors.NO_REASSIGNMENT_IN_PROGRESS, 'the partition is not being reassigned');
  }
  const { replicas, isr, unclean } = revertedReassignment(partition);
  if (unclean && !changes.allowsUncleanElection(topic)) {
    const text =
      'the reassignment cannot be cancelled: none of the replicas before is in sync, and ' +
      'unclean.leader.election.enable is false. Wait until one is, or reassign to replicas that are';
    throw new KafkaError(Errors.INVALID_REPLICA_ASSIGNMENT, text);
  }
  changes.change(topic, id, partition, builder => {
    builder.withReplicas(replicas, [], []).withIsr(isr);
    if (unclean) builder.withRecoveryState(LeaderRecoveryState.RECOVERING);
  });
}

/** The replicas that the partition has once its reassignment, if any, has ended. */
function targetOf({ replicas, removingReplicas }: PartitionRegistration): number[] {
  return replicas.filter(id => !removingReplicas.includes(id));
}

/** Checks that the replication factor stays the same. During a reassignment, its target's factor counts. */
function checkFactor(partition: PartitionRegistration, targets: readonly number[]): void {
  const factor = targetOf(partition).length;
  if (targets.length === factor) return;
  const text = `the replication factor would change from ${factor} to ${targets.length}, which the request forbids`;
  throw new KafkaError(Errors.INVALID_REPLICATION_FACTOR, text);
}

function unknown(name: string, topic: TopicImage | undefined, id: number): KafkaError {
  const text = topic === undefined ? `there is no topic '${name}'` : `topic '${name}' has no partition ${id}`;
  return new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION, text);
}

function tooMany(): KafkaError {
  const text = `a request may move ${MAX_REASSIGNMENTS_PER_REQUEST} partitions: split it`;
  return new KafkaError(Errors.POLICY_VIOLATION, text);
}
