import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  aclKey,
  PatternType,
} from '../../../common/security/acl/acl.ts';
import {
  isOfMany,
  isSharedPrincipal,
  overlapsAnyOf,
  PatternSet,
} from '../../../common/security/acl/acl-patterns.ts';
import type { AclsImage } from '../../metadata/image/acls-image.ts';

const { TOPIC } = AclResourceType;
const USES: readonly number[] = [AclOperationCode.READ, AclOperationCode.WRITE, AclOperationCode.ALL];
/** Each wildcard or prefix that is split gives an ACL for each of its topics. */
const SPLIT_ACLS_MAX = 100_000;

export function denies({ permissionType }: Acl): boolean {
  return permissionType === AclPermission.DENY;
}

/** Whether an ACL allows somebody to read or write topics. */
export function grantsUse(acl: Acl): boolean {
  return acl.resourceType === TOPIC && !denies(acl) && USES.includes(acl.operation);
}

/** An ACL that applies to no client. It keeps its resources closed under `allow.everyone.if.no.acl.found`. */
export function forNoClient(acl: Acl): Acl {
  return { ...acl, host: '0.0.0.0' };
}

const isOfOneTopic = (acl: Acl): boolean => acl.resourceType === TOPIC && !isOfMany(acl);

const topicNamed = (resourceName: string) => ({
  resourceType: TOPIC,
  resourceName,
  patternType: PatternType.LITERAL,
});

const topicsNamed = (names: readonly string[]): PatternSet => new PatternSet(names.map(topicNamed));

/** The topics of this cluster, as one mirror sees them. */
export interface TopicRoles {
  /** The topics that any mirror has promoted. */
  readonly promoted: readonly string[];
  /** The topics that follow this mirror's source, or are about to be created. */
  readonly copies: readonly string[];
  /** The topics that were created here, or promoted by a mirror that is deleted. Only topics with a grant matter. */
  readonly local: readonly string[];
}

/**
 * The ACLs that promotions have taken from the source's control: those that cover a promoted topic, and all other ACLs
 * of the logins that may read or write one. Nothing is stored for this.
 *
 * | an ACL that is handed over   | the source creates it       | the source deletes it                       |
 * |------------------------------|-----------------------------|---------------------------------------------|
 * | covers no copy               | it is not created           | it stays                                    |
 * | is a pattern that covers one | each of its copies gets it  | each of its promoted topics gets it instead |
 *
 * A denial must not be missing beside a grant. So a grant waits while a denial that it overlaps is not created, and a
 * denial stays while it overlaps such a denial, or a grant that stays. The ACLs of a single copy always follow.
 *
 * Applications also run here without a promotion that is still known. After the first promotion, a local topic that
 * somebody may read or write counts as promoted. Before it, only the creations are limited: none reaches a local topic
 * on which this cluster has granted that, or denies one of its users a right that this cluster has granted.
 */
export class AclHandOver {
  private readonly present: AclsImage;
  private readonly owned: readonly Acl[];
  private readonly copies: PatternSet;
  /** The topics that no creation reaches, and those of them that no deletion reaches either. */
  private readonly guarded: PatternSet;
  private readonly promoted: PatternSet;
  private readonly movedPrincipals: ReadonlySet<string>;
  private readonly haveAllMoved: boolean;
  /** Whether an ACL overlaps a grant of this cluster to a user of its local topics. */
  private readonly meetsLocalGrant: (acl: Acl) => boolean;
  private splitCount = 0;

