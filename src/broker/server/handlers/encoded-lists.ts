import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import { EncodedList } from '../../../common/protocol/codec-support.ts';
import type { ArrayType, Message, StructType } from '../../../common/protocol/schema.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';

/** A list that has grown to this size waits for its turn in the budget of responses. */
const LONG_BYTES = 16 * 1024;

/** One entry of the nested list at `path` of a response, as a message of its own. */
export function entryMessageOf(response: Message, ...path: string[]): Message {
  let { fields } = response;
  for (const list of path) fields = (fields[list]!.type as ArrayType<StructType>).element.fields;
  return { ...response, name: [response.name, ...path].join('.'), fields };
}

/** Makes an answer that lists all things of one kind. Many clients may ask at once, so they take turns. */
export async function inListTurn<Answer>(
  { turns, memory }: Pick<Runtime, 'turns' | 'memory'>,
  kind: string,
  list: () => Answer | Promise<Answer>,
): Promise<Answer> {
  const endTurn = await memory.responses.beginList(kind);
  try {
    await turns.answers.pause();
    return await list();
  } finally {
    endTurn();
  }
}

/** Encodes a list that can take many megabytes, over several turns. `entry` is from {@link entryMessageOf}. */
export async function encodeList(
  { turns: { answers: share }, memory }: Pick<Runtime, 'turns' | 'memory'>,
  entry: Message,
  version: number,
  items: Iterable<unknown>,
): Promise<EncodedList> {
  const codec = codecOf(entry, version);
  const list = new EncodedList();
  let writer = new ByteWriter();
  let flushedBytes = 0;
  let endTurn: (() => void) | undefined;
  try {
    for (const item of items) {
      if (endTurn === undefined && flushedBytes + writer.size > LONG_BYTES)
        endTurn = await memory.responses.beginList(entry.name);
      if (share.isOver) {
        flushedBytes += writer.size;
        if (writer.size > 0) list.chunks.push(writer.concat());
        await share.next();
        writer = new ByteWriter();
      }
      codec.encodeAnswer(writer, item as never);
      list.length++;
    }
  } finally {
    endTurn?.();
  }
  if (writer.size > 0) list.chunks.push(writer.concat());
  return list;
}
