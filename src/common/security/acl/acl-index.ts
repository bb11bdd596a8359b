import { addressBytes, canonicalAddress } from '../../base/text/ip-address.ts';
import type { Uuid } from '../../base/uuid.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  GROUP_PREFIX,
  isSameAcl,
  PatternType,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from './acl.ts';
import { type AddressRange, isInRange, parseAddressRange } from './address-range.ts';
import { PrefixTree } from './prefix-tree.ts';

/** The client of a request: its principal (`Type:name`) and its IP address. */
export interface AclClient {
  readonly principal: string;
  /** As {@link canonicalAddress} spells it. */
  readonly host: string;
  /** The names of the client's groups. */
  readonly groups?: readonly string[] | undefined;
}

/** The principals whose ACLs apply to the client. */
function principalsOf({ principal, groups }: AclClient): string[] {
  const principals = [principal, WILDCARD_PRINCIPAL];
  return groups === undefined ? principals : principals.concat(groups.map(group => GROUP_PREFIX + group));
}

function isMember({ groups }: AclClient, principal: string): boolean {
  if (groups === undefined || !principal.startsWith(GROUP_PREFIX)) return false;
  return groups.includes(principal.slice(GROUP_PREFIX.length));
}

/** The result of looking up the ACLs for an operation on a resource. */
export interface AclMatch {
  /** The ACL that decides: a DENY if there is one, else an ALLOW; `undefined` if none applies to the client. */
  readonly acl: Acl | undefined;
  /** Whether the resource has any ACL, for any principal. */
  readonly hasAcls: boolean;
}

/** An ACL, prepared for fast decisions. */
interface AclEntry {
  readonly acl: Acl;
  readonly isDeny: boolean;
  /** The bits of the operations that the ACL decides on. */
  readonly operations: number;
  /** The host of the ACL, with an address in the spelling of {@link AclClient.host}. */
  readonly host: string;
  /** Set if the host is an address range. */
  readonly range: AddressRange | undefined;
}

const { ALL, READ, WRITE, DELETE, ALTER, DESCRIBE, ALTER_CONFIGS, DESCRIBE_CONFIGS } = AclOperationCode;
/** An ALLOW for one of these also allows DESCRIBE. A DENY does not deny it. */
const IMPLYING_DESCRIBE: ReadonlySet<number> = new Set([READ, WRITE, DELETE, ALTER]);
const ALL_OPERATIONS = -1;

/** A pattern with more ACLs than this indexes them by principal and host. */
const UNSORTED_MAX = 16;

const NOTHING: AclMatch = { acl: undefined, hasAcls: false };

/** The ACLs of one pattern: a literal name, or a prefix. Most patterns have a few. */
class PatternAcls {
  private few: AclEntry[] = [];
  /** The ACLs by principal and {@link hostKey}, once the pattern has had many. {@link few} is empty then. */
  private byPrincipal: Map<string, Map<string, Set<AclEntry>>> | undefined;

  get isEmpty(): boolean {
    return this.few.length === 0 && (this.byPrincipal === undefined || this.byPrincipal.size === 0);
  }

  add(entry: AclEntry): void {
    if (this.byPrincipal !== undefined) {
      this.addSorted(this.byPrincipal, entry);
      return;
    }
    this.few.push(entry);
    if (this.few.length <= UNSORTED_MAX) return;
    this.byPrincipal = new Map();
    for (const each of this.few) this.addSorted(this.byPrincipal, each);
    this.few = [];
  }

  remove(entry: AclEntry): void {
    const { principal } = entry.acl;
    const byHost = this.byPrincipal?.get(principal);
    if (byHost === undefined) {
      this.few = this.few.filter(each => each !== entry);
      return;
    }
    removeFrom(byHost, hostKey(entry), entry);
    if (byHost.size === 0) this.byPrincipal!.delete(principal);
  }

  /** The DENY that applies, else `allowed`, else an ALLOW that applies. */
  find(client: AclClient, operation: number, allowed: AclEntry | undefined): AclEntry | undefined {
    const { byPrincipal } = this;
    if (byPrincipal === undefined) return decisive(this.few, client, operation, allowed);
    let found = allowed;
    for (const principal of principalsOf(client)) {
      const byHost = byPrincipal.get(principal);
      if (byHost === undefined) continue;
      for (const host of [client.host, WILDCARD, RANGES]) {
        const entries = byHost.get(host);
        if (entries === undefined) continue;
        found = decisive(entries, client, operation, found);
        if (found?.isDeny) return found;
      }
    }
    return found;
  }

