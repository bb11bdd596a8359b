import { MalformedError } from '../base/bytes/byte-reader.ts';
import {
  featureOf,
  type Field,
  fieldsOf,
  joinName,
  type Message,
  messagesOf,
  optionOf,
  type ProtoFile,
  SCALARS,
  type Scope,
  type Value,
} from './protobuf-syntax.ts';
import { clipped, NAME_LENGTH_MAX, WorkLimit } from './limits.ts';
import { builtInFiles } from './protobuf-built-in.ts';

/** A message or an enum. */
export interface Type {
  /** The full name, without a dot in front. */
  readonly name: string;
  readonly file: ProtoFile;
  readonly message?: Message;
  /** The values of an enum. Of several names for one number, `names` has the first. */
  readonly enum?: { readonly numbers: Map<string, number>; readonly names: Map<number, string> };
  /** Only of a message that stands for the entries of a map, as in a descriptor. */
  readonly entry?: { readonly key: Field; readonly value: Field } | undefined;
  /** Only of a built-in type: the path of its file. */
  readonly importPath?: string | undefined;
}

/** A field of a message, or an extension of it. */
export interface Member {
  /** The name in the value of an option: `name` for a field, `[full.name]` for an extension. */
  readonly name: string;
  readonly field: Field;
  /** The full name of the scope in which the field's type is looked up. */
  readonly scope: string;
  readonly file: ProtoFile;
}

/** A look-up of a name costs one step, and one more for so many characters. */
const CHARACTERS_PER_STEP = 32;
/** The packages of the built-in types. */
export const BUILT_IN = /^\.?(google|confluent)\./;
/** Holds the built-in types, from the first schema on that needs them. */
const shared: { builtIn?: Symbols } = {};

/** The types and extensions of a schema, of its references, and of the built-in files. */
export class Symbols {
  readonly types = new Map<string, Type>();
  readonly extensions = new Map<string, Member & { readonly extendee: string }>();
  private readonly limit: WorkLimit;
  private readonly features = new Map<ProtoFile, Map<string, Value | undefined>>();
  private readonly foundTypes = new Map<string, Map<string, Type | undefined>>();
  private readonly foundMembers = new Map<Type, Map<string | number, Member>>();

  constructor(stepsMax: number) {
    this.limit = new WorkLimit(stepsMax, 'steps to look up its names');
  }

  static builtIn(): Symbols {
    if (shared.builtIn === undefined) {
      const symbols = new Symbols(Infinity);
      for (const [path, file] of builtInFiles()) symbols.add(file, path);
      shared.builtIn = symbols;
    }
    return shared.builtIn;
  }

  /** Adds the declarations of a file. They replace earlier ones with the same names. */
  add(file: ProtoFile, importPath?: string): void {
    this.foundTypes.clear();
    this.foundMembers.clear();
    const declare = (scope: string, declarations: Scope): void => {
      for (const message of messagesOf(declarations)) {
        const name = this.declared(joinName(scope, message.name));
        this.types.set(name, { name, file, message, entry: entryOf(message), importPath });
        declare(name, message);
      }
      for (const each of declarations.enums) {
        const name = this.declared(joinName(scope, each.name));
        const numbers = new Map(each.values.map(value => [value.name, value.number]));
        const names = new Map<number, string>();
        for (const value of each.values) if (!names.has(value.number)) names.set(value.number, value.name);
        this.types.set(name, { name, file, enum: { numbers, names }, importPath });
      }
      for (const { type: extendee, fields } of declarations.extends) {
        for (const field of fields) {
          const name = this.declared(joinName(scope, field.name));
          this.extensions.set(name, { name: `[${name}]`, field, scope, file, extendee });
        }
      }
    };
    declare(file.package, file);
  }

  /** The type that `name` means in a scope. It is `undefined` for a scalar and for an unknown name. */
  type(name: string, scope: string): Type | undefined {
    if (SCALARS.has(name)) return undefined;
    const found = this.foundTypes.get(scope) ?? new Map<string, Type | undefined>();
    this.foundTypes.set(scope, found);
    if (!found.has(name))
      found.set(
        name,
        this.lookUp(name, scope, symbols => symbols.types),
      );
    return found.get(name);
  }

  /** The extension that `[name]` means in a scope. */
  extension(name: string, scope: string): Member | undefined {
    return this.lookUp(name.slice(1, -1), scope, symbols => symbols.extensions);
  }

  /** Whether a message in this field of `file` would be written as a group. */
  isGroup(field: Field, file: ProtoFile): boolean {
    return (
      field.group !== undefined ||
      (!field.key && this.feature('message_encoding', field, file) === 'DELIMITED')
    );
  }

  /** The value of a feature of an edition, if a field or its file sets it. */
  feature(name: string, { options }: Field, file: ProtoFile): Value | undefined {
    const known = this.features.get(file) ?? new Map<string, Value | undefined>();
    if (!known.has(name)) this.features.set(file, known.set(name, featureOf(file.options, name)));
    return featureOf(options, name) ?? known.get(name);
  }

  /** The fields and extensions of a message, both by name and by number. */
  members(type: Type): ReadonlyMap<string | number, Member> {
    const known = this.foundMembers.get(type);
    if (known !== undefined) return known;
    const members = new Map<string | number, Member>();
    const add = (member: Member): unknown =>
      members.set(member.name, member).set(member.field.number, member);
    for (const extension of [...Symbols.builtIn().extensions.values(), ...this.extensions.values()]) {
      this.limit.spend(1);
      if (this.type(extension.extendee, extension.scope) === type) add(extension);
    }
    for (const field of type.message ? fieldsOf(type.message) : []) {
      add({ name: field.group?.name ?? field.name, field, scope: type.name, file: type.file });
    }
    this.foundMembers.set(type, members);
    return members;
  }

  /** Tries the scope, and then each scope around it. */
  private lookUp<T>(name: string, scope: string, table: (symbols: Symbols) => Map<string, T>): T | undefined {
    const isFull = name.startsWith('.');
    for (let outer = isFull ? '' : scope; ; outer = outer.slice(0, Math.max(0, outer.lastIndexOf('.')))) {
      const full = this.counted(isFull ? name.slice(1) : joinName(outer, name));
      const found =
        table(this).get(full) ?? (BUILT_IN.test(full) ? table(Symbols.builtIn()).get(full) : undefined);
      if (found !== undefined || outer === '') return found;
    }
  }

  private declared(name: string): string {
    if (name.length <= NAME_LENGTH_MAX) return this.counted(name);
    throw new MalformedError(`the full name ${clipped(name)} has more than ${NAME_LENGTH_MAX} characters`);
  }

  private counted(name: string): string {
    this.limit.spend(1 + Math.floor(name.length / CHARACTERS_PER_STEP));
    return name;
  }
}

function entryOf({ options, fields }: Message): Type['entry'] {
  if (optionOf(options, 'map_entry') !== 'true' || fields.length !== 2) return undefined;
  const [key, value] = [1, 2].map(number =>
    fields.find(field => field.number === number && field.label !== 'repeated' && !field.key && !field.group),
  );
  return key && value && /int|fixed|bool|string/.test(key.type) && SCALARS.has(key.type)
    ? { key, value }
    : undefined;
}
