import { ToolError } from '../../common/base/tool-error.ts';
import { nearest } from '../../common/config/edit-distance.ts';
import { qualified } from '../../common/schemas/topic/subject-names.ts';
import type { DecodedParts, FormatChoice } from './decoded.ts';
import { type Format, formatsOf } from './formats.ts';
import { PartDecoder, type RecordBytes } from './part-decoder.ts';
import { PartEncoder } from './part-encoder.ts';
import type { FileSchemas } from './schema-files.ts';
import { SchemaLookup } from './schema-lookup.ts';
import type { SchemaReader } from './schema-reader.ts';

/** A subject that is left out comes from the settings of the topic, or else is its name with `-key` or `-value`. */
export interface SubjectChoice {
  readonly keySubject?: string | undefined;
  readonly valueSubject?: string | undefined;
}

export type TopicSettings = FormatChoice & SubjectChoice;

/** Encodes the records of one topic. A part without an encoder is written as it is. */
export type RecordEncoder = Readonly<Record<'key' | 'value', PartEncoder | undefined>>;

export interface DecoderSources {
  readonly registry?: SchemaReader | undefined;
  readonly files?: FileSchemas | undefined;
  readonly topics?: ReadonlyMap<string, TopicSettings> | undefined;
}

/** Decodes the records of one topic for one reader. */
export interface RecordDecoder {
  readonly key: PartDecoder;
  readonly value: PartDecoder;
  decode(record: RecordBytes): Promise<DecodedParts>;
}

/** The formats and schemas that a process knows. It caches only schemas, so all readers may share it. */
export class Decoders {
  /** The names that a {@link FormatChoice} may have. */
  readonly formats: readonly string[];
  private readonly sources: DecoderSources;
  private readonly byName: ReadonlyMap<string, Format>;

  /** Throws `ToolError` if a topic has a format that does not exist. */
  constructor(sources: DecoderSources = {}) {
    this.sources = sources;
    this.byName = formatsOf(sources.files);
    this.formats = ['auto', ...this.byName.keys()];
    for (const topic of sources.topics?.keys() ?? []) this.forTopic(topic);
  }

  get registry(): SchemaReader | undefined {
    return this.sources.registry;
  }

  /** The default subjects of `topic` are those in the registry's `context`. */
  withRegistry(registry: SchemaReader, topic: string, context: string | undefined): Decoders {
    const topics = new Map(this.sources.topics);
    const own = topics.get(topic);
    const subjectOf = (part: 'key' | 'value') =>
      own?.[`${part}Subject`] ?? qualified(`${topic}-${part}`, context);
    topics.set(topic, { ...own, keySubject: subjectOf('key'), valueSubject: subjectOf('value') });
    return new Decoders({ ...this.sources, registry, topics });
  }

  /** Throws `ToolError` for a format that does not exist, or that schema files define in different ways. */
  forTopic(topic: string, choice: FormatChoice = {}): RecordDecoder {
    const { registry, files, topics } = this.sources;
    const lookup = registry && new SchemaLookup(registry);
    const decoderOf = (part: 'key' | 'value'): PartDecoder => {
      const name = choice[`${part}Format`] ?? topics?.get(topic)?.[`${part}Format`] ?? 'auto';
      if (!this.formats.includes(name)) throw this.unknownFormat(topic, part, name);
      const conflict = name.startsWith('avro:') && files?.avroConflicts.get(name.slice('avro:'.length));
      if (conflict) {
        throw new ToolError(
          `The ${part}s of ${topic} cannot be read as ${name}: ${conflict}. Name only one of these files.`,
        );
      }
      const subject = topics?.get(topic)?.[`${part}Subject`] || `${topic}-${part}`;
      return new PartDecoder(topic, part, name, this.byName.get(name), lookup, subject);
    };
    const [key, value] = [decoderOf('key'), decoderOf('value')];
    return {
      key,
      value,
      decode: async record => ({ key: await key.decode(record), value: await value.decode(record) }),
    };
  }

  /**
   * The encoders of the latest schemas of a topic. An empty subject gives none, and neither does a missing default
   * subject of the keys. Rejects with `ToolError`.
   */
  async encoderFor(topic: string, choice: SubjectChoice = {}): Promise<RecordEncoder> {
    const { registry, topics } = this.sources;
    if (registry === undefined) {
      throw new ToolError(
        'Writing with a schema needs a registry: name it with --schema-registry or schema.registry.url.',
      );
    }
    const encoderOf = async (part: 'key' | 'value'): Promise<PartEncoder | undefined> => {
      const named = choice[`${part}Subject`] ?? topics?.get(topic)?.[`${part}Subject`];
      if (named === '') return undefined;
      const subject = named ?? `${topic}-${part}`;
      const encoder = await PartEncoder.of(registry, part, subject);
      if (encoder !== undefined || (part === 'key' && named === undefined)) return encoder;
      throw new ToolError(
        `The schema registry has no subject ${subject}, so nothing was written. Register a schema, or name another ` +
          `subject with --${part}-subject. An empty name writes the ${part}s as they are.`,
      );
    };
    return { value: await encoderOf('value'), key: await encoderOf('key') };
  }

  /** The encoder of one part; `undefined` if no registry has a schema for it. Rejects with `ToolError`. */
  async encoderIfAny(topic: string, part: 'key' | 'value'): Promise<PartEncoder | undefined> {
    const { registry, topics } = this.sources;
    const subject = topics?.get(topic)?.[`${part}Subject`] ?? `${topic}-${part}`;
    return registry === undefined || subject === ''
      ? undefined
      : await PartEncoder.of(registry, part, subject);
  }

  private unknownFormat(topic: string, part: string, name: string): ToolError {
    const meant = nearest(name, this.formats);
    const listed = `${this.formats.slice(0, 30).join(', ')}${this.formats.length > 30 ? ', ...' : ''}`;
    return new ToolError(
      `The ${part}s of ${topic} cannot be read as ${name}: there is no such format.` +
        `${meant === undefined ? '' : ` Did you mean ${meant}?`}\n` +
        `The formats are ${listed}. Schema files add avro:NAME and protobuf:NAME, and auto uses the schema registry.`,
    );
  }
}
