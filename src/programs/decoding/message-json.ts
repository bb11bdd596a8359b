import { defaultOf } from '../../common/protocol/codec-compiler.ts';
import {
  FIRST_OWN_TAG,
  type Fields,
  inVersions,
  type Message,
  parseVersions,
  type TypeRef,
} from '../../common/protocol/schema.ts';
import { doubleText } from '../../common/base/text/float-text.ts';

/**
 * Formats a decoded message as Kafka's tools do: fields in the order of the definition, bytes in base64, 64-bit
 * integers in full. Fields that the version or Apache Kafka lacks are left out, and so are tagged fields with their
 * default value.
 */
export function messageJson(message: Message, version: number, data: unknown): string {
  return structJson(message.fields, version, data as Readonly<Record<string, unknown>>);
}

function structJson(fields: Fields, version: number, data: Readonly<Record<string, unknown>>): string {
  const texts = Object.entries(fields).flatMap(([name, { type, versions, options }]) => {
    if (!inVersions(parseVersions(versions), version) || (options.tag ?? 0) >= FIRST_OWN_TAG) return [];
    const text = valueJson(type, version, data[name]);
    const isTagged = inVersions(parseVersions(options.tagged), version);
    const usual = defaultOf(type, options);
    const isUsual = data[name] === null ? usual === null : text === valueJson(type, version, usual);
    if (isTagged && isUsual) return [];
    return [`${JSON.stringify(name)}:${text}`];
  });
  return `{${texts.join(',')}}`;
}

function valueJson(type: TypeRef, version: number, value: unknown): string {
  if (value === null || value === undefined) return 'null';
  if (type === 'float64') return doubleText(value as number);
  if (typeof type === 'string') {
    if (Buffer.isBuffer(value)) return JSON.stringify(value.toString('base64'));
    return typeof value === 'bigint' ? String(value) : JSON.stringify(value);
  }
  if ('element' in type) {
    return `[${(value as readonly unknown[]).map(each => valueJson(type.element, version, each)).join(',')}]`;
  }
  return structJson(type.fields, version, value as Readonly<Record<string, unknown>>);
}
