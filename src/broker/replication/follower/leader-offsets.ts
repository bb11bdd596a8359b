import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { FetcherPartition } from './fetcher-partition.ts';
import type { LeaderEndPoint } from './leader-end-point.ts';

export interface KnownOffset {
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/** A leader's answers by partition. A partition is missing if the leader has left it out. */
export type OffsetAnswers = ReadonlyMap<FetcherPartition, KnownOffset | KafkaError>;

/** Returns the answer for `state`, or throws its error. */
export function answerFor(answers: OffsetAnswers, state: FetcherPartition): KnownOffset {
  const answer = answers.get(state);
  if (answer instanceof KafkaError) throw answer;
  if (answer !== undefined) return answer;
  throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the leader did not tell its offsets');
}

/** Asks a leader about the offsets of partitions that this broker follows. */
export class LeaderOffsets {
  private readonly endPoint: LeaderEndPoint;
  private readonly replicaId: number;

  constructor(endPoint: LeaderEndPoint, replicaId: number) {
    this.endPoint = endPoint;
    this.replicaId = replicaId;
  }

  /** Sends ListOffsets with one of the special timestamps, unless there are no partitions. */
  async list(states: readonly FetcherPartition[], timestamp: number): Promise<OffsetAnswers> {
    const answers = new Map<FetcherPartition, KnownOffset | KafkaError>();
    if (states.length === 0) return answers;
    const topics = byTopic(states);
    const response = await this.endPoint.listOffsets({
      replicaId: this.replicaId,
      topics: Array.from(topics, ([name, partitions]) => ({
        name,
        partitions: Array.from(partitions.values(), ({ index, leaderEpoch }) => ({
          partitionIndex: index,
          currentLeaderEpoch: leaderEpoch,
          timestamp,
        })),
      })),
    });
    for (const { name, partitions } of response.topics) {
      for (const { partitionIndex, errorCode, ...known } of partitions) {
        const state = topics.get(name)?.get(partitionIndex);
        if (state !== undefined) answers.set(state, answerOf(errorCode, known));
      }
    }
    return answers;
  }

  /** Sends OffsetForLeaderEpoch, unless there are no partitions. An answer has the end offset of the epoch found. */
  async epochEnds(epochs: ReadonlyMap<FetcherPartition, LeaderEpoch>): Promise<OffsetAnswers> {
    const answers = new Map<FetcherPartition, KnownOffset | KafkaError>();
    if (epochs.size === 0) return answers;
    const topics = byTopic(epochs.keys());
    const response = await this.endPoint.offsetForLeaderEpoch({
      replicaId: this.replicaId,
      topics: Array.from(topics, ([topic, partitions]) => ({
        topic,
        partitions: Array.from(partitions.values(), state => ({
          partition: state.index,
          currentLeaderEpoch: state.leaderEpoch,
          leaderEpoch: epochs.get(state)!,
        })),
      })),
    });
    for (const { topic, partitions } of response.topics) {
      for (const { partition, errorCode, endOffset, leaderEpoch } of partitions) {
        const state = topics.get(topic)?.get(partition);
        if (state !== undefined) answers.set(state, answerOf(errorCode, { offset: endOffset, leaderEpoch }));
      }
    }
    return answers;
  }
}

function answerOf(errorCode: number, known: KnownOffset): KnownOffset | KafkaError {
  return errorCode === Errors.NONE ? known : new KafkaError(errorCode);
}

function byTopic(states: Iterable<FetcherPartition>): Map<string, Map<number, FetcherPartition>> {
  const topics = new Map<string, Map<number, FetcherPartition>>();
  for (const state of states) {
    const { topic } = state.partition.topicPartition;
    topics.set(topic, (topics.get(topic) ?? new Map<number, FetcherPartition>()).set(state.index, state));
  }
  return topics;
}
