import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import { INITIALIZE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/83-initialize-share-group-state.ts';
import { defineHandler } from './handler.ts';

/**
 * InitializeShareGroupState, v0: creates or resets a share group's state for partitions (KIP-932).
 *
 * See {@link ShareCoordinator.initialize}.
 */
export const initializeShareGroupState = defineHandler({
  ...INITIALIZE_SHARE_GROUP_STATE,
  authorize: ['ClusterAction Cluster'],
  handle: ({ software }, request, broker) =>
    broker.shareCoordinator.initialize(request, software?.name === SOFTWARE_NAME),
  failure: (request, errorCode, message) => failedAnswer('initialize', request, errorCode, message),
});
