import type {
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
} from '../../../common/protocol/messages/83-initialize-share-group-state.ts';
import type {
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
} from '../../../common/protocol/messages/84-read-share-group-state.ts';
import type {
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse,
} from '../../../common/protocol/messages/85-write-share-group-state.ts';
import type {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
} from '../../../common/protocol/messages/86-delete-share-group-state.ts';
import type {
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
} from '../../../common/protocol/messages/87-read-share-group-state-summary.ts';

/**
 * Access to the delivery state of share groups, on whichever broker its coordinator is.
 *
 * A call asks the coordinator of each partition, and asks again if the coordinator moves. It never rejects: the answer
 * has a result or an error for every requested partition.
 */
export interface ShareStatePersister {
  /** Creates or resets the state with a start offset. With -1, the partition's leader chooses the offset. */
  initialize(request: InitializeShareGroupStateRequest): Promise<InitializeShareGroupStateResponse>;
  read(request: ReadShareGroupStateRequest): Promise<ReadShareGroupStateResponse>;
  write(request: WriteShareGroupStateRequest): Promise<WriteShareGroupStateResponse>;
  delete(request: DeleteShareGroupStateRequest): Promise<DeleteShareGroupStateResponse>;
  readSummary(request: ReadShareGroupStateSummaryRequest): Promise<ReadShareGroupStateSummaryResponse>;
}
