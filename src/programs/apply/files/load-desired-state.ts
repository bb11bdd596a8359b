import { dirname, resolve } from 'node:path';
import { topicNameProblem } from '../../../broker/metadata/topic-name.ts';
import { operationNamed } from '../../../common/client/admin/acl-names.ts';
import { entityKey, type QuotaEntity } from '../../../common/client/admin/quotas.ts';
import {
  type Acl,
  aclKey,
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  PatternType,
  WILDCARD,
} from '../../../common/security/acl/acl.ts';
import { SCRAM_MECHANISMS } from '../../../common/security/sasl/scram-credential.ts';
import type { NodeContext } from '../../nodes/node-context.ts';
import type { DesiredAcl, DesiredQuota, DesiredState, DesiredTopic, DesiredUser } from '../desired-state.ts';
import { type FileProblem, type Place, placeText, refuseFor } from '../file-problem.ts';
import type { AclSelector } from '../ownership.ts';
import { isBrokersTopic, MANAGED_KEYS } from '../topic-settings.ts';
import {
  type AclFields,
  ENTITY_FIELDS,
  type EntityFields,
  type FileFields,
  type QuotaFields,
  RESOURCE_FIELDS,
  type ResourceFields,
  type TopicFields,
  type UserFields,
} from './file-schema.ts';
import { readFiles } from './read-files.ts';
import { schemaCheck } from './schema-check.ts';
import { type PlacedDocument, YamlReader } from './yaml-documents.ts';

const KINDS = ['topics', 'users', 'acls', 'quotas'] as const;
const ONE_RESOURCE = `name one resource: ${Object.keys(RESOURCE_FIELDS).join(', ')} or cluster`;

/** Reads and joins files and folders. Throws a `ToolError` that lists all problems. It reads no password. */
export function loadDesiredState(context: NodeContext, paths: readonly string[]): DesiredState {
  const state = new StateBuilder(context.workingDirectory);
  const { problems } = state;
  const reader = new YamlReader();
  const check = schemaCheck();
  for (const [file, text] of readFiles(context, paths)) {
    const known = problems.length;
    const documents = reader.read(file, text, problems);
    // A failed command before a redirection leaves an empty file, whose former entries must not be pruned.
    if (documents.length === 0 && problems.length === known)
      problems.push({
        place: { file, line: 1 },
        message: "the file is empty. Delete it, or write 'topics: []' in it",
      });
    for (const document of documents) {
      const violations = check(document);
      for (const violation of violations) problems.push(violation);
      if (violations.length === 0) state.add(document);
    }
  }
  if (problems.length === 0) state.checkOwnedKinds();
  refuseFor(problems);
  return state;
}

class StateBuilder implements DesiredState {
  readonly topics = new Map<string, DesiredTopic>();
  readonly users = new Map<string, DesiredUser>();
  readonly acls = new Map<string, DesiredAcl>();
  readonly quotas = new Map<string, DesiredQuota>();
  readonly owns = {
    topics: [] as string[],
    users: [] as string[],
    acls: [] as AclSelector[],
    quotas: [] as QuotaEntity[],
  };
  readonly problems: FileProblem[] = [];
  private readonly listedKinds = new Set<string>();
  private readonly ownedKinds = new Map<string, Place>();
  private readonly workingDirectory: string;

  constructor(workingDirectory: string) {
    this.workingDirectory = workingDirectory;
  }

  /** `document` must be valid by the schema. */
  add(document: PlacedDocument): void {
    const file = document.data as FileFields;
    const each = <T>(list: readonly T[] | undefined, add: (item: T, place: Place) => void): void => {
      for (const [index, item] of list?.entries() ?? []) add(item, document.placeOf(list!, index));
    };
    each(file.topics, (topic, place) => this.addTopic(topic, place, document));
    each(file.users, (user, place) => this.addUser(user, place));
    each(file.acls, (acl, place) => this.addAcls(acl, place));
    each(file.quotas, (quota, place) => this.addQuota(quota, place));
    const { owns = {} } = file;
    each(owns.topics, pattern => this.owns.topics.push(pattern));
    each(owns.users, pattern => this.owns.users.push(pattern));
    each(owns.quotas, selector => this.owns.quotas.push(entityOf(selector)));
    each(owns.acls, (selector, place) => {
      const [resource, second] = resourcesOf(selector);
      if (second !== undefined) this.refuse(place, `an entry of owns.acls can only ${ONE_RESOURCE}`);
      this.owns.acls.push({ principal: selector.principal, resource });
    });
    for (const kind of KINDS) {
      if (file[kind] !== undefined) this.listedKinds.add(kind);
      if (owns[kind]?.length) this.ownedKinds.set(kind, document.placeOf(owns, kind));
    }
  }

