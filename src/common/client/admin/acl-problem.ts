import { canonicalAddress } from '../../base/text/ip-address.ts';
import {
  type Acl,
  AclOperationCode,
  AclResourceType,
  nameIn,
  PatternType,
  WILDCARD,
} from '../../security/acl/acl.ts';
import { parseAddressRange } from '../../security/acl/address-range.ts';
import { operationName, OPERATIONS_OF } from './acl-names.ts';

/** Says why an ACL cannot do what its author means. Brokers accept most such ACLs, and never apply them. */
export function problemOfAcl({
  resourceType,
  resourceName,
  patternType,
  operation,
  host,
}: Acl): string | undefined {
  const possible = OPERATIONS_OF.get(resourceType)!;
  if (operation !== AclOperationCode.ALL && !possible.includes(operation)) {
    const type = nameIn(AclResourceType, resourceType).toLowerCase();
    return `there is no ${operationName(operation)} on a ${type}: only ${possible.map(operationName).join(', ')} and All`;
  }
  const meansAll = resourceName === WILDCARD && patternType === PatternType.LITERAL;
  if (resourceType === AclResourceType.TOPIC && resourceName.includes(WILDCARD) && !meansAll)
    return `no topic has * in its name. To match the beginning of names, leave it out of ${resourceName}, and use prefix`;
  if (host === WILDCARD) return undefined;
  // Brokers look up no names.
  if (!host.includes('/'))
    return canonicalAddress(host) === undefined
      ? `host ${host}: write the client's IP address, as 10.0.0.7`
      : undefined;
  try {
    parseAddressRange(host);
    return undefined;
  } catch (error) {
    if (error instanceof RangeError) return error.message;
    throw error;
  }
}
