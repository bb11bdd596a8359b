import { canonicalPeer } from '../../common/base/text/ip-address.ts';
import type { Logger } from '../../common/base/logger.ts';
import { type MetricPage, metricLabels } from '../../common/base/metrics/metric-page.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { principalsIn } from '../../common/config/keys/validators.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { type Acl, AclResourceType, CLUSTER_NAME, describeAcl } from '../../common/security/acl/acl.ts';
import type { AclClient } from '../../common/security/acl/acl-index.ts';
import {
  type AuthorizationRule,
  isAllowing,
  StandardAuthorizer,
} from '../../common/security/acl/standard-authorizer.ts';
import type { AdministrativeChange } from './administrative-changes.ts';
import { OPERATION_CODES } from './authorized-operations.ts';
import type { Access, AclOperation, ResourceType } from './access.ts';
import type { AccessDecisions } from './modules/access-decisions.ts';
import type { Requester } from './requester.ts';

/**
 * Selects the decisions for the audit log: `denials` logs denials and allowed changes, `changes` only allowed changes,
 * `nothing` neither.
 */
export type Audit = 'denials' | 'changes' | 'nothing';

/** The reason for a decision. The module's rules stand for a decision other than the ACLs', and for a failure. */
type Rule = AuthorizationRule | 'ModuleAllow' | 'ModuleDeny' | 'ModuleFailure';

type AuthorizerKey = 'authorizer.class.name' | 'authorizer.module';

const NO_GROUPS: readonly string[] = Object.freeze([]);

/** The most decisions of one request in the audit log. Changes made by the request are logged even above this limit. */
const DECISIONS_LOGGED_MAX = 100;
/** Longer resource names are truncated in the audit log. Clients choose the names, which can be 32 KiB long. */
const NAME_LOGGED_MAX = 255;

const RESOURCE_TYPES: Readonly<Record<ResourceType, number>> = {
  Topic: AclResourceType.TOPIC,
  Group: AclResourceType.GROUP,
  Cluster: AclResourceType.CLUSTER,
  TransactionalId: AclResourceType.TRANSACTIONAL_ID,
  DelegationToken: AclResourceType.DELEGATION_TOKEN,
  User: AclResourceType.USER,
};

/** Operations that are administrative changes. The audit log records them even when they are allowed. */
const CHANGES: ReadonlySet<AclOperation> = new Set<AclOperation>([
  'Create',
  'Delete',
  'Alter',
  'AlterConfigs',
  'CreateTokens',
]);

/** An {@link Access} as the protocol's numeric codes. */
interface Right {
  readonly operation: number;
  readonly resourceType: number;
  readonly isChange: boolean;
  /** The two parts of the {@link Access}. */
  readonly names: readonly [AclOperation, ResourceType];
}

const RIGHTS: ReadonlyMap<Access, Right> = new Map(
  (Object.keys(OPERATION_CODES) as AclOperation[]).flatMap(operation =>
    (Object.keys(RESOURCE_TYPES) as ResourceType[]).map((type): [Access, Right] => [
      `${operation} ${type}`,
      {
        operation: OPERATION_CODES[operation],
        resourceType: RESOURCE_TYPES[type],
        isChange: CHANGES.has(operation),
        names: [operation, type],
      },
    ]),
  ),
);

const API_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(ApiKeys).map(([name, apiKey]) => [apiKey, name]),
);

/**
 * The authorizer of a node, shared by its broker and its controller. It decides by the ACLs in the metadata and by
 * `authorizer.module`, and writes the audit log, under the logger name `authorizer`. Handlers ask it through their
 * `Rights`.
 */
export class Authorizer implements MetadataPublisher {
  readonly name = 'authorizer';
  private readonly rules: StandardAuthorizer;
  private readonly module: AccessDecisions | undefined;
  private readonly neededKey: AuthorizerKey | undefined;
  private readonly auditLogger: Logger;
  /** The number of decisions in the audit log, for the requests that have any. */
  private readonly loggedDecisions = new WeakMap<Requester, number>();
  private readonly denials = new Map<Access, number>();
  private isLoaded = false;

  constructor(logger: Logger, config: KafkaConfig, module?: AccessDecisions) {
    this.module = module;
    // With allow.everyone.if.no.acl.found, a running cluster can turn ACLs on node by node.
    if (!config.boolean('allow.everyone.if.no.acl.found')) this.neededKey = 'authorizer.class.name';
    if (module !== undefined) this.neededKey = 'authorizer.module';
    this.auditLogger = logger.child('authorizer');
    this.rules = new StandardAuthorizer({
      superUsers: new Set(principalsIn(config.string('super.users'))),
      allowEveryoneIfNoAclFound: config.boolean('allow.everyone.if.no.acl.found'),
    });
  }

  onMetadataUpdate({ acls }: MetadataDelta): void {
    for (const [id, acl] of acls?.changes ?? []) {
      if (acl === undefined) this.rules.acls.delete(id);
      else this.rules.acls.set(id, acl);
    }
    this.isLoaded = true;
  }

  /**
   * Whether the client has the right on the named resource. For the cluster, `name` only tells the audit log what the
   * right is needed for. Until the ACLs have been read, throws UNKNOWN_SERVER_ERROR for everybody but super users, as
   * Kafka does.
   */
  authorize(context: Requester, access: Access, name: string, audit: Audit): boolean {
    const { operation, resourceType } = RIGHTS.get(access)!;
    const resourceName = resourceType === AclResourceType.CLUSTER ? CLUSTER_NAME : name;
    const ofAcls = this.rules.authorize(this.clientOf(context), operation, resourceType, resourceName);
    const rule = this.module === undefined ? ofAcls : this.askModule(context, access, resourceName, ofAcls);
    return this.conclude(context, access, name, audit, rule);
  }

