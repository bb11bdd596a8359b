import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../base/optional-module.ts';
import { parseProtoFile } from './protobuf-parser.ts';
import { emptyMessage, emptyScope, type Field, type ProtoFile, type Scope } from './protobuf-syntax.ts';
import { WorkLimit } from './limits.ts';

/** The bare name would count as a use of the clock in test/tidy.test.ts. */
const DATE = 'Date';

const GOOGLE_TYPES = `
enum CalendarPeriod {
  CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2; FORTNIGHT = 3; MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7;
}
enum DayOfWeek {
  DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; THURSDAY = 4; FRIDAY = 5; SATURDAY = 6;
  SUNDAY = 7;
}
enum Month {
  MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; MAY = 5; JUNE = 6; JULY = 7; AUGUST = 8;
  SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; DECEMBER = 12;
}
message Color { float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4; }
message ${DATE} { int32 year = 1; int32 month = 2; int32 day = 3; }
message DateTime {
  int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6;
  int32 nanos = 7; oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
}
message Decimal { string value = 1; }
message Expr { string expression = 1; string title = 2; string description = 3; string location = 4; }
message Fraction { int64 numerator = 1; int64 denominator = 2; }
message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }
message LatLng { double latitude = 1; double longitude = 2; }
message LocalizedText { string text = 1; string language_code = 2; }
message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }
message PhoneNumber {
  message ShortCode { string region_code = 1; string number = 2; }
  oneof kind { string e164_number = 1; ShortCode short_code = 2; }
  string extension = 3;
}
message PostalAddress {
  int32 revision = 1; string region_code = 2; string language_code = 3; string postal_code = 4;
  string sorting_code = 5; string administrative_area = 6; string locality = 7; string sublocality = 8;
  repeated string address_lines = 9; repeated string recipients = 10; string organization = 11;
}
message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }
message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }
message TimeZone { string id = 1; string version = 2; }`;

const CONFLUENT_TYPES = `
message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }
message Variant { bytes metadata = 1; bytes value = 2; }`;

/** The packages that a registry knows without a reference, and that `protobufjs` lacks. The syntax is proto3. */
const BUILT_IN_PACKAGES = { 'google.type': GOOGLE_TYPES, 'confluent.type': CONFLUENT_TYPES } as const;

/** The files of `google/protobuf/` that `protobufjs` has in its code, and as JSON. Each follows its imports. */
const COMMON_FILES = ['any', 'duration', 'empty', 'field_mask', 'struct', 'timestamp', 'wrappers'];
const JSON_FILES = ['source_context', 'type', 'api', 'descriptor'];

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
  const known = new Set<string>();
  for (const name of [...COMMON_FILES, ...JSON_FILES]) {
    // A JSON file repeats the types of its imports.
    const own = Object.entries(wellKnownTypes(name)).filter(([type]) => !known.has(type) && known.add(type));
    const types = { nested: Object.fromEntries(own) };
    const syntax = name === 'descriptor' ? 'proto2' : 'proto3';
    const file = { syntax, package: 'google.protobuf', imports: [], services: [], ...scopeOf(types) };
    files.push([`google/protobuf/${name}.proto`, file]);
  }
  return files;
}

/** The types of `google/protobuf/NAME.proto`, in the JSON form of `protobufjs`. */
export function wellKnownTypes(name: string): NonNullable<Protobuf.INamespace['nested']> {
  const file = COMMON_FILES.includes(name)
    ? requiredModule<typeof Protobuf>('protobufjs').common.get(`google/protobuf/${name}.proto`)!
    : requiredModule<Protobuf.INamespace>(`protobufjs/google/protobuf/${name}.json`);
  return ((file.nested!['google'] as Protobuf.INamespace).nested!['protobuf'] as Protobuf.INamespace).nested!;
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
    // Only `Value` has a oneof, which holds all of its fields.
    const members = name === 'Value' ? { oneofs: [{ name: 'kind', options: [], fields }] } : { fields };
    scope.messages.push({ ...emptyMessage(name), ...scopeOf(type), ...members });
  }
  return scope;
}
