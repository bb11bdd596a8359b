import { Comparison, type Finding } from '../comparison.ts';
import type { Break } from '../schema-format.ts';
import { clipped } from '../schema-work.ts';
import {
  type AvroDefinition,
  type EnumDefinition,
  isNamed,
  type NamedDefinition,
  type RecordDefinition,
  type UnionDefinition,
} from './avro-definition.ts';

type Findings = Iterable<Finding<AvroDefinition>>;

/** For each kind of a writer, the other kinds that read it. */
const PROMOTIONS: Partial<Record<AvroDefinition['kind'], readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
};

/** The schema resolution of the Avro specification, with the verdicts of Java's `SchemaCompatibility`. */
export function avroBreaks(reader: AvroDefinition, writer: AvroDefinition): Break[] {
  return new AvroRules().comparison.breaks(reader, writer, isNamed(reader) ? clipped(reader.name) : 'value');
}

class AvroRules {
  readonly comparison = new Comparison<AvroDefinition>((reader, writer) => this.findings(reader, writer));
  private readonly indexes = new Map<UnionDefinition, Map<string, AvroDefinition[]>>();

  private *findings(reader: AvroDefinition, writer: AvroDefinition): Findings {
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

  private *union(reader: UnionDefinition, writer: AvroDefinition): Findings {
    const index = this.indexOf(reader);
    const keys = isNamed(writer)
      ? [`name ${writer.name}`, `alias ${writer.fullName}`]
      : [writer.kind, ...(PROMOTIONS[writer.kind] ?? [])];
    let closest: AvroDefinition | undefined;
    for (const key of keys) {
      for (const branch of index.get(key) ?? []) {
        if (this.comparison.fits(branch, writer)) return;
        closest ??= branch;
      }
    }
    if (closest !== undefined)
      yield { step: isNamed(closest) ? `(${closest.name})` : '', reader: closest, writer };
    else {
      yield {
        problem: `the writer can write ${described(writer)}, and the reader's union has no branch for it`,
        remedy: `add ${described(writer)} to the reader's union`,
      };
    }
  }

  /** The branches of a union by their kinds, names and aliases. */
  private indexOf(union: UnionDefinition): Map<string, AvroDefinition[]> {
    const index = this.indexes.get(union) ?? new Map<string, AvroDefinition[]>();
    if (this.indexes.has(union)) return index;
    for (const branch of union.branches) {
      const keys = isNamed(branch)
        ? [`name ${branch.name}`, ...Array.from(branch.aliases.keys(), each => `alias ${each}`)]
        : [branch.kind];
      for (const key of keys) {
        this.comparison.work.spend(1 + (key.length >> 4));
        if (!index.get(key)?.push(branch)) index.set(key, [branch]);
      }
    }
    this.indexes.set(union, index);
    return index;
  }

  private *named(reader: NamedDefinition, writer: NamedDefinition): Findings {
    if (reader.name !== writer.name && !reader.aliases.has(writer.fullName)) {
      yield {
        problem: `the reader has ${described(reader)}, and the writer has ${described(writer)}`,
        remedy: `keep the name, or give the reader's type the alias ${clipped(writer.fullName)}`,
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

  private *fields(reader: RecordDefinition, writer: RecordDefinition): Findings {
    for (const { name, aliases, type, fallback } of reader.fields.values()) {
      this.comparison.work.spend(1 + aliases.length);
      const step = `.${name}`;
      const [first, second] = [name, ...aliases].filter(each => writer.fields.has(each));
      if (second !== undefined) {
        yield {
          step,
          problem: `the reader's name and aliases match both ${clipped(first!)} and ${clipped(second)} of the writer`,
          remedy: `remove the alias ${clipped(second)} from the reader`,
        };
      } else if (first !== undefined) yield { step, reader: type, writer: writer.fields.get(first)!.type };
      else if (fallback === undefined) {
        yield {
          step,
          problem: 'the reader needs this field, and the writer lacks it',
          remedy: "give it a default in the reader; if it was renamed, give it the writer's name as an alias",
        };
      }
    }
  }

  private *symbols(reader: EnumDefinition, writer: EnumDefinition): Findings {
    if (reader.fallback !== undefined && reader.symbols.has(reader.fallback)) return;
    this.comparison.work.spend(writer.symbols.size);
    const missing = [...writer.symbols].filter(each => !reader.symbols.has(each));
    if (missing.length === 0) return;
    const shown = missing.slice(0, 5).map(each => clipped(each));
    yield {
      problem: `the reader's enum lacks ${shown.join(', ')}${missing.length > 5 ? ' and more' : ''}, which the writer can write`,
      remedy: "keep the writer's symbols in the reader, or give the reader's enum a default",
    };
  }
}

function described(type: AvroDefinition): string {
  return isNamed(type) ? `${type.kind} ${clipped(type.fullName)}` : type.kind;
}
