import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../../../../common/base/optional-module.ts';
import { BUILT_IN_PACKAGES, wellKnownFiles } from '../../../../common/schemas/protobuf-built-in.ts';
import { parseProtoFile } from '../../../../common/schemas/protobuf-parser.ts';
import {
  emptyMessage,
  emptyScope,
  type Field,
  type ProtoFile,
  type Scope,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { WorkLimit } from '../../../../common/schemas/protobuf-tokens.ts';

const META = `syntax = "proto3"; package confluent;
message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
extend google.protobuf.FileOptions { Meta file_meta = 1088; }
extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`;

/** The types whose file is not named after them in snake case. */
const FILE_NAMES: Readonly<Record<string, string>> = {
  DateTime: 'datetime',
  DayOfWeek: 'dayofweek',
  LatLng: 'latlng',
  TimeOfDay: 'timeofday',
  TimeZone: 'datetime',
};

/** The files that can be imported without a reference, with their paths. A path can occur more than once. */
export function builtInFiles(): [path: string, file: ProtoFile][] {
  const parse = (text: string): ProtoFile => parseProtoFile(text, new WorkLimit(Infinity, 'tokens'));
  const files: [string, ProtoFile][] = [['confluent/meta.proto', parse(META)]];
  for (const [name, text] of Object.entries(BUILT_IN_PACKAGES)) {
    const all = parse(`syntax = "proto3"; package ${name}; ${text}`);
    const add = (type: string, part: Partial<Scope>): number =>
      files.push([
        `${name.replace('.', '/')}/${FILE_NAMES[type] ?? snakeCase(type)}.proto`,
        { ...all, ...emptyScope(), ...part },
      ]);
    for (const message of all.messages) add(message.name, { messages: [message] });
    for (const each of all.enums) add(each.name, { enums: [each] });
  }
  for (const [name, types] of wellKnownFiles(requiredModule('protobufjs'))) {
    const syntax = name === 'descriptor' ? 'proto2' : 'proto3';
    const file = { syntax, package: 'google.protobuf', imports: [], services: [], ...scopeOf(types) };
    files.push([`google/protobuf/${name}.proto`, file]);
  }
  return files;
}

function snakeCase(name: string): string {
  return name.replace(/\B[A-Z]/g, '_$&').toLowerCase();
}

/** The declarations of a namespace in the JSON form of `protobufjs`. */
function scopeOf({ nested = {} }: Protobuf.INamespace): Scope {
  const scope = emptyScope();
  for (const [name, type] of Object.entries(nested) as [string, Protobuf.IType | Protobuf.IEnum][]) {
    if ('values' in type) {
      const values = Object.entries(type.values).map(([name, number]) => ({ name, number, options: [] }));
      scope.enums.push({ name, visibility: '', reserved: [], options: [], values });
      continue;
    }
    const fields = Object.entries(type.fields).map(
      ([name, field]): Field => ({
        label: field.rule === 'repeated' ? 'repeated' : '',
        key: (field as Protobuf.IMapField).keyType,
        type: field.type,
        name: snakeCase(name),
        number: field.id,
        options: [],
      }),
    );
    scope.messages.push({ ...emptyMessage(name), ...scopeOf(type), fields });
  }
  return scope;
}
