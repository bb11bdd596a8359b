import { MalformedError } from '../base/bytes/byte-reader.ts';
import { SCHEMA_BYTES_MAX } from './limits.ts';
import { parseProtoFile } from './protobuf-parser.ts';
import { printProtoFile } from './protobuf-printer.ts';
import {
  emptyMessage,
  type Field,
  featureOf,
  type Message,
  messagesOf,
  type Option,
  optionOf,
  type Scope,
} from './protobuf-syntax.ts';
import { WorkLimit } from './protobuf-tokens.ts';

/** The option that marks a field which was a group. */
export const GROUP_OPTION = 'was_group';
/** Ends a name that `protobufjs` cannot take as it is. */
export const STAND_IN = '__stand_in__';

/**
 * A `.proto` file with only what decides the bytes of its messages. The parser of `protobufjs` refuses valid files,
 * such as those with a oneof in a group or with `<` in an option, but it reads this form. Throws `MalformedError`.
 */
export function plainProto(text: string): string {
  const file = parseProtoFile(text, new WorkLimit(SCHEMA_BYTES_MAX, 'tokens'));
  const plain = { ...plainScope(file), syntax: file.syntax, package: plainName(file.package) };
  return printProtoFile({ ...plain, imports: [], services: [] }, 4 * SCHEMA_BYTES_MAX);
}

function plainName(name: string): string {
  return name.replace(/\b(map|service|export|local)\b/g, `$1${STAND_IN}`);
}

/** `protobufjs` makes a oneof `_a` for an optional field `a`, so no other member may have that name. */
function memberName(name: string): string {
  return name + STAND_IN.repeat(/^_*/.exec(name)![0].length);
}

function plainOptions(options: readonly Option[]): Option[] {
  const all = [
    ...['packed', 'map_entry'].map(name => ({ path: [name], value: optionOf(options, name) })),
    ...['field_presence', 'repeated_field_encoding', 'message_encoding'].map(name => ({
      path: ['features', name],
      value: featureOf(options, name),
    })),
  ];
  return all.flatMap(({ path, value }) =>
    typeof value === 'string' && /^[A-Za-z_]+$/.test(value) ? [{ path, value }] : [],
  );
}

function plainField(field: Field): Field {
  if (field.number < 0) throw new MalformedError(`the field ${field.name} has a negative number`);
  const plain = {
    ...field,
    name: memberName(field.name),
    type: plainName(field.type),
    options: plainOptions(field.options),
  };
  if (field.group === undefined) return plain;
  // The name is the one that `protobufjs` gives to a group.
  const name = field.type[0]!.toLowerCase() + field.type.slice(1) + STAND_IN;
  return { ...plain, name, group: undefined, options: [{ path: [GROUP_OPTION], value: 'true' }] };
}

function plainMessage(message: Message): Message {
  return {
    ...emptyMessage(plainName(message.name)),
    ...plainScope(message),
    fields: message.fields.map(plainField),
    oneofs: message.oneofs.map(({ name, fields }) => ({
      name: memberName(name),
      options: [],
      fields: fields.map(plainField),
    })),
  };
}

function plainScope(scope: Scope): Scope {
  return {
    options: plainOptions(scope.options),
    messages: messagesOf(scope).map(plainMessage),
    enums: scope.enums.map(({ name, values }) => ({
      name: plainName(name),
      visibility: '',
      reserved: [],
      options: [{ path: ['allow_alias'], value: 'true' }],
      values: values.map(value => ({ ...value, options: [] })),
    })),
    extends: scope.extends.map(({ type, fields }) => ({
      type: plainName(type),
      fields: fields.map(plainField),
    })),
  };
}
