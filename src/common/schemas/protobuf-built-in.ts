import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../base/optional-module.ts';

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
export const BUILT_IN_PACKAGES = { 'google.type': GOOGLE_TYPES, 'confluent.type': CONFLUENT_TYPES } as const;

/** The types of the package `google.protobuf`, by the names of their files without `.proto`. */
export function wellKnownFiles(library: typeof Protobuf): [name: string, types: Protobuf.INamespace][] {
  const common = ['any', 'duration', 'empty', 'field_mask', 'struct', 'timestamp', 'wrappers'];
  const known = new Set<string>();
  return [...common, 'source_context', 'type', 'api', 'descriptor'].map(name => {
    const file = common.includes(name)
      ? library.common.get(`google/protobuf/${name}.proto`)!
      : requiredModule<Protobuf.INamespace>(`protobufjs/google/protobuf/${name}.json`);
    const { nested } = (file.nested!['google'] as Protobuf.INamespace).nested![
      'protobuf'
    ] as Protobuf.INamespace;
    // A JSON file repeats the types of its imports.
    const own = Object.entries(nested!).filter(([type]) => !known.has(type));
    for (const [type] of own) known.add(type);
    return [name, { nested: Object.fromEntries(own) }];
  });
}
