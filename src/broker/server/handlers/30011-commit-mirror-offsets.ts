import { COMMIT_MIRROR_OFFSETS } from '../../../common/protocol/messages/30011-commit-mirror-offsets.ts';
import { defineHandler } from './handler.ts';

/** CommitMirrorOffsets, 0: gives groups the offsets that they have at the source of a mirror. */
export const commitMirrorOffsets = defineHandler({
  ...COMMIT_MIRROR_OFFSETS,
  authorize: ['ClusterAction Cluster'],
  handle: async (_context, request, broker) => ({ groups: await broker.mirrors.commitOffsets(request) }),
});