  /** Like {@link authorize}, where a right on the cluster covers the resource. Only the module can still deny it. */
  authorizeCovered(context: Requester, access: Access, name: string, audit: Audit): boolean {
    if (this.module === undefined || this.rules.isSuperUser(context.principal)) return true;
    const rule = this.askModule(context, access, name, 'DefaultAllow');
    return allows(rule) || this.conclude(context, access, name, audit, rule);
  }

  /** The key that a controller needs to check this client's requests as strictly as this node does. */
  keyNeededFor(principal: string): AuthorizerKey | undefined {
    return this.rules.isSuperUser(principal) ? undefined : this.neededKey;
  }

  private conclude(context: Requester, access: Access, name: string, audit: Audit, rule: Rule): boolean {
    const isAllowed = allows(rule);
    const isLogged = isAllowed ? RIGHTS.get(access)!.isChange && audit !== 'nothing' : audit === 'denials';
    if (isLogged && !isAllowed) this.denials.set(access, (this.denials.get(access) ?? 0) + 1);
    if (isLogged) this.logDecision(context, access, name, rule);
    return isAllowed;
  }

  private askModule(
    context: Requester,
    access: Access,
    resourceName: string,
    ofAcls: AuthorizationRule,
  ): Rule {
    if (ofAcls === 'SuperUser') return ofAcls;
    const { principal, groups = NO_GROUPS, clientAddress } = context;
    const [operation, resourceType] = RIGHTS.get(access)!.names;
    const allowedByAcls = isAllowing(ofAcls);
    const request = {
      principal,
      groups,
      clientAddress,
      operation,
      resourceType,
      resourceName,
      allowedByAcls,
    };
    const isAllowed = this.module!.decide(context, request);
    if (isAllowed === undefined) return 'ModuleFailure';
    if (isAllowed === allowedByAcls) return ofAcls;
    return isAllowed ? 'ModuleAllow' : 'ModuleDeny';
  }

  /**
   * Whether the client has the right on at least one resource of the type, existing or not. A module may allow any
   * name, so with a module the answer is yes. It earns a client only a producer id.
   */
  authorizeSome(context: Requester, access: Access): boolean {
    const { operation, resourceType } = RIGHTS.get(access)!;
    const client = this.clientOf(context);
    return this.module !== undefined || this.rules.authorizeByResourceType(client, operation, resourceType);
  }

  /** Writes a created or deleted ACL to the audit log. */
  logAclChange({ principal, clientAddress }: Requester, change: 'created' | 'deleted', acl: Acl): void {
    this.auditLogger.info(`an ACL was ${change}`, { principal, clientAddress, acl: describeAcl(acl) });
  }

  /** Writes a change that a request has made to the audit log. */
  logChange(context: Requester, { type, name, message, fields }: AdministrativeChange): void {
    this.auditLogger.info(message, { ...requestFields(context), [type]: name, ...fields });
  }

  /** Writes the number of denials, including denials that the audit log has left out. */
  *writeMetrics(page: MetricPage): Iterable<void> {
    page.open('odradek_authorization_denials_total', 'counter', 'Operations that the authorizer has denied.');
    for (const [access, count] of this.denials) {
      const [operation, resourceType] = access.split(' ') as [AclOperation, ResourceType];
      page.add(count, metricLabels({ operation, resource_type: resourceType }));
    }
    yield;
  }

  private clientOf({ principal, groups, clientAddress }: Requester): AclClient {
    if (!this.isLoaded && !this.rules.isSuperUser(principal)) {
      throw new KafkaError(
        Errors.UNKNOWN_SERVER_ERROR,
        'the ACLs have not been read yet: until then only super users are served',
      );
    }
    return { principal, groups, host: canonicalPeer(clientAddress) };
  }

  private logDecision(context: Requester, access: Access, name: string, rule: Rule): void {
    const logged = this.loggedDecisions.get(context) ?? 0;
    if (logged > DECISIONS_LOGGED_MAX) return;
    this.loggedDecisions.set(context, logged + 1);
    if (logged === DECISIONS_LOGGED_MAX) {
      this.auditLogger.info('further decisions on this request are not logged', requestFields(context));
      return;
    }
    const isCluster = RIGHTS.get(access)!.resourceType === AclResourceType.CLUSTER;
    const shortName = name.length > NAME_LOGGED_MAX ? `${name.slice(0, NAME_LOGGED_MAX)}...` : name;
    this.auditLogger.info(allows(rule) ? 'an administrative change was allowed' : 'an operation was denied', {
      ...requestFields(context),
      access,
      resource: isCluster ? CLUSTER_NAME : shortName,
      ...(isCluster && name !== '' ? { target: shortName } : {}),
      rule: typeof rule === 'string' ? rule : describeAcl(rule),
    });
  }
}

function allows(rule: Rule): boolean {
  if (rule === 'ModuleDeny' || rule === 'ModuleFailure') return false;
  return rule === 'ModuleAllow' || isAllowing(rule);
}

function requestFields({ principal, clientAddress, apiKey }: Requester) {
  return { principal, clientAddress, api: API_NAMES.get(apiKey) };
}
