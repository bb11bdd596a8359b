import { clipped } from '../../../../common/schemas/limits.ts';
import {
  featureOf,
  type Field,
  joinName,
  messagesOf,
  type Oneof,
  type ProtoFile,
  SCALARS,
  type Scope,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { type Break, BREAKS_MAX } from '../schema-format.ts';
import type { Symbols, Type } from '../../../../common/schemas/protobuf-symbols.ts';

/** One of the two schemas of a comparison. */
export interface Side {
  readonly file: ProtoFile;
  readonly symbols: Symbols;
}

/** The types that can read each other's values. */
const FAMILIES: readonly (readonly string[])[] = [
  ['int32', 'int64', 'uint32', 'uint64', 'bool', 'enum'],
  ['sint32', 'sint64'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
  ['string', 'bytes'],
];

/** The type of a field's values. */
interface Shape {
  /** The name of a scalar, or `enum`, `message` or `group`. An unknown type counts as a message. */
  readonly kind: string;
  readonly name: string;
  readonly type?: Type | undefined;
}

/** A field, in the same form for each way to write it. */
interface Slot {
  readonly name: string;
  readonly label: Field['label'];
  readonly key: Shape | undefined;
  readonly value: Shape;
  readonly oneof: Oneof | undefined;
}

type Slots = ReadonlyMap<number, Slot>;

/**
 * The reasons why `reader` cannot read data of `writer`, by the rules of Confluent's registry. Messages are matched by
 * name and fields by number. Each message is compared once, so the work grows only with the size of the schemas.
 */
export function breaksBetween(reader: Side, writer: Side): Break[] {
  return new Comparison(reader, writer).run();
}

function slotsOf(type: Type, symbols: Symbols): Slots {
  const shapeOf = (name: string, scope: string, isGroup = false): Shape => {
    if (SCALARS.has(name)) return { kind: name, name };
    const found = symbols.type(name, scope);
    const kind = found?.enum ? 'enum' : isGroup ? 'group' : 'message';
    return { kind, name: found?.name ?? name.replace(/^\./, ''), type: found };
  };
  const slotOf = (field: Field, oneof: Oneof | undefined): Slot => {
    const { name, key, options } = field;
    const value = shapeOf(field.type, type.name, symbols.isGroup(field, type.file));
    const map = (of: string, value: Shape): Slot => ({ name, label: '', key: shapeOf(of, ''), value, oneof });
    if (key) return map(key, value);
    const entry = field.label === 'repeated' && value.type?.entry;
    if (entry) return map(entry.key.type, shapeOf(entry.value.type, value.name));
    const label = featureOf(options, 'field_presence') === 'LEGACY_REQUIRED' ? 'required' : field.label;
    return { name, label, key: undefined, value, oneof };
  };
  const slots = new Map<number, Slot>();
  for (const field of type.message!.fields) slots.set(field.number, slotOf(field, undefined));
  for (const oneof of type.message!.oneofs) {
    for (const field of oneof.fields) slots.set(field.number, slotOf(field, oneof));
  }
  return slots;
}

function isMessage({ kind }: Shape): boolean {
  return kind === 'message' || kind === 'group';
}

function fits(reader: Shape, writer: Shape): boolean {
  if (reader.kind === writer.kind) return !isMessage(reader) || reader.name === writer.name;
  return FAMILIES.some(family => family.includes(reader.kind) && family.includes(writer.kind));
}

function typeText({ key, value }: Slot): string {
  const name = clipped(value.name);
  if (key) return `map<${key.name}, ${name}>`;
  return SCALARS.has(value.kind) ? name : `the ${value.kind} ${name}`;
}

class Comparison {
  private readonly reader: Side;
  private readonly writer: Side;
  private readonly breaks: Break[] = [];
  /** The messages to compare, by full name. The map grows while it is walked. */
  private readonly pairs = new Map<string, { path: string; reader: Type; writer: Type }>();

  constructor(reader: Side, writer: Side) {
    this.reader = reader;
    this.writer = writer;
  }

  run(): Break[] {
    const { file } = this.writer;
    if (this.reader.file.package !== file.package) {
      const [read, written] = [this.reader.file, file].map(each =>
        each.package === '' ? 'no package' : `the package ${clipped(each.package)}`,
      );
      const problem = `the reader has ${read} and the writer has ${written}, so all their messages have other names`;
      return [{ path: 'package', problem, remedy: 'use the same package in both' }];
    }
    this.matchMessages(file, '');
    for (const { path, reader, writer } of this.pairs.values()) {
      if (this.breaks.length === BREAKS_MAX) break;
      const read = slotsOf(reader, this.reader.symbols);
      const written = slotsOf(writer, this.writer.symbols);
      this.compareFields(path, read, written);
      this.compareOneofs(path, read, written);
    }
    return this.breaks;
  }

  private add(scope: string, name: string, problem: string, remedy: string): void {
    if (this.breaks.length < BREAKS_MAX)
      this.breaks.push({ path: clipped(joinName(scope, name)), problem, remedy });
  }

  /** A record can be of any message of the writer's file, so the reader's file must declare each of them. */
  private matchMessages(declarations: Scope, scope: string): void {
    // The message of a group goes with its field.
    const declared = new Set(declarations.messages);
    for (const message of messagesOf(declarations)) {
      const path = joinName(scope, message.name);
      const name = `.${joinName(this.writer.file.package, path)}`;
      const writer = this.writer.symbols.type(name, '');
      if (writer?.message !== message || writer.entry) continue;
      const reader = this.reader.symbols.type(name, '');
      if (reader?.message && reader.file === this.reader.file) {
        this.pairs.set(writer.name, { path, reader, writer });
        this.matchMessages(message, path);
      } else if (declared.has(message)) {
        const problem = 'the writer declares this message, and the reader does not';
        this.add(scope, message.name, problem, 'declare it in the reader too, under the same name');
      }
    }
  }

  /** Confluent's registry takes a field that moves into or out of a oneof for a new field, whatever its type. */
  private compareFields(path: string, read: Slots, written: Slots): void {
    const remedy = 'keep a required field in both, outside of oneofs, and add only optional fields';
    for (const [number, slot] of read) {
      const other = written.get(number);
      if (other !== undefined && other.oneof?.name === slot.oneof?.name)
        this.compareField(path, number, slot, other);
      else if (slot.label === 'required') {
        this.add(
          path,
          slot.name,
          `the reader requires field ${number}, and the writer can leave it out`,
          remedy,
        );
      }
    }
    for (const [number, { name, label }] of written) {
      if (label !== 'required' || (read.has(number) && read.get(number)!.oneof === undefined)) continue;
      this.add(
        path,
        name,
        `the writer requires field ${number}, and the reader lacks it or has it in a oneof`,
        remedy,
      );
    }
  }

  private compareField(path: string, number: number, reader: Slot, writer: Slot): void {
    const keysFit = reader.key && writer.key ? fits(reader.key, writer.key) : reader.key === writer.key;
    if (!keysFit || !fits(reader.value, writer.value)) {
      const family = writer.key ? undefined : FAMILIES.find(each => each.includes(writer.value.kind));
      const types = family ? `one of ${family.join(', ')}` : typeText(writer);
      this.add(
        path,
        reader.name,
        `the reader has ${typeText(reader)} as field ${number}, and the writer has ${typeText(writer)}`,
        `use ${types} in the reader, or give the changed field a new number`,
      );
      return;
    }
    const isNumeric = !isMessage(reader.value) && !['string', 'bytes'].includes(reader.value.kind);
    if (isNumeric && reader.label !== '' && writer.label !== '' && reader.label !== writer.label) {
      this.add(
        path,
        reader.name,
        `field ${number} is ${reader.label} in the reader and ${writer.label} in the writer`,
        'use the same label in both, or give the changed field a new number',
      );
    }
    const [read, written] = [reader.value.type, writer.value.type];
    if (!read?.message || !written?.message || read === written || this.pairs.has(read.name)) return;
    const inner = `${path}.${reader.name}${reader.label === 'repeated' || reader.key ? '[]' : ''}`;
    this.pairs.set(read.name, { path: clipped(inner), reader: read, writer: written });
  }

  private compareOneofs(path: string, read: Slots, written: Slots): void {
    /** For each oneof of the reader, the first of its fields that the writer has too. */
    const firsts = new Map<string, Slot | undefined>();
    for (const [number, { name, oneof }] of read) {
      if (oneof === undefined) continue;
      const first = firsts.get(oneof.name);
      const other = written.get(number);
      firsts.set(oneof.name, first ?? other);
      if (!first || !other || (other.oneof !== undefined && other.oneof === first.oneof)) continue;
      this.add(
        path,
        name,
        `the writer can set both this field and ${clipped(first.name)}, and the reader's oneof ${clipped(oneof.name)} keeps only one of them`,
        'keep the field where the writer has it, or move it into a new oneof by itself',
      );
    }
    for (const [number, { name, oneof }] of written) {
      if (oneof === undefined || !firsts.has(oneof.name) || read.get(number)?.oneof?.name === oneof.name)
        continue;
      this.add(
        path,
        name,
        `the writer has field ${number} in the oneof ${clipped(oneof.name)} and the reader does not, so the reader would take the oneof for unset`,
        "keep the field in the reader's oneof",
      );
    }
  }
}
