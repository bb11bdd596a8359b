import { TimestampType } from '../../../../common/record/record.ts';
import type { ReadRecord } from '../../../../common/client/consumer/fetched-records.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { doubleText, floatText } from '../../../../common/base/text/float-text.ts';
import { UsageError } from '../common/option-parser.ts';

/** Returns the bytes to print for a record. Throws {@link ToolError} if it cannot decode the record. */
export type MessageFormatter = (record: ReadRecord) => Buffer;

const PACKAGE = 'org.apache.kafka.common.serialization.';

/** The equivalents of Kafka's deserializers, by class name. */
const DESERIALIZERS: ReadonlyMap<string, (bytes: Buffer) => string | Buffer> = new Map<
  string,
  (bytes: Buffer) => string | Buffer
>([
  ['StringDeserializer', bytes => bytes],
  ['ShortDeserializer', bytes => String(sized(bytes, 2).readInt16BE())],
  ['IntegerDeserializer', bytes => String(sized(bytes, 4).readInt32BE())],
  ['LongDeserializer', bytes => String(sized(bytes, 8).readBigInt64BE())],
  ['FloatDeserializer', bytes => floatText(sized(bytes, 4).readFloatBE())],
  ['DoubleDeserializer', bytes => doubleText(sized(bytes, 8).readDoubleBE())],
  ['UUIDDeserializer', bytes => bytes.toString().toLowerCase()],
  ['BooleanDeserializer', bytes => String(sized(bytes, 1)[0] !== 0)],
]);

function sized(bytes: Buffer, size: number): Buffer {
  if (bytes.length !== size) throw new ToolError(`the data has ${bytes.length} bytes, not ${size}`);
  return bytes;
}

/** Kafka's default formatter. Throws {@link UsageError}. */
export function messageFormatter(properties: ReadonlyMap<string, string>): MessageFormatter {
  const has = (name: string, otherwise = false): boolean => {
    const value = properties.get(`print.${name}`);
    return value === undefined ? otherwise : value.trim().toLowerCase() === 'true';
  };
  const textOf = (name: string, otherwise: string): string => properties.get(name) ?? otherwise;
  const separator = Buffer.from(textOf('key.separator', '\t'));
  const lineEnd = Buffer.from(textOf('line.separator', '\n'));
  const headersSeparator = textOf('headers.separator', ',');
  const nullLiteral = Buffer.from(textOf('null.literal', 'null'));
  const reader = (name: string): ((bytes: Buffer | null) => Buffer) => {
    const className = properties.get(`${name}.deserializer`);
    if (className === undefined) return bytes => bytes ?? nullLiteral;
    const deserialize = DESERIALIZERS.get(className.replace(PACKAGE, ''));
    if (deserialize === undefined) {
      const known = [...DESERIALIZERS.keys()].join(', ');
      throw new UsageError(`${name}.deserializer: there is no ${className} here; there are ${known}`);
    }
    return bytes => Buffer.from(deserialize(bytes ?? nullLiteral));
  };
  const readKey = reader('key');
  const readValue = reader('value');
  const readHeader = reader('headers');
  const columns: ((record: ReadRecord) => Buffer)[] = [];
  const add = (name: string, column: (record: ReadRecord) => Buffer | string): void => {
    if (has(name, name === 'value')) columns.push(record => Buffer.from(column(record)));
  };
  add('timestamp', ({ timestampType, timestamp }) => {
    if (timestampType === undefined) return 'NO_TIMESTAMP';
    return `${timestampType === TimestampType.LOG_APPEND_TIME ? 'LogAppendTime' : 'CreateTime'}:${timestamp}`;
  });
  add('partition', ({ partition }) => `Partition:${partition}`);
  add('offset', ({ offset }) => `Offset:${offset}`);
  add('delivery', ({ deliveryCount }) => `Delivery:${deliveryCount ?? 'NOT_PRESENT'}`);
  add('epoch', () => 'Epoch:NOT_PRESENT');
  add('headers', ({ headers }) => {
    if (headers.length === 0) return 'NO_HEADERS';
    const parts = headers.map(({ key, value }) => Buffer.concat([Buffer.from(`${key}:`), readHeader(value)]));
    return joined(parts, Buffer.from(headersSeparator));
  });
  add('key', ({ key }) => readKey(key));
  add('value', ({ value }) => readValue(value));
  return record =>
    columns.length === 0
      ? Buffer.alloc(0)
      : Buffer.concat([
          joined(
            columns.map(column => column(record)),
            separator,
          ),
          lineEnd,
        ]);
}

function joined(parts: readonly Buffer[], separator: Buffer): Buffer {
  return Buffer.concat(parts.flatMap((part, index) => (index === 0 ? [part] : [separator, part])));
}
