import { failedAnswer } from '../../coordinator/share-state/share-state-apis.ts';
import { READ_SHARE_GROUP_STATE_SUMMARY } from '../../../common/protocol/messages/87-read-share-group-state-summary.ts';
import { defineHandler } from './handler.ts';

/**
 * ReadShareGroupStateSummary, v0 and v1: a share group's start offsets and epochs (KIP-932). v1 has the number of
 * records that need no more delivery (KIP-1226).
 *
 * See {@link ShareCoordinator.readSummary}.
 */
export const readShareGroupStateSummary = defineHandler({
  ...READ_SHARE_GROUP_STATE_SUMMARY,
  authorize: ['ClusterAction Cluster'],
  handle: (_context, request, broker) => broker.shareCoordinator.readSummary(request),
  failure: (request, errorCode, message) => failedAnswer('readSummary', request, errorCode, message),
});