  private addSorted(byPrincipal: Map<string, Map<string, Set<AclEntry>>>, entry: AclEntry): void {
    const { principal } = entry.acl;
    let byHost = byPrincipal.get(principal);
    if (byHost === undefined) byPrincipal.set(principal, (byHost = new Map()));
    addTo(byHost, hostKey(entry), entry);
  }
}

/** The host key of all ACLs with an address range. */
const RANGES = '/';

function hostKey({ host, range }: AclEntry): string {
  return range === undefined ? host : RANGES;
}

/** The first DENY among `entries` that applies, else `allowed`, else the first ALLOW that applies. */
function decisive(
  entries: Iterable<AclEntry>,
  client: AclClient,
  operation: number,
  allowed: AclEntry | undefined,
): AclEntry | undefined {
  let found = allowed;
  for (const entry of entries) {
    if ((entry.operations & (1 << operation)) === 0) continue;
    if (found !== undefined && !entry.isDeny) continue;
    if (!isFor(entry, client)) continue;
    if (entry.isDeny) return entry;
    found = entry;
  }
  return found;
}

function isFor({ acl: { principal }, host, range }: AclEntry, client: AclClient): boolean {
  if (principal !== client.principal && principal !== WILDCARD_PRINCIPAL && !isMember(client, principal))
    return false;
  if (host === WILDCARD || host === client.host) return true;
  return range !== undefined && isInRange(range, bytesOf(client.host));
}

const NO_BYTES = new Uint8Array();

function bytesOf(host: string): Uint8Array {
  try {
    return addressBytes(host);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return NO_BYTES;
  }
}

/** The ACLs for resources of one type. */
interface TypeAcls {
  readonly literal: Map<string, PatternAcls>;
  readonly prefixed: PrefixTree<PatternAcls>;
  /** Every ALLOW and DENY by {@link grantKey}, for checks that name no specific resource. */
  readonly grants: Map<string, Set<AclEntry>>;
}

function grantKey(isDeny: boolean, operation: number, principal: string): string {
  return `${isDeny ? 'deny' : 'allow'} ${operation} ${principal}`;
}

/**
 * The ACLs of a cluster, indexed so that a decision looks only at ACLs that can match: by the type of the
 * resource, its name, and the prefixes of its name.
 */
export class AclIndex {
  private readonly entries = new Map<Uuid, AclEntry>();
  private readonly types = new Map<number, TypeAcls>();

  get size(): number {
    return this.entries.size;
  }

  /** Adds an ACL, or puts it in the place of the one that had the id. */
  set(id: Uuid, acl: Acl): void {
    const before = this.entries.get(id);
    // A snapshot names every ACL again.
    if (before !== undefined && isSameAcl(before.acl, acl)) return;
    this.delete(id);
    const entry = entryOf(acl);
    this.entries.set(id, entry);
    const type = this.types.get(acl.resourceType) ?? this.addType(acl.resourceType);
    const patterns = patternsOf(type, acl);
    let pattern = patterns.get(acl.resourceName);
    if (pattern === undefined) patterns.set(acl.resourceName, (pattern = new PatternAcls()));
    pattern.add(entry);
    addTo(type.grants, grantKey(entry.isDeny, acl.operation, acl.principal), entry);
  }

  delete(id: Uuid): void {
    const entry = this.entries.get(id);
    if (entry === undefined) return;
    this.entries.delete(id);
    const { acl } = entry;
    const type = this.types.get(acl.resourceType)!;
    const patterns = patternsOf(type, acl);
    const pattern = patterns.get(acl.resourceName)!;
    pattern.remove(entry);
    if (pattern.isEmpty) patterns.delete(acl.resourceName);
    removeFrom(type.grants, grantKey(entry.isDeny, acl.operation, acl.principal), entry);
  }

