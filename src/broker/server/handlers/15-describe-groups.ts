import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_GROUPS } from '../../../common/protocol/messages/15-describe-groups.ts';
import { defineHandler } from './handler.ts';

/**
 * DescribeGroups, v0 to v6. v1 adds the throttle time, v3 authorized operations, v4 static members, v5 is flexible, v6
 * returns GROUP_ID_NOT_FOUND for a missing group.
 */
export const describeGroups = defineHandler({
  ...DESCRIBE_GROUPS,
  authorize: ['Describe Group'],
  async handle({ apiVersion, arrivedMs }, request, broker, rights) {
    const mayDescribe = rights.filter('Describe Group');
    const visible = request.groups.filter(groupId => mayDescribe?.(groupId) !== false);
    const hidden = request.groups.filter(groupId => mayDescribe?.(groupId) === false);
    const refusals = await broker.groupCoordinator.confirm(visible, arrivedMs);
    const groups = visible
      .map(groupId => {
        const errorCode = refusals.get(groupId)?.code;
        if (errorCode !== undefined) return { groupId, errorCode };
        return broker.groupCoordinator.describeGroups([groupId], apiVersion)[0]!;
      })
      .map((group, index) =>
        request.includeAuthorizedOperations && (group.errorCode ?? Errors.NONE) === Errors.NONE
          ? { ...group, authorizedOperations: rights.operationsOn('Group', visible[index]) }
          : group,
      );
    const errorCode = Errors.GROUP_AUTHORIZATION_FAILED;
    return { groups: [...groups, ...hidden.map(groupId => ({ groupId, errorCode }))] };
  },
  failure: (request, errorCode, message, { apiVersion }) => ({
    groups: request.groups.map(groupId => ({
      groupId,
      errorCode,
      errorMessage: apiVersion >= 6 ? message : null,
    })),
  }),
});