  /** A file with `owns` that is applied without its neighbours would otherwise prune everything that they list. */
  checkOwnedKinds(): void {
    for (const [kind, place] of this.ownedKinds) {
      if (this.listedKinds.has(kind)) continue;
      this.refuse(
        place,
        `the files own ${kind}, but list none. Name all files, or write '${kind}: []' if there must be none`,
      );
    }
  }

  private addTopic(fields: TopicFields, place: Place, document: PlacedDocument): void {
    const { name, partitions, replicas, config = {} } = fields;
    const problem = isBrokersTopic(name)
      ? `the brokers manage the topic ${name} themselves`
      : topicNameProblem(name);
    if (problem !== undefined) this.refuse(place, problem);
    const places = new Map<string, Place>();
    const values = new Map<string, string>();
    for (const [key, value] of Object.entries(config)) {
      places.set(key, document.placeOf(config, key));
      values.set(key, document.digitsOf(config, key) ?? String(value).trim());
      if (MANAGED_KEYS.has(key))
        this.refuse(places.get(key)!, `the cluster manages ${key} itself, so leave it out`);
    }
    if (partitions !== undefined) places.set('partitions', document.placeOf(fields, 'partitions'));
    if (replicas !== undefined) places.set('replicas', document.placeOf(fields, 'replicas'));
    this.addOnce(this.topics, name, `topic ${name}`, {
      name,
      partitions,
      replicas,
      config: values,
      place,
      places,
    });
  }

  private addUser({ name, password: { env, file } = {}, mechanisms }: UserFields, place: Place): void {
    const fromFile =
      file === undefined ? undefined : { file: resolve(this.workingDirectory, dirname(place.file), file) };
    this.addOnce(this.users, name, `user ${name}`, {
      name,
      password: env === undefined ? fromFile : { env },
      mechanisms: mechanisms && SCRAM_MECHANISMS.filter(each => mechanisms.includes(each.name)),
      place,
    });
  }

  /** Two entries cannot disagree about one ACL, so a repeated ACL is no error. */
  private addAcls(fields: AclFields, place: Place): void {
    const { principal, host = WILDCARD, prefix, allow = [], deny = [] } = fields;
    const [resource, second] = resourcesOf(fields);
    if (allow.length + deny.length === 0)
      this.refuse(place, 'an entry of acls needs the field allow or deny');
    if (resource === undefined || second !== undefined) {
      this.refuse(place, `an entry of acls must ${ONE_RESOURCE}`);
      return;
    }
    const patternType = prefix ? PatternType.PREFIXED : PatternType.LITERAL;
    for (const [permissionType, names] of [
      [AclPermission.ALLOW, allow],
      [AclPermission.DENY, deny],
    ] as const) {
      for (const name of names) {
        const acl = {
          ...resource,
          patternType,
          principal,
          host,
          operation: operationNamed(name)!,
          permissionType,
        };
        if (!this.acls.has(aclKey(acl))) this.acls.set(aclKey(acl), { acl, place });
      }
    }
  }

  private addQuota(fields: QuotaFields, place: Place): void {
    const entity = entityOf(fields);
    for (const { named, others } of ENTITY_FIELDS)
      if (fields[named] !== undefined && fields[others])
        this.refuse(place, `give ${named} or ${others}, not both`);
    if (entity.size === 0) {
      const names = ENTITY_FIELDS.flatMap(({ named, others }) => [named, others]);
      this.refuse(place, `an entry of quotas needs one of the fields ${names.join(', ')}`);
    }
    const values = new Map(Object.entries(fields.limits));
    this.addOnce(this.quotas, entityKey(entity), 'this quota', { entity, values, place });
  }

  private addOnce<T extends { readonly place: Place }>(
    entries: Map<string, T>,
    key: string,
    subject: string,
    entry: T,
  ): void {
    const first = entries.get(key);
    if (first === undefined) entries.set(key, entry);
    else this.refuse(entry.place, `${subject} is already listed at ${placeText(first.place)}`);
  }

  private refuse(place: Place, message: string): void {
    this.problems.push({ place, message });
  }
}

function resourcesOf(fields: ResourceFields): Pick<Acl, 'resourceType' | 'resourceName'>[] {
  const named = Object.entries(RESOURCE_FIELDS).flatMap(([field, resourceType]) => {
    const resourceName = fields[field as keyof typeof RESOURCE_FIELDS];
    return resourceName === undefined ? [] : [{ resourceType, resourceName }];
  });
  return fields.cluster
    ? [...named, { resourceType: AclResourceType.CLUSTER, resourceName: CLUSTER_NAME }]
    : named;
}

function entityOf(fields: EntityFields): QuotaEntity {
  const given = ENTITY_FIELDS.filter(({ named, others }) => fields[named] !== undefined || fields[others]);
  return new Map(given.map(({ type, named }) => [type, fields[named] ?? null]));
}
