import { DRAIN_NODES } from '../../../common/protocol/messages/30012-drain-nodes.ts';
import { defineControllerHandler } from './handler.ts';

/** DrainNodes, 0: drains nodes if the cluster can spare them, or ends their drain. Nodes may ask too. */
export const drainNodes = defineControllerHandler({
  ...DRAIN_NODES,
  authorize: ['Alter Cluster', 'ClusterAction Cluster'],
  handle(_context, request, { controller }, rights) {
    if (!rights.allowsQuietly('ClusterAction Cluster')) rights.require('Alter Cluster');
    return controller.healer.drainNodes(request);
  },
});
