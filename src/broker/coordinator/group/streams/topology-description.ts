import { Errors, invalidRequest, KafkaError } from '../../../../common/protocol/errors.ts';
import type { StreamsGroupTopologyDescriptionUpdateRequest } from '../../../../common/protocol/messages/93-streams-group-topology-description-update.ts';
import { refuseEmpty } from '../modern/heartbeat-validation.ts';

export type TopologyDescription = StreamsGroupTopologyDescriptionUpdateRequest['topologyDescription'];
type DescriptionNode = TopologyDescription['subtopologies'][number]['nodes'][number];

/** The `topologyDescriptionStatus` of a described group. */
export const DescriptionStatus = { NOT_REQUESTED: 0, NOT_STORED: 1, AVAILABLE: 3 } as const;

const NodeType = { SOURCE: 1, PROCESSOR: 2, SINK: 3 } as const;
const NODE_TYPES: readonly number[] = Object.values(NodeType);
/** The maximum size of a description, in characters of JSON. */
const CHARACTERS_MAX = 1_000_000;

/** Throws `INVALID_REQUEST`, and `STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED` for one that is too large to be kept. */
export function validateDescription(request: StreamsGroupTopologyDescriptionUpdateRequest): void {
  refuseEmpty(request.memberId, 'MemberId');
  refuseEmpty(request.groupId, 'GroupId');
  const { subtopologies, globalStores } = request.topologyDescription;
  for (const { nodes } of subtopologies) nodes.forEach(refuseUnknownType);
  for (const { source, processor } of globalStores) {
    refuseUnknownType(source);
    refuseUnknownType(processor);
    if (source.nodeType !== NodeType.SOURCE || processor.nodeType !== NodeType.PROCESSOR)
      throw invalidRequest('Global store must be composed of a source and a processor node.');
  }
  if (JSON.stringify(request.topologyDescription).length > CHARACTERS_MAX) {
    throw new KafkaError(
      Errors.STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED,
      `The description has more than ${CHARACTERS_MAX} characters.`,
    );
  }
}

function refuseUnknownType({ nodeType }: DescriptionNode): void {
  if (!NODE_TYPES.includes(nodeType)) throw invalidRequest(`Unknown topology node type: ${nodeType}`);
}
