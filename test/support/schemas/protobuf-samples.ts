import type { SchemaSource } from '../../../src/common/schemas/schema-source.ts';

const OPTIONS = `syntax = "proto2";
package opts;
import "google/protobuf/descriptor.proto";
import "google/protobuf/any.proto";
enum Level { LOW = 0; HIGH = 1; BELOW = -1; }
message Rule {
  optional string text = 1; repeated sint64 steps = 2 [packed = true]; optional Rule inner = 3;
  repeated Rule more = 4; optional Level level = 5; optional float part = 6; optional double big = 7;
  optional bytes raw = 8; optional fixed64 mask = 9; optional sfixed32 low = 10; optional uint64 top = 11;
  optional group Old = 12 { optional bool on = 1; }
  optional google.protobuf.Any any = 13;
  map<string, int32> sizes = 14;
  extensions 100 to max;
}
extend Rule { optional int32 extra = 100; }
extend google.protobuf.FileOptions { optional string owner = 50000; }
extend google.protobuf.MessageOptions { optional Rule rule = 50000; repeated string tag = 50001; }
extend google.protobuf.FieldOptions { optional Rule check = 50000; optional int64 weight = 536870911; }
extend google.protobuf.OneofOptions { optional bool needed = 50000; }
extend google.protobuf.EnumOptions { optional Level level = 50000; }
extend google.protobuf.EnumValueOptions { optional string label = 50000; }
extend google.protobuf.ServiceOptions { optional double load = 50000; }
extend google.protobuf.MethodOptions { optional Rule limit = 50000; }
extend google.protobuf.ExtensionRangeOptions { optional string keeper = 50000; }
message Own { option (tag) = "own"; }`;

const LEGACY = String.raw`// No syntax line.
import public "options.proto";
option (opts.owner) = "Zoë " 'says \'hi\'\n\u00e9\U0001F600';
option optimize_for = CODE_SIZE;
message Search {
  option (opts.rule) = { text: "a" steps: [1, -2] steps: 3 inner < level: BELOW > more {} more { part: 0.1 }
    big: -inf, raw: "\xff\0"; mask: 0xFFFFFFFFFFFFFFFF low: -5 top: 18446744073709551615 Old { on: true }
    sizes { key: "k" value: 2 } [opts.extra]: 7 any { [type.googleapis.com/opts.Rule] { text: "in" } } };
  option (opts.tag) = "b"; option (opts.tag) = "a";
  required string query = 0x1 [default = "a\"b\\c\t", (opts.check).text = "x", (opts.check).inner.big = 1e100];
  optional bytes raw = 02 [default = "\000\377é"];
  optional sint64 low = 3 [default = -0X10, (opts.weight) = -9223372036854775808];
  optional double ratio = 4 [default = -inf]; optional float part = 5 [default = 1.5e3];
  optional Kind kind = 6 [default = B, deprecated = true, json_name = "sort"];
  repeated group Result = 7 [deprecated = true] {
    oneof link { string url = 1; group Page = 2 { optional int32 at = 1; } }
    extensions 10;
  }
  oneof choice { option (opts.needed) = true; int32 a = 21; .Search.Result b = 20; }
  extensions 100 to 199, 300 [(opts.keeper) = "us"];
  extensions 1000 to max;
  reserved 30 to 35, 9; reserved "gone", "also_gone";
  enum Kind {
    option allow_alias = true; option (opts.level) = HIGH;
    A = 0; B = 1 [(opts.label) = "bee", deprecated = true]; C = 1; D = -2147483648;
    reserved -5 to -3, 100 to max; reserved "E";
  }
  extend Search { optional Kind inner = 101; };
}
extend Search { repeated int32 marks = 100 [packed = true]; optional group Note = 102 { optional string text = 1; } }
service Finder {
  option (opts.load) = .5;
  rpc Find (Search) returns (stream Search) { option idempotency_level = IDEMPOTENT; option (opts.limit).low = 1; }
  rpc Ping (stream .Search) returns (Search) {}
}`;

const SHOP = `syntax = "proto3";
package shop.v1;
import "legacy.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/type.proto";
import "google/type/money.proto";
message Order {
  message Line { string sku = 1 [(opts.weight) = 3]; google.type.Money price = 2; enum State { INNER = 0; } }
  optional string note = 4;
  oneof payment { string card = 6; v1.Order parent = 5; }
  repeated Line lines = 2;
  int64 __proto__ = 1;
  State state = 3;
  google.protobuf.Timestamp at = 7;
  google.protobuf.Syntax syntax = 8;
  repeated int32 loose = 9 [packed = false];
  map<string, Line> by_sku = 10;
  map<sint32, State> states = 11;
  service next = 12;
}
message service { string message = 1; opts.Rule rule = 2; }
enum State { NEW = 0; PAID = 1; }`;

const EDITION_2023 = `edition = "2023";
package modern;
option features.field_presence = IMPLICIT;
message Event {
  reserved gone; reserved 9;
  int32 id = 1 [features.field_presence = LEGACY_REQUIRED];
  Event cause = 2 [features = { message_encoding: DELIMITED }];
  repeated int32 codes = 3 [features.repeated_field_encoding = EXPANDED];
  string name = 4 [features.field_presence = EXPLICIT, default = "none"];
  enum Kind { option features.enum_type = CLOSED; KIND_ONE = 1; }
}`;

const EDITION_2024 = `edition = "2024";
package newer;
import "edition-2023.proto";
export message Box { local enum Side { SIDE_LEFT = 0; } Side side = 1; modern.Event event = 2; }
local message Hidden {}`;

/** Files that `protoc` accepts and that use most of the language. Each comes after the files that it imports. */
export const PROTOBUF_SAMPLES: readonly SchemaSource[] = [
  { name: 'options.proto', text: OPTIONS },
  { name: 'legacy.proto', text: LEGACY },
  { name: 'shop.proto', text: SHOP },
  { name: 'edition-2023.proto', text: EDITION_2023 },
  { name: 'edition-2024.proto', text: EDITION_2024 },
];
