import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { Int64 } from '../../common/base/int64.ts';
import { uuidText } from '../../common/base/uuid.ts';
import type { AvroType, Logical } from '../../common/schemas/avro-schema.ts';
import { checkDepth, checkParsedSize, OutputLimit } from '../../common/schemas/limits.ts';
import { base64Json, dateTimeText, decimalJson, doubleJson, floatJson, withTypeName } from './scalar-json.ts';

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

/**
 * Decodes Avro's binary encoding to JSON. A union is shown as its value, and bytes in base64. Throws `MalformedError`,
 * also if bytes are left over.
 */
export function avroJson(type: AvroType, bytes: Buffer): string {
  checkParsedSize(bytes.length);
  const reader = new AvroReader(bytes);
  const json = reader.json(type, 0);
  if (reader.remaining > 0) throw new MalformedError(`${reader.remaining} bytes follow its end`);
  return json;
}

class AvroReader extends ByteReader {
  private readonly limit = new OutputLimit();

  json(type: AvroType, depth: number): string {
    this.limit.countValue();
    checkDepth(depth);
    switch (type.kind) {
      case 'null':
        return 'null';
      case 'boolean':
        return this.chosen(['false', 'true'], this.int8(), 'boolean');
      case 'int':
      case 'long': {
        const value = type.kind === 'int' ? this.varint() : this.varlong();
        const time = TIMES.get(type.logicalType)?.(value);
        return time === undefined ? String(value) : `"${time}"`;
      }
      case 'float':
        return floatJson(this.buffer.readFloatLE(this.skip(4)));
      case 'double':
        return doubleJson(this.buffer.readDoubleLE(this.skip(8)));
      case 'string':
        return this.string();
      case 'bytes':
        return this.limit.counted(bytesJson(this.view(this.varint()), type));
      case 'fixed':
        return this.limit.counted(bytesJson(this.view(type.size), type));
      case 'enum':
        return this.limit.counted(this.chosen(type.symbols, this.varint(), 'symbol'));
      case 'union': {
        const branch = this.chosen(type.branches, this.varint(), 'branch of a union');
        const json = this.json(branch, depth);
        return type.namesRecords && branch.kind === 'record'
          ? withTypeName(this.limit.counted(branch.name), json)
          : json;
      }
      case 'array':
        return `[${this.blocks(type.items, false, depth)}]`;
      case 'map':
        return `{${this.blocks(type.items, true, depth)}}`;
      case 'record': {
        let fields = '';
        for (const { label, type: fieldType } of type.fields) {
          fields += `${fields === '' ? '' : ','}${this.limit.counted(label)}${this.json(fieldType, depth + 1)}`;
        }
        return `{${fields}}`;
      }
    }
  }

  private string(): string {
    const size = this.varint();
    const start = this.skip(size);
    return JSON.stringify(this.buffer.toString('utf8', start, start + size));
  }

  private chosen<T>(choices: readonly T[], index: number, what: string): T {
    const choice = choices[index];
    if (choice === undefined) throw new MalformedError(`there is no ${what} with the number ${index}`);
    return choice;
  }

  /** A block starts with its count. A negative count is followed by the block's size in bytes. */
  private blocks(items: AvroType, hasKeys: boolean, depth: number): string {
    let entries = '';
    for (let count = this.varint(); count !== 0; count = this.varint()) {
      if (count < 0) this.varlong();
      for (let left = Math.abs(count); left > 0; left--) {
        entries += `${entries === '' ? '' : ','}${hasKeys ? `${this.string()}:` : ''}${this.json(items, depth + 1)}`;
      }
    }
    return entries;
  }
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
