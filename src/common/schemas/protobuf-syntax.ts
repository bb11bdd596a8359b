/* The syntax tree of a `.proto` file (https://protobuf.dev/reference/protobuf/). */

import { MalformedError } from '../base/bytes/byte-reader.ts';

/** The deepest nesting of messages, of an option's value, and of packages. */
export const NESTING_MAX = 32;
/** The numbers that `max` stands for in a range of a message and of an enum. */
export const FIELD_NUMBER_MAX = 2 ** 29 - 1;
export const ENUM_NUMBER_MAX = 2 ** 31 - 1;

/** A name or a number as it is written, the bytes of a string, a list, or the fields of a message. */
export type Value = string | Buffer | Value[] | Map<string, Value>;

export interface Option {
  /** The parts of the name: `(a.b).c` is `['[a.b]', 'c']`. Extensions are spelt as in the value of a message. */
  readonly path: readonly string[];
  readonly value: Value;
}

/** Both ends belong to the range. */
export type Range = readonly [from: number, to: number];

export interface Field {
  /** Its place in the text, if it was parsed from one. */
  readonly position?: number;
  readonly label: '' | 'optional' | 'required' | 'repeated';
  /** As it is written. For a map, the type of the values. */
  readonly type: string;
  readonly name: string;
  readonly number: number;
  /** `default` and `json_name` are among them. */
  readonly options: readonly Option[];
  /** Only of a map: the type of the keys. */
  readonly key?: string | undefined;
  /** Only of a group: the message that it declares. */
  readonly group?: Message | undefined;
}

export interface Oneof {
  readonly name: string;
  readonly options: Option[];
  readonly fields: Field[];
}

export interface Extend {
  readonly type: string;
  readonly fields: Field[];
}

/** The declarations that both a file and a message can hold. */
export interface Scope {
  readonly options: Option[];
  readonly messages: Message[];
  readonly enums: Enum[];
  readonly extends: Extend[];
}

export type Visibility = '' | 'local' | 'export';
/** One `reserved` statement, with ranges or names. */
export type Reserved = readonly (Range | string)[];

export interface Message extends Scope {
  readonly position?: number;
  readonly name: string;
  readonly visibility: Visibility;
  readonly reserved: Reserved[];
  /** The fields that are in no oneof. */
  readonly fields: Field[];
  readonly oneofs: Oneof[];
  readonly extensions: { readonly ranges: readonly Range[]; readonly options: readonly Option[] }[];
}

export interface Enum {
  readonly name: string;
  readonly visibility: Visibility;
  readonly reserved: Reserved[];
  readonly options: Option[];
  readonly values: { readonly name: string; readonly number: number; readonly options: readonly Option[] }[];
}

export interface Method {
  readonly name: string;
  readonly input: { readonly type: string; readonly isStream: boolean };
  readonly output: Method['input'];
  readonly options: Option[];
}

export interface Service {
  readonly name: string;
  readonly options: Option[];
  readonly methods: Method[];
}

/** In the order in which imports are printed. */
export const IMPORT_KINDS = ['', 'public', 'weak', 'option'] as const;
export const EDITIONS: readonly string[] = ['2023', '2024', '2026'];

export interface ProtoFile extends Scope {
  /** `proto2`, `proto3` or one of {@link EDITIONS}. It is empty if the file does not say, which means proto2. */
  readonly syntax: string;
  readonly package: string;
  readonly imports: { readonly kind: (typeof IMPORT_KINDS)[number]; readonly path: string }[];
  readonly services: Service[];
}

/** The scalar types, with their numbers in `FieldDescriptorProto.Type`. */
export const SCALARS: ReadonlyMap<string, number> = new Map([
  ...Object.entries({ double: 1, float: 2, int64: 3, uint64: 4, int32: 5, fixed64: 6, fixed32: 7, bool: 8 }),
  ...Object.entries({ string: 9, bytes: 12, uint32: 13, sfixed32: 15, sfixed64: 16, sint32: 17, sint64: 18 }),
]);

export function emptyScope(): Scope {
  return { options: [], messages: [], enums: [], extends: [] };
}

export function emptyMessage(name: string, visibility: Visibility = ''): Message {
  return { name, visibility, reserved: [], fields: [], oneofs: [], extensions: [], ...emptyScope() };
}

/** The message that stands for one entry of a map. */
export function entryMessage({ key, type }: Field, name: string): Message {
  const fields: Field[] = [
    { label: '', type: key!, name: 'key', number: 1, options: [] },
    { label: '', type, name: 'value', number: 2, options: [] },
  ];
  return { ...emptyMessage(name), options: [{ path: ['map_entry'], value: 'true' }], fields };
}

export function isProto2(syntax: string): boolean {
  return syntax === '' || syntax === 'proto2';
}

export function checkNesting(depth: number): void {
  if (depth > NESTING_MAX) throw new MalformedError(`it is nested more than ${NESTING_MAX} levels deep`);
}

export function joinName(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`;
}

/** The fields of a message's oneofs, and then its other fields. */
export function fieldsOf(message: Message): Field[] {
  return [...message.oneofs.flatMap(oneof => oneof.fields), ...message.fields];
}

/** The messages that are declared directly in a scope, with those of its groups, in the order of the printed text. */
export function messagesOf(scope: Scope | Message): Message[] {
  const groupsOf = (fields: Field[]): Message[] => fields.filter(each => each.group).map(each => each.group!);
  return [
    ...('fields' in scope ? groupsOf(fieldsOf(scope)) : []),
    ...scope.messages,
    ...groupsOf(scope.extends.flatMap(extend => extend.fields)),
  ];
}

export function optionOf(options: readonly Option[], name: string): Value | undefined {
  return options.findLast(({ path }) => path.length === 1 && path[0] === name)?.value;
}

/** The value of a feature of an edition, such as `field_presence`, if these options set it. */
export function featureOf(options: readonly Option[], name: string): Value | undefined {
  for (const { path, value } of options) {
    if (path[0] !== 'features') continue;
    if (path[1] === name) return value;
    if (path.length === 1 && value instanceof Map && value.has(name)) return value.get(name);
  }
  return undefined;
}

/** Sets a field of a message value. A field that is set again becomes a list. */
export function addValue(fields: Map<string, Value>, name: string, value: Value): void {
  const earlier = fields.get(name);
  if (earlier === undefined) return void fields.set(name, value);
  const list = Array.isArray(earlier) ? earlier : [earlier];
  for (const item of Array.isArray(value) ? value : [value]) list.push(item);
  fields.set(name, list);
}

/** The value of a decimal, octal or hexadecimal integer. It is `undefined` for anything else. */
export function integerOf(value: Value): bigint | undefined {
  if (typeof value !== 'string') return undefined;
  const [, sign, digits] = /^(-?)(0x[\da-f]+|0[0-7]*|[1-9]\d*)$/i.exec(value) ?? [];
  if (digits === undefined) return undefined;
  const size = BigInt(/^0\d/.test(digits) ? `0o${digits}` : digits);
  return sign === '' ? size : -size;
}
