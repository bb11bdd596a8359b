import { errorName } from '../../../src/common/protocol/errors.ts';

/** Fields that name an item of a list; the first one that is not empty does. */
const IDENTITIES = [
  'name',
  'topic',
  'topicName',
  'groupId',
  'group',
  'transactionalId',
  'resourceName',
  'user',
  'tokenId',
  'partitionIndex',
  'partition',
  'partitionId',
  'index',
  'topicId',
];

/**
 * What an answer tells a client of its rights, a sorted line for each: every error code with its place, every item of a
 * list that has a name, and the operations that the client may do.
 */
export function outlineOf(answer: unknown): string[] {
  return linesOf('', answer).sort();
}

function linesOf(place: string, value: unknown): string[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return [];
  return Object.entries(value).flatMap(([name, item]) => {
    const at = place === '' ? name : `${place}.${name}`;
    if (/errorCode$/i.test(name)) return [`${at}=${errorName(item as number)}`];
    if (/authorizedOperations$/i.test(name)) return [`${at}=${item}`];
    // Each kind of broker has keys of its own.
    if (name === 'configs' && Array.isArray(item)) return [`${at}=${item.length === 0 ? 'none' : 'some'}`];
    if (!Array.isArray(item)) return linesOf(at, item);
    return item.filter(isStruct).flatMap(each => {
      const identity = identityOf(each);
      const itemAt = `${at}[${identity ?? ''}]`;
      return [...(identity === undefined ? [] : [itemAt]), ...linesOf(itemAt, each)];
    });
  });
}

function isStruct(item: unknown): item is Record<string, unknown> {
  return typeof item === 'object' && item !== null;
}

function identityOf(item: Record<string, unknown>): string | undefined {
  const name = IDENTITIES.find(field => (item[field] ?? '') !== '');
  return name === undefined ? undefined : String(item[name]);
}
