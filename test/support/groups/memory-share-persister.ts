import type { Int64 } from '../../../src/common/base/int64.ts';
import type {
  PartitionIn,
  ShareStateRequest,
} from '../../../src/broker/coordinator/share-state/share-state-apis.ts';
import type { ShareStatePersister } from '../../../src/broker/coordinator/share-state/share-state-persister.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';

interface State {
  readonly stateEpoch: number;
  readonly startOffset: Int64;
  readonly deliveryCompleteCount: number;
}

/** Keeps the start offsets of share groups in memory, and fails when it is told to. */
export class MemorySharePersister implements ShareStatePersister {
  /** By `group:topicId:partition`. */
  readonly states = new Map<string, State>();
  /** The names of the calls, in their order. */
  readonly calls: string[] = [];
  /** The error of each call, for each partition. */
  errorCode: number = Errors.NONE;

  initialize(request: Parameters<ShareStatePersister['initialize']>[0]) {
    return this.forEach('initialize', request, (key, { stateEpoch, startOffset }) => {
      if (key !== '') this.states.set(key, { stateEpoch, startOffset, deliveryCompleteCount: 0 });
      return {};
    });
  }

  read(request: Parameters<ShareStatePersister['read']>[0]) {
    return this.forEach('read', request, key => {
      const { stateEpoch = -1, startOffset = -1 } = this.states.get(key) ?? {};
      return { stateEpoch, startOffset, stateBatches: [] };
    });
  }

  write(request: Parameters<ShareStatePersister['write']>[0]) {
    return this.forEach('write', request, (key, { stateEpoch, startOffset, deliveryCompleteCount }) => {
      if (key !== '') this.states.set(key, { stateEpoch, startOffset, deliveryCompleteCount });
      return {};
    });
  }

  delete(request: Parameters<ShareStatePersister['delete']>[0]) {
    return this.forEach('delete', request, key => {
      this.states.delete(key);
      return {};
    });
  }

  readSummary(request: Parameters<ShareStatePersister['readSummary']>[0]) {
    return this.forEach('readSummary', request, key => {
      const { stateEpoch = 0, startOffset = -1, deliveryCompleteCount = -1 } = this.states.get(key) ?? {};
      return { stateEpoch, leaderEpoch: 0, startOffset, deliveryCompleteCount };
    });
  }

  /** `operation` gets an empty key where it must not do anything. */
  private async forEach<Request extends ShareStateRequest, R extends object>(
    name: string,
    { groupId, topics }: Request,
    operation: (key: string, partition: PartitionIn<Request>) => R,
  ) {
    this.calls.push(name);
    const { errorCode } = this;
    return {
      results: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(each => ({
          partition: each.partition,
          errorCode,
          errorMessage: null,
          ...operation(errorCode === Errors.NONE ? `${groupId}:${topicId}:${each.partition}` : '', each),
        })),
      })),
    };
  }
}
