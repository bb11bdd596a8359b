import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import { READ_SHARE_GROUP_STATE } from '../../../common/protocol/messages/84-read-share-group-state.ts';
import { defineHandler } from './handler.ts';

/**
 * ReadShareGroupState, v0: a partition's leader loads a share group's delivery state (KIP-932).
 *
 * See {@link ShareCoordinator.read}.
 */
export const readShareGroupState = defineHandler({
  ...READ_SHARE_GROUP_STATE,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, request, broker) => broker.shareCoordinator.read(request),
  failure: (request, errorCode, message) => failedAnswer('read', request, errorCode, message),
});
