import { Errors } from '../../../common/protocol/errors.ts';
import { LEAVE_GROUP } from '../../../common/protocol/messages/13-leave-group.ts';
import { defineHandler } from './handler.ts';

/** The first version in which several members can leave at once. */
const MEMBERS_MIN_VERSION = 3;

/**
 * LeaveGroup, v0 to v5. v1 adds the throttle time, v3 several members and static ones, v4 is flexible, v5 has reasons.
 */
export const leaveGroup = defineHandler({
  ...LEAVE_GROUP,
  authorize: ['Read Group'],
  handle({ apiVersion }, request, broker, rights) {
    rights.require('Read Group', request.groupId);
    if (apiVersion >= MEMBERS_MIN_VERSION) return broker.groupCoordinator.leaveGroup(request);
    const members = [{ memberId: request.memberId, groupInstanceId: null, reason: null }];
    return broker.groupCoordinator.leaveGroup({ ...request, members }).then(answer => ({
      errorCode: answer.errorCode || answer.members?.[0]?.errorCode || Errors.NONE,
    }));
  },
});
