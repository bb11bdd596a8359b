import type { Long, Problem, RecordPlace } from './common.ts';

/** Values from {@link Session}'s `formats`. */
export interface Formats {
  keyFormat?: string;
  valueFormat?: string;
}

export interface WithFields {
  /** Gives each record its `fields`. */
  fields?: boolean;
}

/** A record is a hit if it meets all the given conditions. */
export interface RecordFilter {
  topic: string;
  /** Default: all. */
  partitions?: number[];
  /** Text in the key, the value or a header. */
  text?: string;
  ignoreCase?: boolean;
  /** The whole key. */
  key?: string;
  /** `name` or `name=value`. */
  header?: string;
  /** An expression on fields, as for `odradek search --where`. */
  where?: string;
  /** Also the records of open and aborted transactions. */
  uncommitted?: boolean;
}

export interface SearchRequest extends RecordFilter, Formats, WithFields {
  fromTime?: number;
  /** Exclusive. */
  toTime?: number;
  /** Ends each partition at its first record at or after `toTime`. It is faster, and misses records that came late. */
  assumesTimeOrder?: boolean;
  /** Looks only at the newest record of each key, and leaves out deleted keys. */
  latestPerKey?: boolean;
  /** Both inclusive, in each partition. */
  fromOffset?: Long;
  toOffset?: Long;
  /** Default: `newest`. */
  order?: 'newest' | 'oldest';
  /** The search ends as `stopped` after so many hits. Default: 100, and no limit for an export. */
  limit?: number;
  /** From a line of an earlier search with the same conditions: go on from there. */
  cursor?: string;
}

export interface SearchProgress {
  /** Offsets that have been searched, of `total`. */
  done: number;
  total: number;
  /** The part of `total` that only the remote tier has. */
  remote: number;
  bytes: number;
  hits: number;
  undecodable: number;
  /** Resumes after the records that were sent before this line; `null` if nothing is left. */
  cursor: string | null;
}

/** The records that a search or a live view could not read or check. */
export interface Gaps {
  /** Ranges that could not be read; `to` is exclusive. Both are 0 if the partition's offsets are unknown. */
  unread: { partition: number; from: Long; to: Long; reason: string }[];
  /** Sentences on undecodable records, records that do not fit `where`, earlier gaps, delays and open transactions. */
  notes: string[];
}

/** The state of a live view since its start. */
export interface LiveProgress extends Gaps {
  /** The offsets that have been checked. */
  done: number;
  /** False if hits may be missing: records could not be read or decoded, or wait for their delay. */
  isWhole: boolean;
}

/** The last line is `end` or `error`. A stream without one was broken off: resume with the last cursor. */
export type SearchLine =
  | { type: 'record'; record: ShownRecord }
  /** The first line is of this type, and only it has `liveCursor`. */
  | ({ type: 'progress'; liveCursor?: string } & SearchProgress)
  | ({
      type: 'end';
      outcome: 'complete' | 'stopped' | 'incomplete';
    } & SearchProgress &
      Gaps)
  | { type: 'error'; error: Problem };

/** The first line is `waiting`, which comes again while nothing arrives. */
export type LiveLine =
  | { type: 'record'; record: ShownRecord }
  | { type: 'waiting' }
  /** More hits came than a page can show. The newest of them follow this line, and `records` counts the others. */
  | { type: 'skipped'; records: number }
  /** Comes when it has changed. */
  | ({ type: 'progress' } & LiveProgress)
  /** The number of offsets that open transactions hold back has changed. */
  | { type: 'held'; offsets: number }
  | { type: 'error'; error: Problem };

export interface ShownRecord extends RecordPlace {
  /** Only `GET /api/record` sets this: the record is aborted, or an open transaction holds it back. */
  isUncommitted?: true;
  /** `null` if the record has none. */
  timestamp: Long | null;
  key: ShownBytes | null;
  value: ShownBytes | null;
  headers: { key: string; value: ShownBytes | null }[];
  /** The number of headers that a list leaves out. */
  moreHeaders: number;
  /** The place that a dead letter has come from, if its headers tell it. */
  origin: { topic: string; partition: number | null; offset: Long | null } | null;
  /**
   * The fields of key and value, and the headers, each by its path: `value.customer.name`, `headers["trace-id"]`. A
   * list is one field. `isWhole` is false if a record has too many fields, or is too large.
   */
  fields?: { texts: Record<string, string>; isWhole: boolean };
}

export interface ShownBytes {
  /** The format that has decoded the bytes, such as `text`, `json`, `avro` or `hex`. */
  format: string;
  /** If `json` is true and `cut` is false, this is JSON. Never give it to `JSON.parse`, which rounds large numbers. */
  text: string;
  json: boolean;
  /** The size of the undecoded bytes. */
  bytes: number;
  /** `text` is only the beginning: 2,000 characters in a list. */
  cut: boolean;
  /** In a list: the place of the search's text, with the characters around it. It may lie behind the end of `text`. */
  match?: { before: string; text: string; after: string };
  /** The schema that has decoded the bytes, as `shop.Order (id 7)`. */
  schema: string | null;
  /** Why the wanted format has failed. */
  problem: string | null;
}
