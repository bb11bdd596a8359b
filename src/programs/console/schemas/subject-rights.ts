import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { withoutContext } from '../../../common/schemas/topic/subject-names.ts';
import { AclOperationCode } from '../../../common/security/acl/acl.ts';
import { topicNameProblem } from '../../../broker/metadata/topic-name.ts';
import type { TopicOperations } from './topic-operations.ts';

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

const PART = /-(key|value)$/;
/** The start or end that makes a topic's name that of its dead-letter topic or of a retry topic. */
const FAILURE_AFFIX = /^dl[qt][._-]|[._-](dl[qt]|dead[._-]?letters?|retry([._-]\d+[a-z]{0,3}){0,2})$/i;

/** The topic that a subject's name stands for; `undefined` if no topic can have that name. */
export function topicOf(subject: string): string | undefined {
  const topic = withoutContext(subject).replace(PART, '');
  return topicNameProblem(topic) === undefined ? topic : undefined;
}

/** The rights of one user. Whoever may read or write the topic of the schemas may do so with all subjects. */
export class SubjectRights {
  private readonly schemasTopic: string;
  private readonly acls: TopicOperations | undefined;

  /** Without `acls`, everything is allowed. */
  constructor(schemasTopic: string, acls?: TopicOperations) {
    this.schemasTopic = schemasTopic;
    this.acls = acls;
  }

  async filter<Item>(
    action: Action,
    items: readonly Item[],
    subjectOf: (item: Item) => string,
  ): Promise<readonly Item[]> {
    if (this.acls === undefined) return items;
    const own = (await this.acls.on([this.schemasTopic])).get(this.schemasTopic) ?? 0;
    if (has(own, AclOperationCode.WRITE) || (action === 'read' && has(own, AclOperationCode.READ)))
      return items;
    const topics = items.map(item => this.aclName(subjectOf(item)));
    const operations = await this.acls.on([...new Set(topics)].filter(topic => topic !== undefined));
    return items.filter((_, slot) => has(operations.get(topics[slot]!) ?? 0, OPERATIONS[action][1]));
  }

  async allows(action: Action, subject: string): Promise<boolean> {
    return (await this.filter(action, [subject], each => each)).length > 0;
  }

  /**
   * Besides the versions of its own subjects, a user may read those of a topic whose dead letters it gets, and those to
   * which a readable version refers. A reference to a shared subject, such as an imported file, opens all its versions,
   * because serializers ask for the latest.
   */
  async readable(store: SchemaStore, versions: readonly StoredVersion[]): Promise<readonly StoredVersion[]> {
    const own = await this.filter('read', versions, ({ subject }) => subject);
    if (own.length > 0 || versions.length === 0) return own;
    const origins = new Map(versions.map(each => [each, each]));
    const seen = new Set<string>();
    for (const [each, origin] of origins) {
      if (origins.size > REFERRERS_MAX) break;
      const siblings =
        PART.test(each.subject) || seen.has(each.subject) ? [] : store.versionsOf(each.subject);
      seen.add(each.subject);
      for (const other of [...store.referrersOf(each), ...siblings])
        if (!origins.has(other)) origins.set(other, origin);
    }
    const reached = [...origins.keys()];
    let [found] = await this.filter('read', reached, ({ subject }) => subject);
    if (found === undefined) {
      const sources = new Set((await this.acls!.describable()).map(name => name.replace(FAILURE_AFFIX, '')));
      found = reached.find(({ subject }) => PART.test(subject) && sources.has(topicOf(subject) ?? subject));
    }
    return found === undefined ? [] : [origins.get(found)!];
  }

  /** The topic name whose ACLs decide over a subject. That of `shop/money.proto` is `_schemas.shop.money.proto`. */
  private aclName(subject: string): string | undefined {
    const name = withoutContext(subject).replace(/[^\w.-]/g, '.');
    return name === '' ? undefined : (topicOf(subject) ?? topicOf(`${this.schemasTopic}.${name}`));
  }

  /** Says which ACL a denied action needs. */
  needed(action: Action, subject: string): string {
    const topic = this.aclName(subject);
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
