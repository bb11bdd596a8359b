import { countWhile } from '../../base/collections/count-while.ts';
import { type Acl, GROUP_PREFIX, PatternType, WILDCARD, WILDCARD_PRINCIPAL } from './acl.ts';
import { PrefixTree } from './prefix-tree.ts';

/** The resources to which an ACL applies. Two patterns overlap only if one of them covers the other. */
export type ResourcePattern = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>;

/** Whether the pattern is a prefix or the wildcard. */
export function isOfMany({ patternType, resourceName }: ResourcePattern): boolean {
  return patternType === PatternType.PREFIXED || resourceName === WILDCARD;
}

/** Whether `outer` applies to every resource to which `inner` applies. */
export function covers(outer: ResourcePattern, inner: ResourcePattern): boolean {
  return keyOf(inner).startsWith(keyOf(outer));
}

/** The keys of all patterns that a pattern covers begin with its key. The length ends the key of a single name. */
function keyOf({ resourceType, resourceName: name, patternType }: ResourcePattern): string {
  if (patternType === PatternType.PREFIXED) return `${resourceType} ${name}`;
  return name === WILDCARD ? `${resourceType} ` : `${resourceType} ${name}\0${name.length}\0`;
}

/** Patterns, indexed so that a look-up does not scan them. */
export class PatternSet {
  private readonly byKey = new PrefixTree<ResourcePattern>();
  private readonly sortedKeys: string[];

  constructor(patterns: readonly ResourcePattern[]) {
    for (const pattern of patterns) this.byKey.set(keyOf(pattern), pattern);
    this.sortedKeys = [...new Set(patterns.map(keyOf))].sort();
  }

  /** The members that `outer` covers. */
  *within(outer: ResourcePattern): Generator<ResourcePattern> {
    const { sortedKeys } = this;
    const key = keyOf(outer);
    const first = countWhile(sortedKeys.length, slot => sortedKeys[slot]! < key);
    for (let at = first; sortedKeys[at]?.startsWith(key); at++) yield this.byKey.get(sortedKeys[at]!)!;
  }

  /** Whether a member has a resource in common with `pattern`. */
  overlaps(pattern: ResourcePattern): boolean {
    return this.byKey.prefixesOf(keyOf(pattern)).length > 0 || !this.within(pattern).next().done;
  }
}

/** Whether the principal of an ACL can stand for several logins. */
export function isSharedPrincipal(principal: string): boolean {
  return principal === WILDCARD_PRINCIPAL || principal.startsWith(GROUP_PREFIX);
}

/** Returns a test of whether an ACL and one of `acls` can apply to the same login on the same resource. */
export function overlapsAnyOf(acls: readonly Acl[]): (acl: Acl) => boolean {
  const ownerOf = ({ principal }: Acl): string => (isSharedPrincipal(principal) ? '' : principal);
  const all = new PatternSet(acls);
  const byOwner = new Map(
    Array.from(Map.groupBy(acls, ownerOf), ([owner, own]) => [owner, new PatternSet(own)]),
  );
  return acl =>
    ownerOf(acl) === ''
      ? all.overlaps(acl)
      : ['', acl.principal].some(owner => byOwner.get(owner)?.overlaps(acl));
}
