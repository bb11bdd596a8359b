import { mapLimited } from '../../common/base/slots.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import type { Decoders } from '../decoding/decoders.ts';
import { counted } from '../diagnosis/counted.ts';
import { orRefusal } from '../diagnosis/refusals.ts';
import { type DeadLetterTopics, deadLetterTopics } from './dead-letter-topics.ts';
import { type Findings, joinFindings, partitionsOf } from './erasure-report.ts';
import { findServed, type KeyQuery } from './served-records.ts';
import { type ErasurePlaces, StoredRecords } from './stored-records.ts';

const TOPICS_AT_ONCE = 4;

export interface LetterRequest extends ErasurePlaces, KeyQuery {
  readonly decoders: Decoders;
  /** The operands of the command. The first is the topic. */
  readonly operands: readonly string[];
}

export interface DeadLetters {
  readonly findings: Partial<Findings>;
  /** Whether the key of some letter of the topic is not text. */
  readonly hasBinaryKeys: boolean;
}

/**
 * Searches for dead letters with copies of the key's records, wherever the topic's own records are searched. `keys` are
 * the known stored forms of the key.
 */
export async function findDeadLetters(request: LetterRequest, keys: readonly Buffer[]): Promise<DeadLetters> {
  const { topics, unchecked } = await deadLetterTopics(request.client, request.topic);
  // A letter that fails again names only the dead-letter topic that it came from.
  const origins = [request.topic, ...topics.map(({ name }) => name)];
  const all = await mapLimited(topics, TOPICS_AT_ONCE, topic => searchTopic(request, topic, keys, origins));
  return {
    findings: joinFindings([...all.map(({ findings }) => findings), { unchecked }]),
    hasBinaryKeys: all.some(({ hasBinaryKeys }) => hasBinaryKeys),
  };
}

async function searchTopic(
  request: LetterRequest,
  topic: DeadLetterTopics['topics'][number],
  keys: readonly Buffer[],
  origins: readonly string[],
): Promise<DeadLetters> {
  const { client, decoders, key, keyFormat, operands, suggest, onProgress } = request;
  const place = `the dead letters in ${topic.name}`;
  const query = { topic: topic.name, key, keyFormat, origins };
  const served = await orRefusal(
    findServed(client, decoders, query, () => onProgress(`Searching ${topic.name}`)),
  );
  if (served instanceof KafkaError)
    return { findings: { unchecked: [{ place, reason: served.message }] }, hasBinaryKeys: false };

  const forms = new Set([...keys.map(each => each.toString('hex')), ...served.forms.keys()]);
  const wanted = { keys: Array.from(forms, digits => Buffer.from(digits, 'hex')), origins };
  const stored = new StoredRecords(request, topic, wanted);
  await stored.searchBrokers();
  await stored.searchStore();
  const found = stored.findings(client.runtime.clock.wallMs(), topic.isCompacted);

  const command = suggest('odradek topic erase', operands.with(0, topic.name), {
    key,
    'key-format': keyFormat,
  });
  const count = served.partitions.reduce((sum, { records }) => sum + records, 0);
  const readable = {
    place,
    partitions: partitionsOf(served.partitions),
    untilMs: null,
    detail: `${counted(count, 'letter')} with the record, until that topic's retention.`,
  };
  const within = <Item extends { readonly place: string }>(item: Item): Item => ({
    ...item,
    place: `${place} (${item.place})`,
  });
  // The first entry gives the command.
  const remains = [...(count > 0 ? [readable] : []), ...found.remains.map(within)].map((each, index) =>
    index === 0 ? { ...each, detail: `${each.detail} See ${command}` } : each,
  );
  const unchecked = [...served.problems.map(reason => ({ place, reason })), ...found.unchecked.map(within)];
  const gone = remains.length + unchecked.length === 0 ? [place] : [];
  return { findings: { gone, remains, unchecked }, hasBinaryKeys: stored.hasBinaryKeys };
}
