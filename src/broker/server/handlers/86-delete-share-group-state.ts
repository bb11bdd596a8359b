import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import { DELETE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/86-delete-share-group-state.ts';
import { defineHandler } from './handler.ts';

/**
 * DeleteShareGroupState, v0: deletes a share group's state for partitions (KIP-932).
 *
 * See {@link ShareCoordinator.delete}.
 */
export const deleteShareGroupState = defineHandler({
  ...DELETE_SHARE_GROUP_STATE,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, request, broker) => broker.shareCoordinator.delete(request),
  failure: (request, errorCode, message) => failedAnswer('delete', request, errorCode, message),
});
