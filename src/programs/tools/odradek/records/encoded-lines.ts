import { isUtf8 } from 'node:buffer';
import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import type { RoutedRecord } from '../../../../common/client/producer/record-producer.ts';
import type { RecordEncoder } from '../../../decoding/decoders.ts';
import {
  inputText,
  isObject,
  type JsonInput,
  parseJsonInput,
} from '../../../../common/schemas/json-input.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { notRemade, recordOfJson } from './record-lines.ts';

/** The name in `shop.Order (id 7)` or `shop.Order`, unless it is that of a kind of Avro type. */
const TYPE_NAME = /^(?!(?:union|map)(?: |$))([^ ]+)(?: \(|$)/;

/** Encodes the key and the value of a record, which are text. Throws {@link ToolError}. */
export function encodedRecord(
  encoder: RecordEncoder,
  record: RoutedRecord,
  lineNumber: number,
): RoutedRecord {
  const encoded = (part: 'key' | 'value'): Buffer | null => {
    const bytes = record[part];
    if (bytes === null || encoder[part] === undefined) return bytes;
    if (!isUtf8(bytes)) throw new ToolError(`the ${part} is not UTF-8`);
    return encoder[part].encodeText(bytes.toString());
  };
  return inLine(lineNumber, () => ({ ...record, key: encoded('key'), value: encoded('value') }));
}

/** Like {@link recordOfJson}, for a line of `consume --decode --json`: key and value are embedded JSON. */
export function encodedRecordOfJson(
  encoder: RecordEncoder,
  line: Buffer,
  lineNumber: number,
  nowMs: number,
): RoutedRecord {
  let parsed: JsonInput = null;
  try {
    if (isUtf8(line)) parsed = parseJsonInput(line.toString());
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    if (error.message !== 'it is not JSON')
      throw new ToolError(`line ${lineNumber} of the input: ${error.message}`);
  }
  // This throws, and says what is wrong with the line.
  if (!isObject(parsed)) return recordOfJson(line, lineNumber, nowMs);
  const fields = new Map(parsed);
  const encoded: Partial<Record<'key' | 'value', Buffer>> = {};
  inLine(lineNumber, () => {
    for (const part of ['key', 'value'] as const) {
      const [value = null, format] = [fields.get(part), fields.get(`${part}Format`) ?? 'null'];
      // A null that has a format is a value of its schema, and no tombstone.
      if (encoder[part] === undefined || (value === null && (format === 'null' || format === 'text')))
        continue;
      if (fields.has(`${part}Problem`) || format === 'hex') throw new ToolError(notRemade(part));
      const [, typeName] = TYPE_NAME.exec(String(fields.get(`${part}Schema`) ?? '')) ?? [];
      encoded[part] = encoder[part].encode(value, typeName);
      fields.set(part, null);
      fields.delete(`${part}Format`);
    }
  });
  const record = recordOfJson(inputText(fields), lineNumber, nowMs);
  // Readers prefer an id in a header to the new id.
  const stale = Object.keys(encoded).map(part => `__${part}_schema_id`);
  return { ...record, ...encoded, headers: (record.headers ?? []).filter(({ key }) => !stale.includes(key)) };
}

function inLine<T>(lineNumber: number, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw error instanceof ToolError
      ? new ToolError(`line ${lineNumber} of the input: ${error.message}`)
      : error;
  }
}
