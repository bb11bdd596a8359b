import { add64, max64, type Offset } from '../../common/base/int64.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { InFlightRecords } from './in-flight-records.ts';
import { RecordState, type StateBatch } from './record-state.ts';
import type { ShareTopicPartition } from './share-log.ts';

/** Called when a change is stored, or with the error if it could not be stored. */
export type StoredCallback = (error: KafkaError | undefined) => void;

interface PendingWrite {
  readonly batches: readonly StateBatch[];
  /**
   * Whether the change has already taken effect. Later changes may then concern the same records, so they must go into
   * a later request.
   */
  readonly isSettled: boolean;
  readonly onStored: StoredCallback | undefined;
}

export interface ShareStateWriterOptions {
  readonly groupId: string;
  readonly partition: ShareTopicPartition;
  readonly persister: ShareStatePersister;
  /** The offset to which the offsets of {@link StateBatch} are relative. */
  readonly origin: Offset;
  readonly stateEpoch: number;
  /** The leader epoch in which the state was read. */
  readonly readEpoch: number;
  readonly leaderEpoch: () => number;
  readonly records: InFlightRecords;
  /**
   * If false, a record that waits for its dead letter is stored as AVAILABLE. The next leader then delivers it again,
   * and writes the letter if it is given up again.
   */
  readonly storesArchiving: () => boolean;
  /** The batches that the share coordinator has already. */
  readonly loaded: readonly StateBatch[];
}

/**
 * Stores the state changes of one share partition in order. One request is in flight at a time. Changes that arrive
 * meanwhile share the next request, so that many acknowledgements need few requests.
 */
export class ShareStateWriter {
  private readonly options: ShareStateWriterOptions;
  private waiting: PendingWrite[] = [];
  private isWriting = false;
  /** The start offset of the last request. */
  private sentStart: Offset;
  /** The last state that the share coordinator confirmed. `end` is the offset after its last record. */
  private confirmed: { readonly start: Offset; readonly end: Offset; readonly leaderEpoch: number };

  constructor(options: ShareStateWriterOptions) {
    this.options = options;
    const { origin, loaded, readEpoch } = options;
    this.sentStart = origin;
    const end = add64(origin, (loaded.at(-1)?.last ?? -1) + 1);
    this.confirmed = { start: origin, end, leaderEpoch: readEpoch };
  }

  get isIdle(): boolean {
    return !this.isWriting && this.waiting.length === 0;
  }

  /** Stores a change that takes effect when `onStored` is called without an error. */
  write(batches: readonly StateBatch[], onStored: StoredCallback): void {
    this.waiting.push({ batches, isSettled: false, onStored });
    this.writeNext();
  }

  /** Stores a change that has taken effect already. */
  writeSettled(batches: readonly StateBatch[], onStored?: StoredCallback): void {
    this.waiting.push({ batches, isSettled: true, onStored });
    this.writeNext();
  }

  /**
   * Whether the stored state is no longer this writer's: the group's offsets were reset or deleted. Two resets can have
   * the same state epoch, so the offsets are compared, too. Returns false if the share coordinator does not answer.
   */
  async isReplaced(): Promise<boolean> {
    const { stateEpoch } = this.options;
    // A read with a newer leader epoch would fence a write that is in flight.
    const { start, end, leaderEpoch } = this.confirmed;
    const stored = await this.read(leaderEpoch);
    // A reset stores the current leader epoch. So does the read that precedes this leader's first write in that epoch.
    if (stored?.errorCode === Errors.FENCED_LEADER_EPOCH)
      return !this.isWriting && leaderEpoch === this.confirmed.leaderEpoch;
    // INVALID_REQUEST: the coordinator has no state of the partition.
    if (stored?.errorCode !== Errors.NONE) return stored?.errorCode === Errors.INVALID_REQUEST;
    const { startOffset, stateBatches } = stored;
    const isOwnStart = startOffset >= start && startOffset <= this.sentStart;
    return stored.stateEpoch !== stateEpoch || !isOwnStart || endOf(startOffset, stateBatches) < end;
  }

