import type { Message } from '../../../../common/protocol/schema.ts';
import {
  StreamsGroupCurrentMemberAssignmentKey,
  StreamsGroupCurrentMemberAssignmentValue,
  StreamsGroupMemberMetadataKey,
  StreamsGroupMemberMetadataValue,
  StreamsGroupMetadataKey,
  StreamsGroupMetadataValue,
  StreamsGroupTargetAssignmentMemberKey,
  StreamsGroupTargetAssignmentMemberValue,
  StreamsGroupTargetAssignmentMetadataKey,
  StreamsGroupTargetAssignmentMetadataValue,
  StreamsGroupTopologyKey,
  StreamsGroupTopologyValue,
} from '../../../../common/protocol/records/group-records.ts';
import type { RecordOf } from './record-of.ts';

/** The records of groups of the streams protocol (KIP-1071). */
export type StreamsGroupRecord =
  | RecordOf<'streams-group', StreamsGroupMetadataKey, StreamsGroupMetadataValue>
  | RecordOf<'streams-topology', StreamsGroupTopologyKey, StreamsGroupTopologyValue>
  | RecordOf<'streams-member', StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue>
  | RecordOf<
      'streams-target',
      StreamsGroupTargetAssignmentMetadataKey,
      StreamsGroupTargetAssignmentMetadataValue
    >
  | RecordOf<
      'streams-member-target',
      StreamsGroupTargetAssignmentMemberKey,
      StreamsGroupTargetAssignmentMemberValue
    >
  | RecordOf<
      'streams-member-assignment',
      StreamsGroupCurrentMemberAssignmentKey,
      StreamsGroupCurrentMemberAssignmentValue
    >;

/** All are written in version 0. */
export const STREAMS_GROUP_MESSAGES: Readonly<
  Record<StreamsGroupRecord['type'], { readonly key: Message; readonly value: Message }>
> = {
  'streams-group': { key: StreamsGroupMetadataKey, value: StreamsGroupMetadataValue },
  'streams-topology': { key: StreamsGroupTopologyKey, value: StreamsGroupTopologyValue },
  'streams-member': { key: StreamsGroupMemberMetadataKey, value: StreamsGroupMemberMetadataValue },
  'streams-target': {
    key: StreamsGroupTargetAssignmentMetadataKey,
    value: StreamsGroupTargetAssignmentMetadataValue,
  },
  'streams-member-target': {
    key: StreamsGroupTargetAssignmentMemberKey,
    value: StreamsGroupTargetAssignmentMemberValue,
  },
  'streams-member-assignment': {
    key: StreamsGroupCurrentMemberAssignmentKey,
    value: StreamsGroupCurrentMemberAssignmentValue,
  },
};
