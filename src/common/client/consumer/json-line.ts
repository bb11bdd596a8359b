import type { ReadRecord } from './fetched-records.ts';

/** Bytes in JSON: a string if they are UTF-8, otherwise `{"base64": "..."}`. */
type JsonBytes = string | null | { readonly base64: string };

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export function jsonBytes(bytes: Buffer | null): JsonBytes {
  if (bytes === null) return null;
  try {
    return UTF8.decode(bytes);
  } catch {
    return { base64: bytes.toString('base64') };
  }
}

/** A record as one line of JSON, with its exact bytes. `odradek produce --json` reads it again. */
export function jsonLine({ topic, partition, offset, timestamp, key, value, headers }: ReadRecord): string {
  return JSON.stringify(
    {
      topic,
      partition,
      offset,
      timestamp,
      key: jsonBytes(key),
      value: jsonBytes(value),
      headers: headers.map(header => ({ key: header.key, value: jsonBytes(header.value) })),
    },
    (_, each) => (typeof each === 'bigint' ? String(each) : each),
  );
}
