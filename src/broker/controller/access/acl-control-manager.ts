import { randomUuid } from '../../../common/base/uuid.ts';
import type { AccessControlEntry, AclsImage } from '../../metadata/image/acls-image.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { Errors, invalidRequest, KafkaError } from '../../../common/protocol/errors.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  aclKey,
  CLUSTER_NAME,
  nameIn,
  PatternType,
} from '../../../common/security/acl/acl.ts';
import { type AclFilter, matchesAcl, onlyMatchOf } from '../../../common/security/acl/acl-filter.ts';
import { parseAddressRange } from '../../../common/security/acl/address-range.ts';
import { atomicResult, type ControllerResult } from '../controller-result.ts';

/** How many ACLs one request may create or delete. */
const MAX_RECORDS = 10_000;
/** Limits the response: it repeats an ACL for each matching filter, so a short request could get a huge response. */
const MATCHES_MAX = 10 * MAX_RECORDS;

/** The result for one ACL or one filter of a request. */
export interface AclResult {
  readonly error: KafkaError | undefined;
  /** The ACLs that were created or deleted. */
  readonly changed: readonly Acl[];
}

/** Creates and deletes ACLs. The ACLs of one request succeed or fail independently. */
export class AclControlManager {
  private readonly random: Random;

  constructor(random: Random) {
    this.random = random;
  }

  /**
   * Returns one result for each of `acls`. An existing ACL succeeds without a record. Errors per ACL: INVALID_REQUEST
   * for an invalid ACL, UNSUPPORTED_VERSION for an address range before metadata.version 32. For the whole request:
   * POLICY_VIOLATION for more than {@link MAX_RECORDS} ACLs.
   */
  createAcls(image: MetadataImage, acls: readonly Acl[]): ControllerResult<AclResult[]> {
    const records: MetadataRecord[] = [];
    const created = new Set<string>();
    const results = acls.map((acl): AclResult => {
      const error = aclProblem(image, acl);
      const key = aclKey(acl);
      if (error !== undefined || image.acls.idOf(acl) !== undefined || created.has(key)) {
        return { error, changed: [] };
      }
      created.add(key);
      const id = randomUuid(size => this.random.bytes(size));
      records.push(metadataRecord('AccessControlEntryRecord', { ...acl, id }));
      return { error, changed: [acl] };
    });
    if (records.length > MAX_RECORDS) {
      const text = `a request may create ${MAX_RECORDS} ACLs: split it`;
      throw new KafkaError(Errors.POLICY_VIOLATION, text);
    }
    return atomicResult(records, results);
  }

  /**
   * Returns one result for each of `filters`, with all ACLs that it matches. INVALID_REQUEST for an invalid filter, and
   * for the whole request if it deletes more than {@link MAX_RECORDS} ACLs.
   */
  deleteAcls({ acls }: MetadataImage, filters: readonly AclFilter[]): ControllerResult<AclResult[]> {
    const errors = filters.map(filterProblem);
    const matches = matchesOf(acls, filters);
    const ids = new Set(matches.flatMap(found => found.map(({ id }) => id)));
    if (ids.size > MAX_RECORDS) throw tooManyMatches();
    const records = Array.from(ids, id => metadataRecord('RemoveAccessControlEntryRecord', { id }));
    return atomicResult(
      records,
      matches.map((changed, index) => ({ error: errors[index], changed })),
    );
  }
}

/**
 * Returns the matching ACLs of each filter. It scans the ACLs at most once, and compares a filter that names a resource
 * only with that resource's ACLs.
 */
function matchesOf(acls: AclsImage, filters: readonly AclFilter[]): AccessControlEntry[][] {
  const matches = filters.map((): AccessControlEntry[] => []);
  /** Filter indexes by resource name; null for the filters that must see every ACL. */
  const byName = new Map<string | null, number[]>();
  for (const [index, filter] of filters.entries()) {
    const only = onlyMatchOf(filter);
    if (only !== undefined) {
      const id = acls.idOf(only);
      if (id !== undefined) matches[index]!.push(acls.acls.get(id)!);
      continue;
    }
    const name = filter.patternTypeFilter === PatternType.MATCH ? null : filter.resourceNameFilter;
    const ofName = byName.get(name);
    if (ofName === undefined) byName.set(name, [index]);
    else ofName.push(index);
  }
  if (byName.size === 0) return matches;
  let left = MATCHES_MAX;
  for (const acl of acls.acls.values()) {
    for (const name of [acl.resourceName, null]) {
      for (const index of byName.get(name) ?? []) {
        if (!matchesAcl(filters[index]!, acl)) continue;
        if (--left < 0) throw tooManyMatches();
        matches[index]!.push(acl);
      }
    }
  }
  return matches;
}

function tooManyMatches(): KafkaError {
  return invalidRequest(`a request may delete ${MAX_RECORDS} ACLs: narrow its filters`);
}

/** Why `acl` cannot be created, if there is a reason. */
export function aclProblem({ features }: MetadataImage, acl: Acl): KafkaError | undefined {
  const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = acl;
  if (!isOneOf(AclResourceType, resourceType) || resourceType === AclResourceType.ANY) {
    return invalidRequest(`an ACL cannot be for resource type ${nameIn(AclResourceType, resourceType)}`);
  }
  if (resourceName === '') return invalidRequest('the resource has no name');
  if (resourceType === AclResourceType.CLUSTER && resourceName !== CLUSTER_NAME) {
    return invalidRequest(`the cluster is called ${CLUSTER_NAME}, as a resource of ACLs`);
  }
  if (patternType !== PatternType.LITERAL && patternType !== PatternType.PREFIXED) {
    return invalidRequest(`an ACL cannot have the pattern type ${nameIn(PatternType, patternType)}`);
  }
  if (!isOneOf(AclOperationCode, operation) || operation === AclOperationCode.ANY) {
    return invalidRequest(`an ACL cannot be for operation ${nameIn(AclOperationCode, operation)}`);
  }
  if (permissionType !== AclPermission.ALLOW && permissionType !== AclPermission.DENY) {
    return invalidRequest(`an ACL allows or denies: ${nameIn(AclPermission, permissionType)} is neither`);
  }
  if (!principal.includes(':'))
    return invalidRequest(`'${principal}' is no principal: write it as User:name`);
  return hostProblem(host, metadataVersionSupports.cidrAcls(features.metadataVersion));
}

function hostProblem(host: string, takesRanges: boolean): KafkaError | undefined {
  if (host === '') return invalidRequest('the host is empty: * stands for all');
  if (!host.includes('/')) return undefined;
  if (!takesRanges) {
    const text = 'a range of addresses as the host of an ACL needs metadata.version 32 (4.4-IV1) or later';
    return new KafkaError(Errors.UNSUPPORTED_VERSION, text);
  }
  try {
    parseAddressRange(host);
    return undefined;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return invalidRequest(error.message);
  }
}

/** Returns an error if the filter has an unknown resource type, pattern type, operation or permission. */
export function filterProblem(filter: AclFilter): KafkaError | undefined {
  const { resourceTypeFilter, patternTypeFilter, operation, permissionType } = filter;
  const isKnown =
    isOneOf(AclResourceType, resourceTypeFilter) &&
    isOneOf(PatternType, patternTypeFilter) &&
    isOneOf(AclOperationCode, operation) &&
    isOneOf(AclPermission, permissionType);
  if (isKnown) return undefined;
  return invalidRequest(
    'the filter has a resource type, pattern type, operation or permission that there is not',
  );
}

function isOneOf(table: Readonly<Record<string, number>>, code: number): boolean {
  return Object.values(table).includes(code);
}
