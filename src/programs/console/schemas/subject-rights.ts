import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { withoutContext } from '../../../common/schemas/topic/subject-names.ts';
import { AclOperationCode } from '../../../common/security/acl/acl.ts';
import { topicNameProblem } from '../../../broker/metadata/topic-name.ts';

/** The actions on a subject, each with the operation on its topic that allows it. */
const OPERATIONS = {
  read: ['Describe', AclOperationCode.DESCRIBE],
  register: ['Write', AclOperationCode.WRITE],
  configure: ['AlterConfigs', AclOperationCode.ALTER_CONFIGS],
  delete: ['Delete', AclOperationCode.DELETE],
} as const;

export type Action = keyof typeof OPERATIONS;

/** The most schemas that are searched for one that refers to a version. */
const REFERRERS_MAX = 10_000;

/** The operations that the brokers allow a user on each of `topics`, as bits. */
export type OperationsOn = (topics: readonly string[]) => Promise<ReadonlyMap<string, number>>;

/** The topic whose ACLs decide over a subject; `undefined` if no topic can have that name. */
export function topicOf(subject: string): string | undefined {
  const topic = withoutContext(subject).replace(/-(key|value)$/, '');
  return topicNameProblem(topic) === undefined ? topic : undefined;
}

/** The rights of one user. Whoever may read or write the topic of the schemas may do so with all subjects. */
export class SubjectRights {
  private readonly schemasTopic: string;
  private readonly operationsOn: OperationsOn | undefined;

  /** Without `operationsOn`, everything is allowed. */
  constructor(schemasTopic: string, operationsOn?: OperationsOn) {
    this.schemasTopic = schemasTopic;
    this.operationsOn = operationsOn;
  }

  async filter<Item>(
    action: Action,
    items: readonly Item[],
    subjectOf: (item: Item) => string,
  ): Promise<readonly Item[]> {
    if (this.operationsOn === undefined) return items;
    const own = (await this.operationsOn([this.schemasTopic])).get(this.schemasTopic) ?? 0;
    if (has(own, AclOperationCode.WRITE) || (action === 'read' && has(own, AclOperationCode.READ)))
      return items;
    const topics = items.map(item => topicOf(subjectOf(item)));
    const operations = await this.operationsOn([...new Set(topics)].filter(topic => topic !== undefined));
    return items.filter((_, slot) => has(operations.get(topics[slot]!) ?? 0, OPERATIONS[action][1]));
  }

  async allows(action: Action, subject: string): Promise<boolean> {
    return (await this.filter(action, [subject], each => each)).length > 0;
  }

  /** A user may also read the versions to which a readable one refers, because that is useless without them. */
  async readable(store: SchemaStore, versions: readonly StoredVersion[]): Promise<readonly StoredVersion[]> {
    const own = await this.filter('read', versions, ({ subject }) => subject);
    if (own.length > 0) return own;
    const origins = new Map(versions.map(each => [each, each]));
    for (const [each, origin] of origins) {
      for (const referrer of origins.size > REFERRERS_MAX ? [] : store.referrersOf(each))
        if (!origins.has(referrer)) origins.set(referrer, origin);
    }
    const [found] = await this.filter('read', [...origins.keys()], ({ subject }) => subject);
    return found === undefined ? [] : [origins.get(found)!];
  }

  /** Says which ACL a denied action needs. */
  needed(action: Action, subject: string): string {
    const topic = topicOf(subject);
    const ways = [
      ...(topic === undefined ? [] : [`${OPERATIONS[action][0]} on the topic ${topic}`]),
      `${action === 'read' ? 'Read' : 'Write'} on the topic ${this.schemasTopic}`,
    ];
    return `It needs an ACL for ${ways.join(', or for ')}.`;
  }
}

export function has(operations: number, operation: number): boolean {
  return (operations & (1 << operation)) !== 0;
}
