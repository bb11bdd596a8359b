import { Errors } from '../../../common/protocol/errors.ts';
import { CREATE_ACLS } from '../../../common/protocol/messages/30-create-acls.ts';
import { checkAuthorizer } from './check-authorizer.ts';
import { defineControllerHandler } from './handler.ts';

/** CreateAcls, 0 to 3. v1 adds prefixed ACLs; v2 is flexible; v3 has resources of type USER. */
export const createAcls = defineControllerHandler({
  ...CREATE_ACLS,
  authorize: ['Alter Cluster'],
  async handle(context, { creations }, services) {
    const authorizer = checkAuthorizer(services);
    const results = await services.controller.createAcls(
      creations.map(({ resourcePatternType, ...acl }) => ({ ...acl, patternType: resourcePatternType })),
    );
    return {
      results: results.map(({ error, changed }) => {
        for (const acl of changed) authorizer.logAclChange(context, 'created', acl);
        return error === undefined
          ? { errorCode: Errors.NONE }
          : { errorCode: error.code, errorMessage: error.message };
      }),
    };
  },
  failure: ({ creations }, errorCode, errorMessage) => ({
    results: creations.map(() => ({ errorCode, errorMessage })),
  }),
});
