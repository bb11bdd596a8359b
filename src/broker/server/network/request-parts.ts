import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { type Codec, codecOf } from '../../../common/protocol/codec.ts';
import { EncodedList } from '../../../common/protocol/codec-support.ts';
import type { ArrayType, Message, StructType } from '../../../common/protocol/schema.ts';

/*
 * A request with a long list of independent entries is served in parts, over several turns, so that other
 * clients are served in between. Its handler gets each part as a request. The answer of each part is encoded at once,
 * so that the objects of only one part are alive.
 */

type Struct = Readonly<Record<string, unknown>>;

/** How the requests of one API are divided. */
interface Division {
  /** The list in the request. If there are several, a request is divided only if just one of them has entries. */
  readonly lists: readonly string[];
  /** The list in the answer. The other fields of the answer come from the last part. */
  readonly answerList: string;
  /** The number of entries in a part, including the entries of nested lists: about 10 ms of work. */
  readonly partSize: number;
  /**
   * The name of an entry; `undefined` if a repeat does no harm. A read answers a repeated name once: a short request
   * could otherwise ask for one large answer many thousand times.
   */
  readonly nameOf?: (entry: never) => string | undefined;
  /** The API refuses a duplicate name. Such a request is not divided, so that the handler sees both. */
  readonly refusesRepeats?: true;
}

/** A request with at most this many entries is served as it is, repeats included, as in Apache Kafka. */
const SHORT_LIST = 16;

const itself = (name: string): string => name;
const byName = ({ name }: Struct): string => name as string;
const byNameOrId = (topic: Struct | string): string =>
  typeof topic === 'string' ? topic : (topic[topic['topicId'] === ZERO_UUID ? 'name' : 'topicId'] as string);
const byResource = ({ resourceType, resourceName }: Struct): string => `${resourceType} ${resourceName}`;
const byResourceWithAllKeys = (resource: Struct): string | undefined =>
  (resource['configurationKeys'] as unknown[] | null)?.length ? undefined : byResource(resource);
const byGroupWithAllTopics = ({ groupId, topics }: Struct): string | undefined =>
  topics === null ? (groupId as string) : undefined;
const byEntity = ({ entity }: Struct): string =>
  (entity as Struct[])
    .map(({ entityType, entityName }) => `${entityType} ${entityName}`)
    .sort()
    .join();

function divided(list: string, answerList: string, partSize: number, nameOf?: Division['nameOf']): Division {
  return { lists: [list], answerList, partSize, ...(nameOf === undefined ? {} : { nameOf }) };
}

function unrepeated(...division: Parameters<typeof divided>): Division {
  return { ...divided(...division), refusesRepeats: true };
}

const DIVISIONS: ReadonlyMap<number, Division> = new Map([
  [ApiKeys.METADATA, divided('topics', 'topics', 1000, byNameOrId)],
  [ApiKeys.LIST_OFFSETS, unrepeated('topics', 'topics', 10_000, byName)],
  [ApiKeys.OFFSET_FOR_LEADER_EPOCH, divided('topics', 'topics', 5000)],
  [ApiKeys.FIND_COORDINATOR, divided('coordinatorKeys', 'coordinators', 1000)],
  [ApiKeys.OFFSET_FETCH, divided('groups', 'groups', 200, byGroupWithAllTopics)],
  [ApiKeys.DESCRIBE_GROUPS, divided('groups', 'groups', 500, itself)],
  [ApiKeys.CONSUMER_GROUP_DESCRIBE, divided('groupIds', 'groups', 500, itself)],
  [ApiKeys.SHARE_GROUP_DESCRIBE, divided('groupIds', 'groups', 500, itself)],
  [ApiKeys.STREAMS_GROUP_DESCRIBE, divided('groupIds', 'groups', 500, itself)],
  [ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS, divided('groups', 'groups', 200, byGroupWithAllTopics)],
  [ApiKeys.DESCRIBE_TRANSACTIONS, divided('transactionalIds', 'transactionStates', 500, itself)],
  [ApiKeys.DESCRIBE_PRODUCERS, divided('topics', 'topics', 2000)],
  [ApiKeys.DESCRIBE_CONFIGS, divided('resources', 'results', 100, byResourceWithAllKeys)],
  [ApiKeys.DELETE_GROUPS, divided('groupsNames', 'results', 500, itself)],
  [ApiKeys.CREATE_ACLS, divided('creations', 'results', 500)],
  [ApiKeys.DELETE_ACLS, divided('filters', 'filterResults', 200)],
  [ApiKeys.CREATE_TOPICS, unrepeated('topics', 'topics', 10, byName)],
  [ApiKeys.CREATE_PARTITIONS, unrepeated('topics', 'results', 100, byName)],
  [
    ApiKeys.DELETE_TOPICS,
    { ...unrepeated('topics', 'responses', 20, byNameOrId), lists: ['topics', 'topicNames'] },
  ],
  [ApiKeys.ALTER_CONFIGS, unrepeated('resources', 'responses', 100, byResource)],
  [ApiKeys.INCREMENTAL_ALTER_CONFIGS, unrepeated('resources', 'responses', 100, byResource)],
  [ApiKeys.ALTER_CLIENT_QUOTAS, unrepeated('entries', 'entries', 1500, byEntity)],
  [
    ApiKeys.ALTER_USER_SCRAM_CREDENTIALS,
    { ...unrepeated('upsertions', 'results', 500, byName), lists: ['upsertions', 'deletions'] },
  ],
]);

