import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';

export type GroupType = 'classic' | 'consumer' | 'share' | 'streams';

/** The error for a group that does not exist. */
export function groupNotFound(groupId: string): KafkaError {
  return new KafkaError(Errors.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`);
}

/** The error for a group that is not of the type `wanted`. Its message names the type that the group has. */
export function groupOfOtherType(
  group: { readonly groupId: string; readonly type: GroupType },
  wanted: GroupType,
): KafkaError {
  return new KafkaError(
    Errors.GROUP_ID_NOT_FOUND,
    `Group ${group.groupId} is not a ${wanted} group. It is a ${group.type} group.`,
  );
}
