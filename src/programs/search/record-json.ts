import type { ReadRecord } from '../../common/client/consumer/fetched-records.ts';
import { jsonBytes } from '../../common/client/consumer/json-line.ts';
import type { Decoded, DecodedParts } from '../decoding/decoded.ts';

/** A decoded record as one line of JSON. Key and value are embedded as JSON, and numbers have all their digits. */
export function hitJson({ record, key, value }: DecodedParts & { readonly record: ReadRecord }): string {
  const { topic, partition, offset, timestamp } = record;
  const headers = record.headers.map(header => ({ key: header.key, value: jsonBytes(header.value) }));
  return (
    `{"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${offset},"timestamp":${timestamp},` +
    `${partJson('key', key)},${partJson('value', value)},"headers":${JSON.stringify(headers)}}`
  );
}

function partJson(name: string, { json, format, schema, problem }: Decoded): string {
  const about = { [`${name}Format`]: format, [`${name}Schema`]: schema, [`${name}Problem`]: problem };
  return `"${name}":${json},${JSON.stringify(about).slice(1, -1)}`;
}