/** The requests that serve `request` together; `undefined` if it is served as it is. */
export function partsOf(apiKey: number, request: unknown): readonly unknown[] | undefined {
  const division = DIVISIONS.get(apiKey);
  if (division === undefined) return undefined;
  const body = request as Readonly<Record<string, readonly unknown[] | null>>;
  const list = division.lists.find(name => (body[name]?.length ?? 0) > SHORT_LIST);
  if (list === undefined || division.lists.some(name => name !== list && body[name]!.length > 0))
    return undefined;
  const entries = withoutRepeats(body[list]!, division);
  if (division.refusesRepeats && entries.length < body[list]!.length) return undefined;
  const parts: unknown[][] = [];
  let room = 0;
  for (const entry of entries) {
    if (room <= 0) {
      parts.push([]);
      room = division.partSize;
    }
    parts.at(-1)!.push(entry);
    room -= sizeOf(entry);
  }
  if (parts.length === 1 && entries.length === body[list]!.length) return undefined;
  return parts.map(part => ({ ...body, [list]: part }));
}

function withoutRepeats(entries: readonly unknown[], { nameOf }: Division): readonly unknown[] {
  if (nameOf === undefined) return entries;
  const seen = new Set<string>();
  return entries.filter(entry => {
    const name = nameOf(entry as never);
    return name === undefined || seen.size < seen.add(name).size;
  });
}

function sizeOf(entry: unknown): number {
  let size = 1;
  if (typeof entry !== 'object') return size;
  for (const key in entry) {
    const value = (entry as Struct)[key];
    if (Array.isArray(value)) size += value.length;
  }
  return size;
}

/** A memo of a pure function: for each response, the entry of its divided list as a message of its own. */
const entryMessages = new WeakMap<Message, Message>();

/** Joins the answers to the parts of a request into one answer. */
export class JoinedAnswer {
  private readonly list: string;
  private readonly entryCodec: Codec<Message>;
  private readonly entries = new EncodedList();
  private last: Struct = {};
  private throttleTimeMs = 0;

  constructor(response: Message, apiVersion: number) {
    this.list = DIVISIONS.get(response.apiKey!)!.answerList;
    if (!entryMessages.has(response)) {
      const { fields } = (response.fields[this.list]!.type as ArrayType<StructType>).element;
      entryMessages.set(response, { ...response, name: `${response.name}.${this.list}`, fields });
    }
    this.entryCodec = codecOf(entryMessages.get(response)!, apiVersion);
  }

  add(answer: unknown): void {
    this.last = answer as Struct;
    this.throttleTimeMs = Math.max(
      this.throttleTimeMs,
      (this.last['throttleTimeMs'] as number | undefined) ?? 0,
    );
    const entries = this.last[this.list] as readonly never[] | EncodedList;
    this.entries.length += entries.length;
    if (entries instanceof EncodedList) {
      this.entries.chunks.push(...entries.chunks);
      return;
    }
    const writer = new ByteWriter();
    for (const entry of entries) this.entryCodec.encodeAnswer(writer, entry);
    this.entries.chunks.push(...writer.chunks());
  }

  get answer(): unknown {
    return { ...this.last, throttleTimeMs: this.throttleTimeMs, [this.list]: this.entries };
  }
}
