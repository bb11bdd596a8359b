import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
} from '../../../common/protocol/messages/86-delete-share-group-state.ts';
import { defineHandler } from './handler.ts';

/**
 * DeleteShareGroupState, v0: deletes a share group's state for partitions (KIP-932).
 *
 * See {@link ShareCoordinator.delete}.
 */
export const deleteShareGroupState = defineHandler({
  request: DeleteShareGroupStateRequest,
  response: DeleteShareGroupStateResponse,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, request, broker) => broker.shareCoordinator.delete(request),
  failure: (request, errorCode, message) => failedAnswer('delete', request, errorCode, message),
});