  /** Looks up the deciding ACL. `operation` must be a concrete one, not ANY or ALL. */
  match(client: AclClient, operation: number, resourceType: number, resourceName: string): AclMatch {
    const type = this.types.get(resourceType);
    if (type === undefined) return NOTHING;
    let hasAcls = false;
    let found: AclEntry | undefined;
    const literal = type.literal.get(resourceName);
    if (literal !== undefined) {
      hasAcls = true;
      found = literal.find(client, operation, found);
      if (found?.isDeny) return { acl: found.acl, hasAcls };
    }
    const wildcard = resourceName === WILDCARD ? undefined : type.literal.get(WILDCARD);
    if (wildcard !== undefined) {
      hasAcls = true;
      found = wildcard.find(client, operation, found);
      if (found?.isDeny) return { acl: found.acl, hasAcls };
    }
    for (const prefixed of type.prefixed.prefixesOf(resourceName)) {
      hasAcls = true;
      found = prefixed.find(client, operation, found);
      if (found?.isDeny) break;
    }
    return hasAcls ? { acl: found?.acl, hasAcls } : NOTHING;
  }

  /**
   * Whether the client may do the operation to some resource of the type, whether or not there is one. Implied
   * operations do not count.
   */
  allowsSome(client: AclClient, operation: number, resourceType: number): boolean {
    const type = this.types.get(resourceType);
    if (type === undefined) return false;
    const deniedNames = new Set<string>();
    const deniedPrefixes = new PrefixTree<true>();
    for (const { acl } of grantsFor(type, client, operation, true)) {
      if (acl.patternType === PatternType.PREFIXED) deniedPrefixes.set(acl.resourceName, true);
      else if (acl.resourceName === WILDCARD) return false;
      else deniedNames.add(acl.resourceName);
    }
    for (const { acl } of grantsFor(type, client, operation, false)) {
      const isLiteral = acl.patternType === PatternType.LITERAL;
      if (isLiteral && acl.resourceName === WILDCARD) return true;
      if (isLiteral && deniedNames.has(acl.resourceName)) continue;
      if (deniedPrefixes.prefixesOf(acl.resourceName).length === 0) return true;
    }
    return false;
  }

  private addType(resourceType: number): TypeAcls {
    const type: TypeAcls = { literal: new Map(), prefixed: new PrefixTree(), grants: new Map() };
    this.types.set(resourceType, type);
    return type;
  }
}

function patternsOf(type: TypeAcls, acl: Acl): Map<string, PatternAcls> | PrefixTree<PatternAcls> {
  return acl.patternType === PatternType.PREFIXED ? type.prefixed : type.literal;
}

function* grantsFor(
  { grants }: TypeAcls,
  client: AclClient,
  operation: number,
  isDeny: boolean,
): Iterable<AclEntry> {
  for (const principal of new Set(principalsOf(client))) {
    for (const granted of [operation, ALL]) {
      for (const entry of grants.get(grantKey(isDeny, granted, principal)) ?? []) {
        if (isFor(entry, client)) yield entry;
      }
    }
  }
}

function entryOf(acl: Acl): AclEntry {
  const isDeny = acl.permissionType !== AclPermission.ALLOW;
  const host = canonicalAddress(acl.host) ?? acl.host;
  return { acl, isDeny, operations: operationsOf(acl.operation, isDeny), host, range: rangeOf(acl.host) };
}

function operationsOf(operation: number, isDeny: boolean): number {
  if (operation === ALL) return ALL_OPERATIONS;
  // An operation code from a later Kafka version matches no operation that this version checks.
  const own = operation < 31 ? 1 << operation : 0;
  if (isDeny) return own;
  if (IMPLYING_DESCRIBE.has(operation)) return own | (1 << DESCRIBE);
  return operation === ALTER_CONFIGS ? own | (1 << DESCRIBE_CONFIGS) : own;
}

/** As in Kafka, an ACL with an unparsable address range applies to no client. */
function rangeOf(host: string): AddressRange | undefined {
  if (!host.includes('/')) return undefined;
  try {
    return parseAddressRange(host);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

function addTo(sets: Map<string, Set<AclEntry>>, key: string, entry: AclEntry): void {
  const set = sets.get(key);
  if (set === undefined) sets.set(key, new Set([entry]));
  else set.add(entry);
}

function removeFrom(sets: Map<string, Set<AclEntry>>, key: string, entry: AclEntry): void {
  const set = sets.get(key);
  set?.delete(entry);
  if (set?.size === 0) sets.delete(key);
}
