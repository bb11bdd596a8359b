import { filterProblem } from '../../controller/access/acl-control-manager.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_ACLS } from '../../../common/protocol/messages/29-describe-acls.ts';
import { matchesAcl } from '../../../common/security/acl/acl-filter.ts';
import { checkAuthorizer } from './check-authorizer.ts';
import { defineNodeHandler } from './handler.ts';

/**
 * DescribeAcls, 0 to 3: the ACLs that match a filter, by resource. v0 knows literal ones only; v1 prefixed ones; v2 is
 * flexible; v3 has resources of type USER.
 */
export const describeAcls = defineNodeHandler({
  ...DESCRIBE_ACLS,
  authorize: ['Describe Cluster'],
  handle(_context, filter, node) {
    checkAuthorizer(node);
    const problem = filterProblem(filter);
    if (problem !== undefined) throw problem;
    const matching = [...node.metadata().acls.acls.values()].filter(acl => matchesAcl(filter, acl));
    const resources = Map.groupBy(
      matching,
      acl => `${acl.resourceType}:${acl.patternType}:${acl.resourceName}`,
    );
    return {
      errorCode: Errors.NONE,
      resources: Array.from(resources.values(), acls => {
        const { resourceType, resourceName, patternType } = acls[0]!;
        return {
          resourceType,
          resourceName,
          patternType,
          acls: acls.map(({ principal, host, operation, permissionType }) => {
            return { principal, host, operation, permissionType };
          }),
        };
      }),
    };
  },
});
