import { isUtf8 } from 'node:buffer';
import type { RecordHeader, RecordInput } from '../../../../common/record/record.ts';
import { jsonProblem } from '../../frame/json-problem.ts';
import { ToolError } from '../../frame/tool-context.ts';
import type { ReadRecord } from '../../../../common/client/consumer/fetched-records.ts';
import { cutBytes } from '../../frame/input-lines.ts';
import type { RoutedRecord } from '../../../../common/client/producer/record-producer.ts';

/**
 * Parses a line of `jsonLine`. Only `value` is required; `topic` and `offset` are ignored. Throws
 * {@link ToolError}.
 */
export function recordOfJson(line: Buffer | string, lineNumber: number, nowMs: number): RoutedRecord {
  const wrong = (what: string): ToolError => new ToolError(`line ${lineNumber} of the input: ${what}`);
  if (typeof line !== 'string' && !isUtf8(line)) {
    throw wrong('it is not UTF-8: write other bytes as {"base64": "..."}');
  }
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(line.toString());
  } catch {
    const { column, message } = jsonProblem(line.toString());
    throw wrong(`it is no JSON at column ${column}: ${message}`);
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) {
    throw wrong('it must be an object, as {"key": "k", "value": "v"}');
  }
  const bytesOf = (name: string, value: unknown): Buffer | null => {
    if (value === undefined || value === null) return null;
    if (typeof value === 'string') return Buffer.from(value);
    const { base64 } = value as { base64?: unknown };
    if (typeof base64 === 'string') return Buffer.from(base64, 'base64');
    throw wrong(`${name} must be a string, null or {"base64": "..."}`);
  };
  if (!('value' in fields)) throw wrong('it has no value');
  for (const part of ['key', 'value']) {
    const format = fields[`${part}Format`] ?? 'null';
    if (fields[`${part}Problem`] !== undefined || (format !== 'text' && format !== 'null'))
      throw wrong(notRemade(part));
  }
  const { timestamp = nowMs, partition, headers = [] } = fields;
  if (!Number.isSafeInteger(timestamp)) throw wrong('timestamp must be a number of milliseconds');
  if (partition !== undefined && !(Number.isInteger(partition) && (partition as number) >= 0)) {
    throw wrong('partition must be a number from 0 on');
  }
  if (!Array.isArray(headers) || headers.some(header => typeof header?.key !== 'string')) {
    throw wrong('headers must be a list, as [{"key": "k", "value": "v"}]');
  }
  return {
    timestamp: timestamp as number,
    partition: partition as number | undefined,
    key: bytesOf('key', fields['key']),
    value: bytesOf('value', fields['value']),
    headers: headers.map(({ key, value }): RecordHeader => ({ key, value: bytesOf('a header', value) })),
  };
}

/** Why a decoded key or value is refused. */
export function notRemade(part: string): string {
  return `the ${part} cannot be made again from its decoded form. To copy records, neither decode nor encode them`;
}

/** The sentences of the line with which the console ends an incomplete export; `undefined` for any other line. */
export function exportNotesOf(line: Buffer): string[] | undefined {
  if (line.toString('latin1', 0, 15) !== '{"incomplete":[') return undefined;
  try {
    const fields = JSON.parse(line.toString());
    return 'value' in fields ? undefined : fields.incomplete.map(String);
  } catch {
    return undefined;
  }
}

/** The formatter of each `%` token. */
const TOKENS: Readonly<Record<string, (record: ReadRecord) => string | Buffer>> = {
  t: ({ topic }) => topic,
  p: ({ partition }) => String(partition),
  o: ({ offset }) => String(offset),
  T: ({ timestamp }) => String(timestamp),
  k: ({ key }) => key ?? 'null',
  v: ({ value }) => value ?? 'null',
  h: ({ headers }) =>
    Buffer.concat(
      headers.flatMap(({ key, value }, index) => [
        Buffer.from(`${index === 0 ? '' : ','}${key}=`),
        value ?? Buffer.from('null'),
      ]),
    ),
  '%': () => '%',
};

/** Compiles a format such as `%p:%o %k=%v\n` into a function that formats a record. Throws {@link ToolError}. */
export function recordFormat(format: string): (record: ReadRecord) => Buffer {
  const escaped = format.replace(/\\([nt0\\])/g, (_, letter: string) => ESCAPES[letter]!);
  const parts = escaped.split(/%(.)/s).map((text, index): ((record: ReadRecord) => string | Buffer) => {
    if (index % 2 === 0) return () => text;
    const token = Object.hasOwn(TOKENS, text) ? TOKENS[text] : undefined;
    if (token === undefined) {
      const known = Object.keys(TOKENS).map(name => `%${name}`);
      throw new ToolError(`--format: there is no %${text}; there are ${known.join(', ')}`);
    }
    return token;
  });
  return record =>
    Buffer.concat(
      parts.map(part => {
        const text = part(record);
        return typeof text === 'string' ? Buffer.from(text) : text;
      }),
    );
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', 0: '\0', '\\': '\\' };

/** A line as a record: its value, with the key before `separator` if there is one. */
export function recordOfLine(line: Buffer, separator: string | undefined, nowMs: number): RecordInput {
  const [key, value] = (separator === undefined ? undefined : cutBytes(line, separator)) ?? [null, line];
  return { timestamp: nowMs, key, value };
}
