/** A 64-bit integer in decimal, such as an offset. It is a string so that it stays exact. */
export type Long = string;

export type Nothing = Record<string, never>;

export interface RecordPlace {
  topic: string;
  partition: number;
  offset: Long;
}

export interface Problem {
  /**
   * - `no-session` (401): log in. `login-failed` (401). `denied` (403): by the cluster's ACLs. `read-only` (403).
   * - `bad-request` (400), `forbidden` (403): wrong Host or Origin. `not-found` (404), `stale-preview` (409).
   * - `refused` (409): the cluster has refused. `too-many` (429). `unsupported` (501): the cluster lacks the feature.
   * - `unreachable` (503), `internal` (500).
   */
  code:
    | 'no-session'
    | 'login-failed'
    | 'denied'
    | 'read-only'
    | 'bad-request'
    | 'forbidden'
    | 'not-found'
    | 'stale-preview'
    | 'refused'
    | 'too-many'
    | 'unsupported'
    | 'unreachable'
    | 'internal';
  /** A sentence that says what has happened. */
  message: string;
  /** A sentence that says what to do. */
  advice: string | null;
  /** The name of Kafka's error code, if a broker has answered with one. */
  kafkaError: string | null;
  /** After a `bad-request`: the path of the wrong field, such as `records[0].value`. The message begins with it. */
  field?: string;
  /** The change may have taken effect. The same request with the same id finishes it, and repeats nothing. */
  unsettled?: true;
  /** After a failed write: the place of each record that is known to be written, in the order of the request. */
  written?: (RecordPlace | null)[];
  /** After a failed `/api/resend`: the records that would fail again, by their index in the request. */
  refused?: { index: number; reason: string }[];
}

/** A part of an answer that the cluster has not given. `absent` says why, as a sentence. */
export interface Absent {
  absent: string;
}

export interface Paging<Sort extends string> {
  /** Keeps the rows whose name contains this text, in any case. */
  filter?: string;
  /** Default: the first of the type. */
  sort?: Sort;
  descending?: boolean;
  /** The number of rows to leave out. */
  skip?: number;
  /** From 1 to 500. Default: 50. */
  limit?: number;
}

export interface Page<Row> {
  rows: Row[];
  /** The number of rows that pass the filter. */
  total: number;
  /** Says what the list leaves out, such as the rows of a broker that does not answer. Left out if it is whole. */
  notes?: string[];
}

export interface Session {
  /**
   * `token`: the printed link ends in `#token=...`, and the page sends that to `/api/login`. `password`: a Kafka login.
   * `sign-on`: a login at an identity provider, which `/api/sign-on` begins.
   */
  login: 'token' | 'password' | 'sign-on';
  /** The mechanisms that the user may choose; empty for `token`. */
  mechanisms: string[];
  readOnly: boolean;
  /** `null` without a session. */
  active: {
    /** `null` for `token`. */
    user: string | null;
    /** The addresses that the console was started with. */
    bootstrap: string;
    version: string;
    /** The values for `keyFormat` and `valueFormat`. The first is the default. */
    formats: string[];
  } | null;
}

export type Login =
  | { token: string }
  /** Without `mechanism`, the first of {@link Session.mechanisms} is used. */
  | { user: string; password: string; mechanism?: string }
  /** The query with which the identity provider has sent the browser to `/signed-on`. */
  | { callback: string };
