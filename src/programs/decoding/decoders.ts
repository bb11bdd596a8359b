import { ToolError } from '../../common/base/tool-error.ts';
import { nearest } from '../../common/config/edit-distance.ts';
import type { DecodedParts, FormatChoice } from './decoded.ts';
import { type Format, formatsOf } from './formats.ts';
import { PartDecoder, type RecordBytes } from './part-decoder.ts';
import type { FileSchemas } from './schema-files.ts';
import { SchemaLookup } from './schema-lookup.ts';
import type { SchemaRegistry } from './schema-registry.ts';

/** The settings of one topic. A subject that is left out is the topic's name with `-key` or `-value`. */
export interface TopicSettings extends FormatChoice {
  readonly keySubject?: string | undefined;
  readonly valueSubject?: string | undefined;
}

export interface DecoderSources {
  readonly registry?: SchemaRegistry | undefined;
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
      const subject = topics?.get(topic)?.[`${part}Subject`] ?? `${topic}-${part}`;
      return new PartDecoder(topic, part, name, this.byName.get(name), lookup, subject);
    };
    const [key, value] = [decoderOf('key'), decoderOf('value')];
    return {
      key,
      value,
      decode: async record => ({ key: await key.decode(record), value: await value.decode(record) }),
    };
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
