/*
 * The console's JSON API, as types only: the page and the server both import this file. `api/` has the bodies.
 *
 * - A GET takes its `request` as the query string, a POST as a JSON body with `Content-Type: application/json`.
 * - Names never stand in a path, because a group may be called `..` or `a/b`.
 * - Success is status 200. Any other status has the body `{ error: Problem }`.
 * - A route with `lines` answers with one JSON value per line. Closing the connection cancels its work.
 * - `null` means unknown or absent. Times are ms since the epoch.
 */

import type { Login, Nothing, Page, Paging, Session, RecordPlace } from './api/common.ts';
import type {
  Cluster,
  ConfigEntry,
  Explanation,
  Group,
  GroupKind,
  GroupPartitionRow,
  GroupRow,
  History,
  MemberRow,
  PartitionRow,
  Question,
  Subject,
  SubjectDiff,
  SubjectRow,
  Topic,
  TopicRow,
  TopicSchemas,
  TransactionRow,
} from './api/views.ts';
import type {
  Formats,
  LiveLine,
  RecordFilter,
  SearchLine,
  SearchRequest,
  ShownRecord,
  WithFields,
} from './api/records.ts';
import type {
  AclRow,
  Change,
  Done,
  NewTopic,
  Preview,
  Produce,
  QuotaRow,
  Resend,
  ResentRecord,
  UserRow,
} from './api/changes.ts';

export type * from './api/changes.ts';
export type * from './api/common.ts';
export type * from './api/records.ts';
export type * from './api/views.ts';

export interface Routes {
  /** Needs no session. */
  'GET /api/session': { request: Nothing; response: Session };
  /** Needs no session. Sets the session's cookie. */
  'POST /api/login': { request: Login; response: Session };
  /** Needs no session. Begins a single sign-on: the browser goes to `url`, and comes back to `/signed-on`. */
  'POST /api/sign-on': { request: Nothing; response: { url: string } };
  /** Needs no session. Makes the console print a new link with a token where it was started. */
  'POST /api/new-link': { request: Nothing; response: Nothing };
  'POST /api/logout': { request: Nothing; response: Nothing };

  'GET /api/cluster': { request: Nothing; response: Cluster };
  'GET /api/history': { request: { topic?: string; group?: string }; response: History };
  'GET /api/broker-config': { request: { broker: number }; response: { entries: ConfigEntry[] } };

  'GET /api/topics': {
    request: Paging<'name' | 'partitions' | 'bytes' | 'health'> & { internal?: boolean };
    response: Page<TopicRow>;
  };
  'GET /api/topic': { request: { topic: string }; response: Topic };
  'GET /api/topic-partitions': {
    request: { topic: string } & Paging<'partition' | 'bytes' | 'health'>;
    response: Page<PartitionRow>;
  };
  'GET /api/topic-config': { request: { topic: string }; response: { entries: ConfigEntry[] } };
  'GET /api/topic-schemas': { request: { topic: string }; response: TopicSchemas };
  /** The groups that have offsets or assigned partitions in the topic. `lag` counts only this topic. */
  'GET /api/topic-groups': { request: { topic: string } & Paging<'id' | 'lag'>; response: Page<GroupRow> };

  /** Browses and searches: without a condition, every record is a hit. */
  'POST /api/search': { request: SearchRequest; lines: SearchLine };
  /** The records that arrive after `cursor`, a `liveCursor` of a search, or else from now on. It does not end. */
  'POST /api/live': { request: RecordFilter & Formats & WithFields & { cursor?: string }; lines: LiveLine };
  /** One record, with values of up to 1 MiB of text. */
  'GET /api/record': { request: RecordPlace & Formats; response: ShownRecord };
  /** A download of the bytes of a key or a value. */
  'GET /api/record-bytes': { request: RecordPlace & { part: 'key' | 'value' }; download: true };
  /** A download of all hits. `search` is a {@link SearchRequest} as JSON. A failure breaks the download off. */
  'GET /api/export': { request: { search: string; format: 'jsonl' | 'csv' }; download: true };

  'GET /api/groups': {
    request: Paging<'id' | 'kind' | 'state' | 'lag'> & { kind?: GroupKind; state?: string };
    response: Page<GroupRow>;
  };
  'GET /api/group': { request: { group: string }; response: Group };
  'GET /api/group-partitions': {
    request: { group: string } & Paging<'partition' | 'lag'>;
    response: Page<GroupPartitionRow>;
  };
  'GET /api/group-members': { request: { group: string } & Paging<'clientId'>; response: Page<MemberRow> };

  /** The subjects that the user may read. Without a registry, this route and the next two fail with `unsupported`. */
  'GET /api/subjects': { request: Paging<'name'> & { topic?: string }; response: Page<SubjectRow> };
  /** Without `version`, the latest. */
  'GET /api/subject': { request: { subject: string; version?: number }; response: Subject };
  'GET /api/subject-diff': { request: { subject: string; from: number; to: number }; response: SubjectDiff };

  'GET /api/transactions': {
    request: Paging<'id' | 'state'> & { state?: string };
    response: Page<TransactionRow>;
  };
  'GET /api/acls': { request: Paging<'principal' | 'resource'>; response: Page<AclRow> };
  'GET /api/users': { request: Paging<'name'>; response: Page<UserRow> };
  'GET /api/quotas': { request: Paging<'entity'>; response: Page<QuotaRow> };
  /** `lag` watches the group for two seconds before it answers. */
  'GET /api/why': { request: Question; response: Explanation };

  /** The records of the topic that this session has sent again. */
  'GET /api/resent': { request: { topic: string }; response: { records: ResentRecord[] } };

  /** Changes nothing. The id is for one of the next three routes, in the same session, within ten minutes. */
  'POST /api/change-id': { request: Nothing; response: { changeId: string } };
  'POST /api/create-topic': { request: NewTopic; response: Done };
  'POST /api/produce': { request: Produce; response: { written: RecordPlace[] } };
  'POST /api/resend': { request: Resend; response: { written: RecordPlace[] } };
  /** Changes nothing. The preview can be applied once, by the same session, within ten minutes. */
  'POST /api/preview': { request: Change; response: Preview };
  /** Fails with `stale-preview` if the subject is no longer as the preview has shown it. A repeat gets the first answer. */
  'POST /api/apply': { request: { preview: string }; response: Done };
}