  private async read(leaderEpoch: number) {
    const { groupId, persister } = this.options;
    const { topicId, partition } = this.options.partition;
    const { results } = await persister.read({
      groupId,
      topics: [{ topicId, partitions: [{ partition, leaderEpoch }] }],
    });
    return results[0]?.partitions[0];
  }

  private writeNext(): void {
    if (this.isWriting || this.waiting.length === 0) return;
    const settledAt = this.waiting.findIndex(({ isSettled }) => isSettled);
    const writes = this.waiting.splice(0, settledAt < 0 ? this.waiting.length : settledAt + 1);
    this.isWriting = true;
    void this.send(writes.flatMap(({ batches }) => batches)).then(error => {
      this.isWriting = false;
      for (const { onStored } of writes) onStored?.(error);
      this.writeNext();
    });
  }

  private async send(changes: readonly StateBatch[]): Promise<KafkaError | undefined> {
    const { groupId, partition, persister, origin, stateEpoch, records, storesArchiving } = this.options;
    const leaderEpoch = this.options.leaderEpoch();
    const { startOffset, deliveryCompleteCount } = records;
    if (leaderEpoch > this.confirmed.leaderEpoch) {
      // Only a read stores the epoch. Without it, the next leader would take the records of this epoch for lost ones.
      const refusal = persisterError(await this.read(leaderEpoch));
      if (refusal !== undefined) return refusal;
      this.confirmed = { ...this.confirmed, leaderEpoch };
    }
    const start = (this.sentStart = add64(origin, startOffset));
    const stateBatches = changes
      .filter(({ last }) => last >= startOffset)
      .map(({ first, last, state, deliveryCount }) => ({
        firstOffset: add64(origin, Math.max(first, startOffset)),
        lastOffset: add64(origin, last),
        deliveryState: state !== RecordState.ARCHIVING || storesArchiving() ? state : RecordState.AVAILABLE,
        deliveryCount,
      }));
    const { results } = await persister.write({
      groupId,
      topics: [
        {
          topicId: partition.topicId,
          partitions: [
            {
              partition: partition.partition,
              stateEpoch,
              leaderEpoch,
              startOffset: start,
              deliveryCompleteCount,
              stateBatches,
            },
          ],
        },
      ],
    });
    const error = persisterError(results[0]?.partitions[0]);
    if (error !== undefined) return error;
    this.confirmed = { start, end: max64(this.confirmed.end, endOf(start, stateBatches)), leaderEpoch };
    return undefined;
  }
}

/** The offset after the last record of `batches`, and at least `start`. */
function endOf(start: Offset, batches: readonly { readonly lastOffset: Offset }[]): Offset {
  return batches.reduce((end, { lastOffset }) => max64(end, add64(lastOffset, 1)), start);
}

const RETRIED_ELSEWHERE: ReadonlySet<number> = new Set([
  Errors.NOT_COORDINATOR,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
]);
const FENCED: ReadonlySet<number> = new Set([Errors.FENCED_LEADER_EPOCH, Errors.FENCED_STATE_EPOCH]);
const TOLD: ReadonlySet<number> = new Set([Errors.GROUP_ID_NOT_FOUND, Errors.UNKNOWN_TOPIC_OR_PARTITION]);

/** Maps a share coordinator's error to the one that Kafka returns to consumers; `undefined` if there is no error. */
export function persisterError(
  result: { readonly errorCode: number; readonly errorMessage: string | null } | undefined,
): KafkaError | undefined {
  if (result === undefined)
    return new KafkaError(
      Errors.UNKNOWN_SERVER_ERROR,
      'the share coordinator did not answer for the partition',
    );
  const { errorCode, errorMessage } = result;
  if (errorCode === Errors.NONE) return undefined;
  const message = errorMessage ?? undefined;
  if (RETRIED_ELSEWHERE.has(errorCode)) return new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE, message);
  if (FENCED.has(errorCode)) return new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, message);
  return new KafkaError(TOLD.has(errorCode) ? errorCode : Errors.UNKNOWN_SERVER_ERROR, message);
}