  /** `owned` are the ACLs that the mirror has created. */
  constructor(present: AclsImage, owned: readonly Acl[], { promoted, copies, local }: TopicRoles) {
    const grants = [...present.acls.values()].filter(acl => !denies(acl));
    const ownedKeys = new Set(owned.map(aclKey));
    const localGrants = grants.filter(acl => !ownedKeys.has(aclKey(acl)));
    const usesOf = (acls: readonly Acl[], names: readonly string[]): Acl[] => {
      const topics = topicsNamed(names);
      return acls.filter(acl => grantsUse(acl) && topics.overlaps(acl));
    };
    const used = new PatternSet(usesOf(promoted.length > 0 ? grants : localGrants, local));
    const localUsers = new Set(usesOf(localGrants, local).map(({ principal }) => principal));
    this.present = present;
    this.owned = owned;
    this.copies = topicsNamed(copies);
    this.guarded = topicsNamed([...promoted, ...local.filter(name => used.overlaps(topicNamed(name)))]);
    this.promoted = promoted.length > 0 ? this.guarded : topicsNamed([]);
    this.movedPrincipals = new Set(usesOf(grants, promoted).map(({ principal }) => principal));
    this.haveAllMoved = [...this.movedPrincipals].some(isSharedPrincipal);
    this.meetsLocalGrant = overlapsAnyOf(
      localGrants.filter(({ principal }) => localUsers.has(principal) && !isSharedPrincipal(principal)),
    );
  }

  /**
   * Returns the ACLs that the mirror should have, if the source has `copied`. `skipped` and `kept` are the
   * source's creations and deletions that are not followed. Throws POLICY_VIOLATION.
   */
  apply(copied: readonly Acl[]) {
    const { copies, promoted, owned } = this;
    const isOfCopy = (acl: Acl): boolean => isOfOneTopic(acl) && copies.overlaps(acl);
    const missing = copied.filter(acl => this.present.idOf(acl) === undefined);
    const denials = missing.filter(acl => denies(acl) && this.bars(acl) && !isOfOneTopic(acl));
    const lacksDenial = overlapsAnyOf(denials);
    const skipped = new Set(
      missing.filter(acl => this.bars(acl) || (!denies(acl) && !isOfCopy(acl) && lacksDenial(acl))),
    );
    const wanted = copied.flatMap(acl => (skipped.has(acl) ? this.split(acl, copies) : [acl]));

    const wantedKeys = new Set(wanted.map(aclKey));
    const dropped = owned.filter(acl => !wantedKeys.has(aclKey(acl)));
    const stays = (acl: Acl): boolean => this.has(acl) && !copies.overlaps(acl);
    const grants = dropped.filter(acl => !denies(acl) && stays(acl) && !isOfOneTopic(acl));
    const isNeeded = overlapsAnyOf([...denials, ...grants]);
    const kept = new Set(
      dropped.filter(acl => stays(acl) || (denies(acl) && !isOfCopy(acl) && isNeeded(acl))),
    );
    const closed = new PatternSet([...skipped].filter(({ resourceType }) => resourceType !== TOPIC));
    const remains = dropped.flatMap(acl => {
      if (kept.has(acl)) return [acl];
      return closed.overlaps(acl) ? [forNoClient(acl)] : this.split(acl, promoted);
    });
    const isNotable = (acl: Acl): boolean => !(isOfOneTopic(acl) && this.bars(acl));
    return {
      wanted: [...wanted, ...remains],
      skipped: [...skipped].filter(isNotable),
      kept: [...kept].filter(isNotable),
    };
  }

  /** Whether the source's creation of the ACL is not followed. */
  private bars(acl: Acl): boolean {
    if (acl.resourceType === TOPIC) return this.guarded.overlaps(acl);
    return this.has(acl) || (denies(acl) && this.meetsLocalGrant(acl));
  }

  /** Whether the ACL is handed over. */
  private has(acl: Acl): boolean {
    const { movedPrincipals } = this;
    if (acl.resourceType === TOPIC) return this.promoted.overlaps(acl);
    if (isSharedPrincipal(acl.principal)) return movedPrincipals.size > 0;
    return this.haveAllMoved || movedPrincipals.has(acl.principal);
  }

  /** Returns a literal copy of `acl` for each of the `topics` that it covers. Throws POLICY_VIOLATION. */
  private split(acl: Acl, topics: PatternSet): Acl[] {
    const acls = Array.from(topics.within(acl), topic => ({ ...acl, ...topic }));
    this.splitCount += acls.length;
    if (this.splitCount <= SPLIT_ACLS_MAX) return acls;
    throw new KafkaError(
      Errors.POLICY_VIOLATION,
      `the source has changed wildcards or prefixes that cover this cluster's topics, and more than ${SPLIT_ACLS_MAX} ` +
        'literal ACLs would replace them. Make the same changes in this cluster',
    );
  }
}
