import type { Uuid } from '../../../common/base/uuid.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import { type Acl, describeAcl, WILDCARD } from '../../../common/security/acl/acl.ts';
import { isOfMany } from '../../../common/security/acl/acl-patterns.ts';
import { aclProblem } from '../../controller/access/acl-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { ACLS_PART, isPromoting, type Mirror, mirrorsOf } from '../../metadata/mirrors.ts';
import { AclHandOver, denies, forNoClient, grantsUse, type TopicRoles } from './acl-hand-over.ts';
import { note } from './notes.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';

const NAMED_ACLS_MAX = 20;

/** The topics of a mirror whose promotion has begun or ended. */
export function promotedTopics(mirror: Mirror): string[] {
  const promoting = [...mirror.copies].flatMap(([name, copy]) => (isPromoting(mirror, copy) ? [name] : []));
  return [...new Set([...mirror.promotions.keys(), ...promoting])];
}

/** The ids of the ACLs that a mirror has created. An operator may have deleted some of them. */
export function ownedAclIds({ configs }: MetadataImage, { name }: Mirror): Uuid[] {
  return [...configs.values(ConfigResourceType.MIRROR, `${name}/${ACLS_PART}`).keys()] as Uuid[];
}

/**
 * The ACLs that a mirror should have while its source has `copied`, and notes on the differences. `newTopics` are about
 * to become copies. Throws POLICY_VIOLATION.
 */
export function wantedAcls(
  image: MetadataImage,
  mirror: Mirror | undefined,
  copied: readonly Acl[],
  newTopics: readonly string[],
): { readonly wanted: readonly Acl[]; readonly notes: MirrorNote[] } {
  const notes: MirrorNote[] = [];
  const valid = copied.flatMap(acl => {
    const problem = aclProblem(image, acl);
    if (problem === undefined) return [acl];
    if (notes.length === 0)
      notes.push(note('problem', `an ACL cannot be copied: ${problem.message} (${describeAcl(acl)})`));
    // If only the host is refused, a stricter ACL takes its place. Leaving it out could let somebody in.
    const stricter = denies(acl) ? { ...acl, host: WILDCARD } : forNoClient(acl);
    return aclProblem(image, stricter) === undefined ? [stricter] : [];
  });
  const owned =
    mirror === undefined ? [] : ownedAclIds(image, mirror).flatMap(id => image.acls.acls.get(id) ?? []);
  const roles = rolesOf(image, mirror, newTopics, new Set(owned));
  const { promoted, local } = roles;
  if (promoted.length + local.length === 0) return { wanted: valid, notes };
  const { wanted, skipped, kept } = new AclHandOver(image.acls, owned, roles).apply(valid);
  const cause =
    promoted.length > 0
      ? 'The mirror no longer changes the permissions of promoted topics and their users'
      : "The mirror does not change the permissions of this cluster's own applications";
  notes.push(...named('the source', skipped, cause), ...named('this cluster', kept, cause));
  return { wanted, notes };
}

function rolesOf(
  { acls, configs, topics }: MetadataImage,
  mirror: Mirror | undefined,
  newTopics: readonly string[],
  owned: ReadonlySet<Acl>,
): TopicRoles {
  const mirrors = [...mirrorsOf(configs).values()];
  // The name of a topic that another mirror has promoted can be free again, or belong to a copy by now.
  const ofAll = mirrors
    .flatMap(promotedTopics)
    .filter(name => topics.topic(name) !== undefined && !mirror?.copies.has(name));
  const promoted = new Set([...(mirror === undefined ? [] : promotedTopics(mirror)), ...ofAll]);
  const copies = [...(mirror?.copies.keys() ?? []), ...newTopics].filter(name => !promoted.has(name));
  const others = new Set([
    ...Object.values(InternalTopic),
    ...mirrors.flatMap(each => [...each.copies.keys()]),
  ]);
  const isLocal = (name: string): boolean =>
    topics.topic(name) !== undefined && !others.has(name) && !promoted.has(name);
  // Before the first promotion, only this cluster's own grants guard a local topic.
  const grants = [...acls.acls.values()].filter(
    acl => grantsUse(acl) && (promoted.size > 0 || !owned.has(acl)),
  );
  // Only a prefix or a wildcard needs a scan of all topics.
  const granted = grants.some(isOfMany) ? topics.byName.keys() : new Set(grants.map(acl => acl.resourceName));
  return {
    promoted: [...promoted],
    copies: copies.filter(name => !isLocal(name)),
    local: [...granted].filter(isLocal),
  };
}

function named(owner: string, acls: readonly Acl[], cause: string): MirrorNote[] {
  const texts = acls.slice(0, NAMED_ACLS_MAX).map(describeAcl);
  if (acls.length > texts.length) texts.push(`${acls.length - texts.length} more ACLs`);
  return texts.map(text => note('info', `only ${owner} has ${text}. ${cause}`));
}
