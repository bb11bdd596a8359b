import {
  ShareGroupCurrentMemberAssignmentKey,
  ShareGroupCurrentMemberAssignmentValue,
  ShareGroupMemberMetadataKey,
  ShareGroupMemberMetadataValue,
  ShareGroupMetadataKey,
  ShareGroupMetadataValue,
  ShareGroupStatePartitionMetadataKey,
  ShareGroupStatePartitionMetadataValue,
  ShareGroupTargetAssignmentMemberKey,
  ShareGroupTargetAssignmentMemberValue,
  ShareGroupTargetAssignmentMetadataKey,
  ShareGroupTargetAssignmentMetadataValue,
} from '../../../../common/protocol/records/group-records.ts';
import type { Message } from '../../../../common/protocol/schema.ts';
import type { RecordOf } from './record-of.ts';

/** The records of share groups (KIP-932). */
export type ShareGroupRecord =
  | RecordOf<'share-group', ShareGroupMetadataKey, ShareGroupMetadataValue>
  | RecordOf<'share-member', ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue>
  | RecordOf<'share-target', ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue>
  | RecordOf<
      'share-member-target',
      ShareGroupTargetAssignmentMemberKey,
      ShareGroupTargetAssignmentMemberValue
    >
  | RecordOf<
      'share-member-assignment',
      ShareGroupCurrentMemberAssignmentKey,
      ShareGroupCurrentMemberAssignmentValue
    >
  | RecordOf<
      'share-state-topics',
      ShareGroupStatePartitionMetadataKey,
      ShareGroupStatePartitionMetadataValue
    >;

/** All are written in version 0. */
export const SHARE_GROUP_MESSAGES: Readonly<
  Record<ShareGroupRecord['type'], { readonly key: Message; readonly value: Message }>
> = {
  'share-group': { key: ShareGroupMetadataKey, value: ShareGroupMetadataValue },
  'share-member': { key: ShareGroupMemberMetadataKey, value: ShareGroupMemberMetadataValue },
  'share-target': {
    key: ShareGroupTargetAssignmentMetadataKey,
    value: ShareGroupTargetAssignmentMetadataValue,
  },
  'share-member-target': {
    key: ShareGroupTargetAssignmentMemberKey,
    value: ShareGroupTargetAssignmentMemberValue,
  },
  'share-member-assignment': {
    key: ShareGroupCurrentMemberAssignmentKey,
    value: ShareGroupCurrentMemberAssignmentValue,
  },
  'share-state-topics': {
    key: ShareGroupStatePartitionMetadataKey,
    value: ShareGroupStatePartitionMetadataValue,
  },
};
