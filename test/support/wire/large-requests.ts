import {
  inVersions,
  type Message,
  parseVersions,
  type TypeRef,
} from '../../../src/common/protocol/schema.ts';
import { sampleRequest } from './sample-request.ts';

/* A usual request names up to 50 topics of 10 partitions, or 500 groups, ACLs or users. These are ten times that. */
export const TOPIC_COUNT = 500;
export const PARTITION_COUNT = 10;
export const NAME_COUNT = 5_000;

export interface Topic {
  readonly name: string;
  readonly topicId: string;
}

/** The values of fields by their names, at any depth of a request. */
export type Values = Readonly<Record<string, unknown>>;

const TOPIC_LISTS = /^(topics|topicData|topicPartitions)$/;
const PARTITION_LISTS = /^(partitions|partitionData|partitionIndexes)$/;

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

export function names(prefix: string, count = NAME_COUNT): string[] {
  return times(count, index => `${prefix}-${index}`);
}

/**
 * A request of any API in which each list of topics has all `topics`, each list of partitions all partitions, and each
 * top-level list of strings {@link NAME_COUNT} group ids. `values` replaces fields, these lists too.
 */
export function largeRequest(
  message: Message,
  version: number,
  topics: readonly Topic[],
  values: Values,
): Values {
  const fill = (fields: Message['fields'], topicId: string, given: Values): Values => {
    const struct = sampleRequest({ ...message, fields }, version, topicId, given);
    for (const [name, { type, versions }] of Object.entries(fields)) {
      if (typeof type === 'string' || !('element' in type) || name in given) continue;
      if (!inVersions(parseVersions(versions), version)) continue;
      const entry = (id: string, more: Values, plain: unknown) =>
        isStruct(type.element) ? fill(type.element.fields, id, { ...given, ...more }) : plain;
      if (TOPIC_LISTS.test(name)) {
        struct[name] = topics.map(({ name: topic, topicId: id }) =>
          entry(id, { topic, name: topic, topicName: topic }, topic),
        );
      } else if (PARTITION_LISTS.test(name)) {
        struct[name] = times(PARTITION_COUNT, index =>
          entry(topicId, { index, partition: index, partitionIndex: index }, index),
        );
      } else if (type.element === 'string' && fields === message.fields) {
        struct[name] = names('group');
      } else if (isStruct(type.element) && (struct[name] as unknown[] | null | undefined)?.length === 1) {
        struct[name] = [entry(topicId, {}, undefined)];
      }
    }
    return struct;
  };
  return fill(message.fields, topics[0]?.topicId ?? '', values);
}

function isStruct(type: TypeRef): type is Extract<TypeRef, { fields: unknown }> {
  return typeof type !== 'string' && 'fields' in type;
}

/** Whether a request of this version has a list. */
export function hasList({ fields }: Pick<Message, 'fields'>, version: number): boolean {
  return Object.values(fields).some(
    ({ type, versions }) =>
      inVersions(parseVersions(versions), version) &&
      typeof type !== 'string' &&
      ('element' in type || hasList(type, version)),
  );
}

/** The number of entries in all lists of a request. */
export function entryCount(value: unknown): number {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return 0;
  return Object.values(value).reduce<number>(
    (sum, each) => sum + entryCount(each),
    Array.isArray(value) ? value.length : 0,
  );
}
