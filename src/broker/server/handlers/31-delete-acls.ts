import { Errors } from '../../../common/protocol/errors.ts';
import { DELETE_ACLS } from '../../../common/protocol/messages/31-delete-acls.ts';
import { checkAuthorizer } from './check-authorizer.ts';
import { defineControllerHandler } from './handler.ts';

/** DeleteAcls, 0 to 3: deletes all ACLs that match one of the filters. The versions are the same as for CreateAcls. */
export const deleteAcls = defineControllerHandler({
  ...DELETE_ACLS,
  authorize: ['Alter Cluster'],
  async handle(context, { filters }, services) {
    const authorizer = checkAuthorizer(services);
    const results = await services.controller.deleteAcls(filters);
    return {
      filterResults: results.map(({ error, changed }) => ({
        errorCode: error?.code ?? Errors.NONE,
        errorMessage: error?.message ?? null,
        matchingAcls: changed.map(acl => {
          authorizer.logAclChange(context, 'deleted', acl);
          const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = acl;
          return {
            errorCode: Errors.NONE,
            errorMessage: null,
            resourceType,
            resourceName,
            patternType,
            principal,
            host,
            operation,
            permissionType,
          };
        }),
      })),
    };
  },
  failure: ({ filters }, errorCode, errorMessage) => ({
    filterResults: filters.map(() => ({ errorCode, errorMessage, matchingAcls: [] })),
  }),
});
