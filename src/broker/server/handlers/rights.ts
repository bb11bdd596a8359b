import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Audit, Authorizer } from '../../access/authorizer.ts';
import type { RequestContext } from '../network/request-context.ts';
import {
  OPERATIONS_ON,
  operationSet,
  type ResourceWithOperations,
} from '../../access/authorized-operations.ts';
import type { Access, ResourceType } from '../../access/access.ts';

/**
 * The rights of the client that sent a request. A handler can ask only for rights that its definition declares. Without
 * an authorizer every right is granted. `name` is the name of the resource. For the cluster it is optional, and
 * tells the audit log what the right is needed for.
 */
export interface Rights<Declared extends Access> {
  /** Whether the client has the right. A denial is logged in the audit log. */
  allows(access: Declared, name?: string): boolean;
  /** Like {@link allows}, but a denial is not logged: for filtering lists, and where another right is enough. */
  allowsQuietly(access: Declared, name?: string): boolean;
  /** Throws the authorization error of the resource type (TOPIC_AUTHORIZATION_FAILED) if the right is denied. */
  require(access: Declared, name?: string): void;
  /**
   * A function like {@link allows} that decides once per name. Undefined without an authorizer, so that Produce and
   * Fetch check nothing per partition.
   */
  filter(access: Declared): ((name: string) => boolean) | undefined;
  /**
   * The rights on single resources where `access` to the cluster covers all of them. If the client has that right, the
   * ACLs of the resources do not count, but `authorizer.module` is still asked about each.
   */
  coveredBy(access: Declared, name?: string): Rights<Declared>;
  /** Whether the client has the right on at least one possible name. */
  allowsSome(access: Declared): boolean;
  /** The operations that the client may perform, as the bits of an `authorizedOperations` field. */
  operationsOn(type: ResourceWithOperations, name?: string): number;
}

const AUTHORIZATION_ERRORS: Readonly<Record<ResourceType, number>> = {
  Topic: Errors.TOPIC_AUTHORIZATION_FAILED,
  Group: Errors.GROUP_AUTHORIZATION_FAILED,
  Cluster: Errors.CLUSTER_AUTHORIZATION_FAILED,
  TransactionalId: Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  DelegationToken: Errors.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  User: Errors.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
};

const EVERY_RIGHT: Rights<Access> = {
  allows: () => true,
  allowsQuietly: () => true,
  require() {},
  filter: () => undefined,
  coveredBy: () => EVERY_RIGHT,
  allowsSome: () => true,
  operationsOn: type => operationSet(OPERATIONS_ON[type]),
};

/** The rights of the client of a request. `authorizer` is the node's authorizer, if it has one. */
export function rightsOf(context: RequestContext, authorizer: Authorizer | undefined): Rights<Access> {
  return authorizer === undefined ? EVERY_RIGHT : new AclRights(context, authorizer);
}

class AclRights implements Rights<Access> {
  private readonly context: RequestContext;
  private readonly authorizer: Authorizer;
  private readonly isCovered: boolean;

  constructor(context: RequestContext, authorizer: Authorizer, isCovered = false) {
    this.isCovered = isCovered;
    this.context = context;
    this.authorizer = authorizer;
  }

  allows(access: Access, name?: string): boolean {
    return this.ask(access, name, 'denials');
  }

  allowsQuietly(access: Access, name?: string): boolean {
    return this.ask(access, name, 'changes');
  }

  require(access: Access, name?: string): void {
    if (!this.allows(access, name)) throw authorizationError(access, this.context.principal);
  }

  filter(access: Access): (name: string) => boolean {
    const decisions = new Map<string, boolean>();
    return name => {
      let isAllowed = decisions.get(name);
      if (isAllowed === undefined) decisions.set(name, (isAllowed = this.allows(access, name)));
      return isAllowed;
    };
  }

  coveredBy(access: Access, name?: string): Rights<Access> {
    return this.allowsQuietly(access, name) ? new AclRights(this.context, this.authorizer, true) : this;
  }

  allowsSome(access: Access): boolean {
    return this.authorizer.authorizeSome(this.context, access);
  }

  operationsOn(type: ResourceWithOperations, name?: string): number {
    const allowed = OPERATIONS_ON[type].filter(operation =>
      this.ask(`${operation} ${type}`, name, 'nothing'),
    );
    return operationSet(allowed);
  }

  private ask(access: Access, name: string | undefined, audit: Audit): boolean {
    if (this.isCovered) return this.authorizer.authorizeCovered(this.context, access, name ?? '', audit);
    return this.authorizer.authorize(this.context, access, name ?? '', audit);
  }
}

/** The error for a client that lacks `access`. It does not reveal whether the resource exists. */
export function authorizationError(access: Access, principal: string): KafkaError {
  const type = access.slice(access.indexOf(' ') + 1) as ResourceType;
  return new KafkaError(AUTHORIZATION_ERRORS[type], `${principal} is not authorized: this needs ${access}`);
}

/** The field `clusterAuthorizedOperations`: empty for a client that may not describe the cluster. */
export function clusterOperations(rights: Rights<'Describe Cluster'>): number {
  return rights.allows('Describe Cluster') ? rights.operationsOn('Cluster') : 0;
}
