import type { LogFields, Subject } from '../../../common/base/logger.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import {
  fillRecord,
  incomingMoves,
  incomingRecord,
  isToBeFilled,
  type ReplacementMove,
} from '../../metadata/replacement-marks.ts';
import {
  PartitionChanges,
  type TopicElectionConfigs,
} from '../../controller/partitions/partition-changes.ts';
import { reassignmentTo } from '../../controller/partitions/partition-reassignment.ts';

/** An act, to be logged when its records are appended. */
export interface ReplacementAct {
  readonly subject: Subject;
  readonly message: string;
  readonly evidence: LogFields;
}

/**
 * The changes of one round of replacement, on top of an image. The records must be appended atomically, so that a move
 * and its mark never exist without each other.
 *
 * A move is an ordinary reassignment of one replica. The old replica is therefore removed by the very change that takes
 * the new one into the ISR, and no move lowers the number of complete copies.
 */
export class ReplacementChanges {
  readonly image: MetadataImage;
  readonly acts: ReplacementAct[] = [];
  hasCancelled = false;
  private readonly partitions: PartitionChanges;
  /** The changed marks, by broker id. */
  private readonly incoming = new Map<number, readonly ReplacementMove[]>();
  private readonly toFill = new Map<number, boolean>();

  constructor(image: MetadataImage, configs: TopicElectionConfigs) {
    this.image = image;
    this.partitions = new PartitionChanges(image, configs, { election: 'ONLINE' });
  }

  get records(): MetadataRecord[] {
    return [
      ...Array.from(this.incoming, ([to, moves]) => incomingRecord(to, moves)),
      ...Array.from(this.toFill, ([id, isWanted]) => fillRecord(id, isWanted)),
      ...this.partitions.records,
    ];
  }

  /** The partition of a move; `undefined` if its topic was deleted. */
  partitionOf({ topicId, partition }: ReplacementMove): PartitionRegistration | undefined {
    return this.image.topics.partitionById(topicId, partition);
  }

  isInProgress(move: ReplacementMove): boolean {
    const state = this.partitionOf(move);
    return state?.addingReplicas.join() === `${move.to}` && state.removingReplicas.join() === `${move.from}`;
  }

  start(move: ReplacementMove, evidence: LogFields): void {
    const state = this.partitionOf(move)!;
    const target = state.replicas.map(id => (id === move.from ? move.to : id));
    const { replicas, adding, removing } = reassignmentTo(state, target);
    this.setReplicas(move, replicas, adding, removing);
    this.incoming.set(move.to, [...this.movesTo(move.to), move]);
    const message =
      move.reason === 'away'
        ? 'a replica of a broker that is down is copied to another broker'
        : 'a replica moves to a broker that is new or has returned';
    this.note(move, message, { isr: state.isr, ...evidence });
  }

  /** Restores the replicas in their order. The new replica is not in the ISR yet, or the move would be complete. */
  cancel(move: ReplacementMove, why: string): void {
    const { replicas } = this.partitionOf(move)!;
    const before = replicas.filter(id => id !== move.from).map(id => (id === move.to ? move.from : id));
    this.setReplicas(move, before, [], []);
    this.forget(move);
    this.hasCancelled = true;
    this.note(move, 'the move of a replica is cancelled', { why });
  }

  /** Removes the mark of a move. A reassignment that is still in progress then counts as an operator's. */
  forget({ topicId, partition, to }: ReplacementMove): void {
    const others = this.movesTo(to).filter(each => each.topicId !== topicId || each.partition !== partition);
    this.incoming.set(to, others);
  }

  setToBeFilled(brokerId: number, isWanted: boolean): void {
    if (isWanted !== isToBeFilled(this.image.configs, brokerId)) this.toFill.set(brokerId, isWanted);
  }

  note({ topicId, partition, from, to }: ReplacementMove, message: string, evidence: LogFields): void {
    const { name: topic } = this.image.topics.topicById(topicId)!;
    const subject = { type: 'topic', name: topic } as const;
    this.acts.push({ subject, message, evidence: { topic, partition, from, to, ...evidence } });
  }

  private movesTo(brokerId: number): readonly ReplacementMove[] {
    return this.incoming.get(brokerId) ?? incomingMoves(this.image.configs, brokerId);
  }

  private setReplicas(
    move: ReplacementMove,
    replicas: readonly number[],
    adding: readonly number[],
    removing: readonly number[],
  ): void {
    const topic = this.image.topics.topicById(move.topicId)!;
    this.partitions.change(topic, move.partition, this.partitionOf(move)!, builder =>
      builder.withReplicas(replicas, adding, removing),
    );
  }
}
