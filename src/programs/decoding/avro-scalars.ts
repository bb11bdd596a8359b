import type { Int64 } from '../../common/base/int64.ts';
import { uuidText } from '../../common/base/uuid.ts';
import type { Logical } from '../../common/schemas/avro-schema.ts';
import { base64Json, dateTimeText, decimalJson } from './scalar-json.ts';

/** The logical types of integers. A function returns `undefined` for a number outside of the type's range. */
const TIMES = new Map<string | undefined, (count: Int64) => string | undefined>([
  ['date', days => dateTimeText(BigInt(days) * 86_400n, 0)?.slice(0, 10)],
  ['time-millis', count => timeOfDay(count, 3)],
  ['time-micros', count => timeOfDay(count, 6)],
  ['timestamp-millis', count => dateTimeText(count, 3)?.concat('Z')],
  ['timestamp-micros', count => dateTimeText(count, 6)?.concat('Z')],
  ['timestamp-nanos', count => dateTimeText(count, 9)?.concat('Z')],
  ['local-timestamp-millis', count => dateTimeText(count, 3)],
  ['local-timestamp-micros', count => dateTimeText(count, 6)],
  ['local-timestamp-nanos', count => dateTimeText(count, 9)],
]);

function timeOfDay(count: Int64, digits: number): string | undefined {
  return count >= 0 && count < 86_400 * 10 ** digits ? dateTimeText(count, digits)?.slice(11) : undefined;
}

export function isTime({ logicalType }: Logical): boolean {
  return TIMES.has(logicalType);
}

/** The JSON of the types `int` and `long`. */
export function integerJson(value: Int64, { logicalType }: Logical): string {
  const time = TIMES.get(logicalType)?.(value);
  return time === undefined ? String(value) : `"${time}"`;
}

/** The JSON of the types `bytes` and `fixed`. */
export function bytesJson(bytes: Buffer, { logicalType, scale }: Logical): string {
  if (logicalType === 'decimal' && scale !== undefined) return decimalJson(bytes, scale) ?? base64Json(bytes);
  if (logicalType === 'uuid' && bytes.length === 16) return `"${uuidText(bytes)}"`;
  if (logicalType === 'duration' && bytes.length === 12) {
    return `{"months":${bytes.readUInt32LE(0)},"days":${bytes.readUInt32LE(4)},"millis":${bytes.readUInt32LE(8)}}`;
  }
  return base64Json(bytes);
}
