import type {
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
} from '../../protocol/messages/83-initialize-share-group-state.ts';
import type {
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
} from '../../protocol/messages/84-read-share-group-state.ts';
import type {
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse,
} from '../../protocol/messages/85-write-share-group-state.ts';
import type {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
} from '../../protocol/messages/86-delete-share-group-state.ts';
import type {
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
} from '../../protocol/messages/87-read-share-group-state-summary.ts';

/**
 * What share groups know of their partitions, wherever its coordinator is: which records are delivered, and how often.
 *
 * A call asks the coordinator of each partition, again if it moves, and answers for every partition that was asked for:
 * errors are in the answer, and none of the calls rejects.
 */
export interface ShareStatePersister {
  /** A group begins with a partition at an offset; -1 leaves that to the partition's leader. */
  initialize(request: InitializeShareGroupStateRequest): Promise<InitializeShareGroupStateResponse>;
  read(request: ReadShareGroupStateRequest): Promise<ReadShareGroupStateResponse>;
  write(request: WriteShareGroupStateRequest): Promise<WriteShareGroupStateResponse>;
  delete(request: DeleteShareGroupStateRequest): Promise<DeleteShareGroupStateResponse>;
  readSummary(request: ReadShareGroupStateSummaryRequest): Promise<ReadShareGroupStateSummaryResponse>;
}
