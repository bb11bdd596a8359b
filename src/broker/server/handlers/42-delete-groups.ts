import { Errors } from '../../../common/protocol/errors.ts';
import { DELETE_GROUPS } from '../../../common/protocol/messages/42-delete-groups.ts';
import { defineHandler } from './handler.ts';

/** DeleteGroups, v0 to v3. v2 is flexible, v3 adds messages. */
export const deleteGroups = defineHandler({
  ...DELETE_GROUPS,
  authorize: ['Delete Group'],
  async handle(_context, request, broker, rights) {
    const mayDelete = rights.filter('Delete Group');
    const names = [...new Set(request.groupsNames)];
    const allowed = names.filter(groupId => mayDelete?.(groupId) !== false);
    const results = await broker.groupCoordinator.deleteGroups(allowed);
    const forbidden = names.filter(groupId => mayDelete?.(groupId) === false);
    const errorCode = Errors.GROUP_AUTHORIZATION_FAILED;
    return { results: [...results, ...forbidden.map(groupId => ({ groupId, errorCode }))] };
  },
  failure: (request, errorCode, errorMessage) => ({
    results: request.groupsNames.map(groupId => ({ groupId, errorCode, errorMessage })),
  }),
});
