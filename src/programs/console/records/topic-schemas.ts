import { ToolError } from '../../../common/base/tool-error.ts';
import { isFramed } from '../../../common/schemas/frame.ts';
import type { PartEncoder } from '../../decoding/part-encoder.ts';
import { search } from '../../search/search.ts';
import type { SearchHit } from '../../search/search-events.ts';
import type { PartSchema, TopicSchemas, WriterSchema } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { topicNamed } from '../views/topics.ts';
import { templateOf } from './record-template.ts';

/** The newest record alone would not do: it may be the one that somebody has written as text. */
const SAMPLED_RECORDS = 20;
const SAMPLE_TIMEOUT_MS = 10_000;
const TEXT_FORMATS = ['auto', 'text', 'json'];

type Part = keyof TopicSchemas;

/** The schemas that keys and values can be written with, or else the signs that text does not belong into the topic. */
export async function topicSchemas(
  session: UserSession,
  { topic }: { topic: string },
): Promise<TopicSchemas> {
  // The registry knows only the console's login, so the cluster decides who may ask.
  await topicNamed(session, topic);
  const decoders = await session.decoders(topic);
  const sample = newestRecords(session, topic);
  const describe = async (part: Part): Promise<PartSchema> => {
    try {
      const encoder = await decoders.encoderIfAny(topic, part);
      if (encoder !== undefined) return { schema: writerSchema(encoder), doubt: null };
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      return { schema: null, doubt: error.message };
    }
    const { formatName } = decoders.forTopic(topic)[part];
    const doubt = TEXT_FORMATS.includes(formatName)
      ? doubtOf(await sample, topic, part)
      : `The ${part}s of this topic have the format ${formatName}, which the console cannot write.`;
    return { schema: null, doubt };
  };
  const [key, value] = await Promise.all([describe('key'), describe('value'), sample]);
  return { key, value };
}

function writerSchema({ label, latest }: PartEncoder): WriterSchema {
  const { id, schema, sources } = latest;
  let name: string | undefined;
  if (schema.format === 'avro') name = 'name' in schema.type ? schema.type.name : schema.type.kind;
  if (schema.format === 'protobuf') name = schema.messages[0]?.message.name;
  return {
    id,
    label,
    format: schema.format,
    name: name ?? null,
    text: sources.at(-1)!.text,
    template: templateOf(latest),
  };
}

/** Resolves to `undefined` if the topic may have records, and none could be read. */
async function newestRecords(session: UserSession, topic: string): Promise<SearchHit[] | undefined> {
  const { decoders, runtime } = session.settings;
  const over = new AbortController();
  const timer = runtime.timers.after(SAMPLE_TIMEOUT_MS, () => over.abort());
  // The format `hex` keeps the registry out of it.
  const query = {
    topic,
    order: 'newest',
    limit: SAMPLED_RECORDS,
    // Every record shows the schema of its producer, and the sample must not wait for a transaction.
    onlyCommitted: false,
    keyFormat: 'hex',
    valueFormat: 'hex',
  } as const;
  const hits: SearchHit[] = [];
  let isComplete = false;
  const read = async (): Promise<void> => {
    for await (const event of search(session.streamClient(over.signal), decoders, query, over.signal)) {
      if (event.type === 'hit') hits.push(event);
      if (event.type === 'end') isComplete = event.outcome === 'complete';
    }
  };
  try {
    await ifGiven(read());
  } finally {
    timer.cancel();
    over.abort();
  }
  return isComplete || hits.length > 0 ? hits : undefined;
}

function doubtOf(sample: readonly SearchHit[] | undefined, topic: string, part: Part): string | null {
  if (sample === undefined)
    return `The records of this topic could not be read, so it is unknown whether its ${part}s have a schema.`;
  const hasId = sample.some(({ record }) => {
    const bytes = record[part];
    return (
      (bytes !== null && isFramed(bytes)) || record.headers.some(({ key }) => key === `__${part}_schema_id`)
    );
  });
  if (!hasId) return null;
  return (
    `The newest ${part}s of this topic seem to have a schema id, but the console has no schema to write them with. ` +
    `It needs --schema-registry or Read on _schemas, and the subject ${topic}-${part} or another that its --decoder-config names.`
  );
}
