import { Errors } from '../../../../src/common/protocol/errors.ts';
import type { ShareStatePersister } from '../../../../src/broker/coordinator/share-state/share-state-persister.ts';

interface StoredState {
  stateEpoch: number;
  leaderEpoch: number;
  startOffset: number;
  deliveryCompleteCount: number;
  /** State and delivery count by offset. */
  readonly records: Map<number, readonly [state: number, deliveryCount: number]>;
}

/** Keeps the state of share groups in memory. A test can hold answers back and have writes fail. */
export class MemoryPersister implements ShareStatePersister {
  readonly states = new Map<string, StoredState>();
  /** The error code of the next writes. */
  failure: number = Errors.NONE;
  /** Writes are stored, but not answered before {@link answer} is called. */
  isHeld = false;
  writeCount = 0;
  /** The highest leader epoch that has read each state. As in the share coordinator, it survives `initialize`. */
  private readonly fences = new Map<string, number>();
  private readonly held: (() => void)[] = [];

  state(groupId: string, topicId: string, partition = 0): StoredState | undefined {
    return this.states.get(`${groupId}/${topicId}/${partition}`);
  }

  answer(): void {
    this.isHeld = false;
    for (const resolve of this.held.splice(0)) resolve();
  }

  async initialize({ groupId, topics }: Parameters<ShareStatePersister['initialize']>[0]) {
    const results = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition, stateEpoch, startOffset }) => {
        const state = { stateEpoch, leaderEpoch: 0, deliveryCompleteCount: 0, records: new Map() };
        if (this.failure === Errors.NONE)
          this.states.set(`${groupId}/${topicId}/${partition}`, {
            ...state,
            startOffset: Number(startOffset),
          });
        return { partition, errorCode: this.failure, errorMessage: null };
      }),
    }));
    return { results };
  }

  async delete(): Promise<never> {
    throw new Error('the leader of a partition does not delete its state');
  }

  async readSummary({ groupId, topics }: Parameters<ShareStatePersister['readSummary']>[0]) {
    const results = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => {
        const {
          stateEpoch = 0,
          leaderEpoch = 0,
          startOffset = -1,
          deliveryCompleteCount = -1,
        } = this.state(groupId, topicId, partition) ?? {};
        return {
          partition,
          errorCode: Errors.NONE,
          errorMessage: null,
          stateEpoch,
          leaderEpoch,
          startOffset,
          deliveryCompleteCount,
        };
      }),
    }));
    return { results };
  }

  async read({ groupId, topics }: Parameters<ShareStatePersister['read']>[0]) {
    return {
      results: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition, leaderEpoch }) => {
          const state = this.state(groupId, topicId, partition);
          const key = `${groupId}/${topicId}/${partition}`;
          const fence = this.fences.get(key) ?? 0;
          if (state !== undefined && leaderEpoch > fence) state.leaderEpoch = leaderEpoch;
          this.fences.set(key, Math.max(fence, leaderEpoch));
          const records = [...(state?.records ?? [])].filter(([offset]) => offset >= state!.startOffset);
          return {
            partition,
            errorCode: leaderEpoch < fence ? Errors.FENCED_LEADER_EPOCH : Errors.NONE,
            errorMessage: null,
            stateEpoch: state?.stateEpoch ?? 0,
            startOffset: state?.startOffset ?? -1,
            stateBatches: records
              .sort(([a], [b]) => a - b)
              .map(([offset, [deliveryState, deliveryCount]]) => {
                return { firstOffset: offset, lastOffset: offset, deliveryState, deliveryCount };
              }),
          };
        }),
      })),
    };
  }

  async write({ groupId, topics }: Parameters<ShareStatePersister['write']>[0]) {
    this.writeCount++;
    const errorCode = this.failure;
    const results = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(request => {
        const { partition, leaderEpoch, stateEpoch } = request;
        const answer = (code: number) => ({ partition, errorCode: code, errorMessage: null });
        if (errorCode !== Errors.NONE) return answer(errorCode);
        const key = `${groupId}/${topicId}/${partition}`;
        const known = this.states.get(key);
        if (known !== undefined && leaderEpoch < known.leaderEpoch) return answer(Errors.FENCED_LEADER_EPOCH);
        if (known !== undefined && stateEpoch < known.stateEpoch) return answer(Errors.FENCED_STATE_EPOCH);
        const records = known?.records ?? new Map<number, readonly [number, number]>();
        for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of request.stateBatches) {
          for (let offset = Number(firstOffset); offset <= Number(lastOffset); offset++)
            records.set(offset, [deliveryState, deliveryCount]);
        }
        // As in the share coordinator, a write never lowers the start offset.
        const startOffset = Math.max(Number(request.startOffset), known?.startOffset ?? -1);
        const { deliveryCompleteCount } = request;
        this.states.set(key, { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, records });
        return answer(Errors.NONE);
      }),
    }));
    if (this.isHeld) await new Promise<void>(resolve => this.held.push(resolve));
    return { results };
  }
}
