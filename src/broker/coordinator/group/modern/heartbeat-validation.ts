import { invalidRequest } from '../../../../common/protocol/errors.ts';

/** Throws `INVALID_REQUEST` for a blank string. Null is allowed. */
export function refuseEmpty(value: string | null, name: string): void {
  if (value?.trim() === '') throw invalidRequest(`${name} can't be empty.`);
}

/** Throws `INVALID_REQUEST` if the group id, instance id or rack id of a heartbeat is blank. */
export function refuseEmptyIds(request: {
  readonly groupId: string;
  readonly instanceId?: string | null;
  readonly rackId: string | null;
}): void {
  refuseEmpty(request.groupId, 'GroupId');
  refuseEmpty(request.instanceId ?? null, 'InstanceId');
  refuseEmpty(request.rackId, 'RackId');
}
