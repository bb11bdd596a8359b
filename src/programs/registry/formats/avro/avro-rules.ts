import { Comparison, type Finding } from '../comparison.ts';
import type { Break } from '../schema-format.ts';
import { clipped } from '../../../../common/schemas/limits.ts';
import {
  type AvroEnum,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isNamed,
  type NamedType,
} from '../../../../common/schemas/avro-schema.ts';

type Findings = Iterable<Finding<AvroType>>;

/** For each kind of a writer, the other kinds that read it. */
const PROMOTIONS: Partial<Record<AvroType['kind'], readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
};

/** The schema resolution of the Avro specification, with the verdicts of Java's `SchemaCompatibility`. */
export function avroBreaks(reader: AvroType, writer: AvroType): Break[] {
  return new AvroRules().comparison.breaks(
    reader,
    writer,
    isNamed(reader) ? clipped(reader.shortName) : 'value',
  );
}

class AvroRules {
  readonly comparison = new Comparison<AvroType>((reader, writer) => this.findings(reader, writer));
  private readonly indexes = new Map<AvroUnion, Map<string, AvroType[]>>();

  private *findings(reader: AvroType, writer: AvroType): Findings {
    if (writer.kind === 'union') {
      for (const branch of writer.branches) {
        // Most unions are optional primitives, which need no pair of their own.
        const isKept =
          reader.kind === 'union' && reader.branches.length <= 4 && reader.branches.includes(branch);
        if (isKept) this.comparison.work.spend();
        else yield { reader, writer: branch };
      }
    } else if (reader.kind === 'union') yield* this.union(reader, writer);
    else if (reader.kind !== writer.kind) {
      const promotions = PROMOTIONS[writer.kind] ?? [];
      if (promotions.includes(reader.kind)) return;
      yield {
        problem: `the reader has ${described(reader)}, which cannot read the writer's ${described(writer)}`,
        remedy: `give the reader ${[described(writer), ...promotions].join(' or ')}, alone or in a union`,
      };
    } else if ('items' in reader && 'items' in writer) {
      yield { step: reader.kind === 'array' ? '[]' : '.*', reader: reader.items, writer: writer.items };
    } else if (isNamed(reader) && isNamed(writer)) yield* this.named(reader, writer);
  }

  private *union(reader: AvroUnion, writer: AvroType): Findings {
    const index = this.indexOf(reader);
    const keys = isNamed(writer)
      ? [`name ${writer.shortName}`, `alias ${writer.name}`]
      : [writer.kind, ...(PROMOTIONS[writer.kind] ?? [])];
    let closest: AvroType | undefined;
    for (const key of keys) {
      for (const branch of index.get(key) ?? []) {
        if (this.comparison.fits(branch, writer)) return;
        closest ??= branch;
      }
    }
    if (closest !== undefined)
      yield { step: isNamed(closest) ? `(${closest.shortName})` : '', reader: closest, writer };
    else {
      yield {
        problem: `the writer can write ${described(writer)}, and the reader's union has no branch for it`,
        remedy: `add ${described(writer)} to the reader's union`,
      };
    }
  }

  /** The branches of a union by their kinds, names and aliases. */
  private indexOf(union: AvroUnion): Map<string, AvroType[]> {
    const index = this.indexes.get(union) ?? new Map<string, AvroType[]>();
    if (this.indexes.has(union)) return index;
    for (const branch of union.branches) {
      const keys = isNamed(branch)
        ? [`name ${branch.shortName}`, ...Array.from(branch.aliases.keys(), each => `alias ${each}`)]
        : [branch.kind];
      for (const key of keys) {
        this.comparison.work.spend(1 + (key.length >> 4));
        if (!index.get(key)?.push(branch)) index.set(key, [branch]);
      }
    }
    this.indexes.set(union, index);
    return index;
  }

  private *named(reader: NamedType, writer: NamedType): Findings {
    if (reader.shortName !== writer.shortName && !reader.aliases.has(writer.name)) {
      yield {
        problem: `the reader has ${described(reader)}, and the writer has ${described(writer)}`,
        remedy: `keep the name, or give the reader's type the alias ${clipped(writer.name)}`,
      };
    }
    if (reader.kind === 'record' && writer.kind === 'record') yield* this.fields(reader, writer);
    if (reader.kind === 'enum' && writer.kind === 'enum') yield* this.symbols(reader, writer);
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size) {
      yield {
        problem: `the reader's fixed has ${reader.size} bytes, and the writer's has ${writer.size}`,
        remedy: 'keep the size, and add a new field for the other size',
      };
    }
  }

  private *fields(reader: AvroRecord, writer: AvroRecord): Findings {
    for (const { name, aliases, type, fallback } of reader.fields) {
      this.comparison.work.spend(1 + aliases.length);
      const step = `.${name}`;
      const [first, second] = [name, ...aliases].filter(each => writer.byName.has(each));
      if (second !== undefined) {
        yield {
          step,
          problem: `the reader's name and aliases match both ${clipped(first!)} and ${clipped(second)} of the writer`,
          remedy: `remove the alias ${clipped(second)} from the reader`,
        };
      } else if (first !== undefined) yield { step, reader: type, writer: writer.byName.get(first)!.type };
      else if (fallback === undefined) {
        yield {
          step,
          problem: 'the reader needs this field, and the writer lacks it',
          remedy: "give it a default in the reader; if it was renamed, give it the writer's name as an alias",
        };
      }
    }
  }

  private *symbols(reader: AvroEnum, writer: AvroEnum): Findings {
    if (reader.fallback !== undefined && reader.names.has(reader.fallback)) return;
    this.comparison.work.spend(writer.names.size);
    const missing = [...writer.names].filter(each => !reader.names.has(each));
    if (missing.length === 0) return;
    const shown = missing.slice(0, 5).map(each => clipped(each));
    yield {
      problem: `the reader's enum lacks ${shown.join(', ')}${missing.length > 5 ? ' and more' : ''}, which the writer can write`,
      remedy: "keep the writer's symbols in the reader, or give the reader's enum a default",
    };
  }
}

function described(type: AvroType): string {
  return isNamed(type) ? `${type.kind} ${clipped(type.name)}` : type.kind;
}
