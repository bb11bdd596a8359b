import { STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE } from '../../../common/protocol/messages/93-streams-group-topology-description-update.ts';
import { requireGroupProtocol } from './group-protocols.ts';
import { defineHandler } from './handler.ts';

/**
 * StreamsGroupTopologyDescriptionUpdate, v0: a member sends the description of its topology after a heartbeat has asked
 * for it (KIP-1331).
 */
export const streamsGroupTopologyDescriptionUpdate = defineHandler({
  ...STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE,
  authorize: ['Read Group'],
  async handle(_context, request, broker, rights) {
    requireGroupProtocol('streams', broker);
    rights.require('Read Group', request.groupId);
    broker.groupCoordinator.updateTopologyDescription(request);
    return {};
  },
});
