import { FETCH_SNAPSHOT } from '../../../common/protocol/messages/59-fetch-snapshot.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * FetchSnapshot, 0 and 1: a part of a snapshot of the metadata log (KIP-630). v1 directory id, and where the leader is.
 */
export const fetchSnapshot = defineControllerHandler({
  ...FETCH_SNAPSHOT,
  authorize: ['ClusterAction Cluster'],
  handle: (context, request, { raft }) => raft.handleFetchSnapshot(request, context),
});
