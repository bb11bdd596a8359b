import type { Attempt } from './actions/attempt.ts';
import { applyPreview, previewChange } from './actions/previews.ts';
import { createTopic } from './actions/topic-changes.ts';
import { produceRecords, resendRecords, resentRecords } from './actions/write-records.ts';
import type { Repeatable, Routes } from './api.ts';
import { aclPage, quotaPage, userPage } from './views/access.ts';
import { clusterOverview } from './views/cluster-overview.ts';
import { brokerConfig, topicConfig } from './views/configs.ts';
import { explain } from './views/explain.ts';
import { groupDetails, groupPage, groupPartitionPage, memberPage, topicGroupPage } from './views/groups.ts';
import { historyOf } from './views/history.ts';
import { partitionPage, topicDetails, topicPage } from './views/topics.ts';
import { transactionPage } from './views/transactions.ts';
import { type Fields, flag, integer, object, oneOf, optional, text, textUpTo, topicName } from './input.ts';
import { exportRecords } from './records/export-records.ts';
import { liveLines, oneRecord, recordBytes, searchLines } from './records/find-records.ts';
import { topicSchemas } from './records/topic-schemas.ts';
import * as requests from './requests.ts';
import { subjectDetails, subjectDiff, subjectPage } from './schemas/subject-views.ts';
import type { Route } from './route.ts';
import type { UserSession } from './user-session.ts';

type RequestOf<Name extends keyof Routes> = Routes[Name]['request'];
type ResponseOf<Name extends keyof Routes> = Routes[Name] extends { response: infer Response }
  ? Response
  : Routes[Name] extends { lines: infer Line }
    ? Line
    : never;

/** The reader of a route's request. The compiler holds its fields against the type in `api.ts`. */
function fieldsOf<Name extends keyof Routes>(fields: Fields<RequestOf<Name>>) {
  return object<RequestOf<Name>>(fields);
}

/** Makes a change take effect once for each `changeId`. */
function once<Request extends Repeatable, Response>(
  change: (session: UserSession, request: Request, attempt: Attempt) => Promise<Response>,
) {
  return (session: UserSession, request: Request): Promise<Response> =>
    session.changes.once(request.changeId, request, attempt => change(session, request, attempt));
}

const { paging, FILTER, FORMATS, PLACE } = requests;
const nothing = object<Record<string, never>>({});
const ofTopic = object<{ topic: string }>({ topic: topicName });

/** Every route of the API. `api.ts` describes them. */
export const ROUTES: { readonly [Name in keyof Routes]: Route<RequestOf<Name>, ResponseOf<Name>> } = {
  'GET /api/session': { access: 'public', read: nothing, json: async entrance => entrance.describeSession() },
  'POST /api/login': {
    access: 'public',
    read: requests.login,
    json: (entrance, login) => entrance.logIn(login),
  },
  'POST /api/sign-on': {
    access: 'public',
    read: nothing,
    json: async entrance => ({ url: await entrance.beginSignOn() }),
  },
  'POST /api/new-link': {
    access: 'public',
    read: nothing,
    async json(entrance) {
      entrance.showNewLink();
      return {};
    },
  },
  'POST /api/logout': {
    access: 'public',
    read: nothing,
    async json(entrance) {
      entrance.logOut();
      return {};
    },
  },

  'GET /api/cluster': { access: 'read', read: nothing, json: clusterOverview },
  'GET /api/history': {
    access: 'read',
    read: fieldsOf<'GET /api/history'>({ topic: optional(topicName), group: optional(text) }),
    json: historyOf,
  },
  'GET /api/broker-config': {
    access: 'read',
    read: fieldsOf<'GET /api/broker-config'>({ broker: integer(0) }),
    json: brokerConfig,
  },

  'GET /api/topics': {
    access: 'read',
    read: fieldsOf<'GET /api/topics'>({
      ...paging('name', 'partitions', 'bytes', 'health'),
      internal: optional(flag),
    }),
    json: topicPage,
  },
  'GET /api/topic': { access: 'read', read: ofTopic, json: topicDetails },
  'GET /api/topic-partitions': {
    access: 'read',
    read: fieldsOf<'GET /api/topic-partitions'>({
      topic: topicName,
      ...paging('partition', 'bytes', 'health'),
    }),
    json: partitionPage,
  },
  'GET /api/topic-config': { access: 'read', read: ofTopic, json: topicConfig },
  'GET /api/topic-schemas': { access: 'read', read: ofTopic, json: topicSchemas },
  'GET /api/topic-groups': {
    access: 'read',
    read: fieldsOf<'GET /api/topic-groups'>({ topic: topicName, ...paging('id', 'lag') }),
    json: topicGroupPage,
  },

  'POST /api/search': { access: 'read', read: requests.searchRequest, lines: searchLines },
  'POST /api/live': {
    access: 'read',
    read: fieldsOf<'POST /api/live'>({
      ...FILTER,
      ...FORMATS,
      fields: optional(flag),
      cursor: requests.cursor,
    }),
    lines: liveLines,
  },
  'GET /api/record': {
    access: 'read',
    read: fieldsOf<'GET /api/record'>({ ...PLACE, ...FORMATS }),
    json: oneRecord,
  },
  'GET /api/record-bytes': {
    access: 'read',
    read: fieldsOf<'GET /api/record-bytes'>({ ...PLACE, part: oneOf('key', 'value') }),
    download: recordBytes,
  },
  'GET /api/export': {
    access: 'read',
    read: fieldsOf<'GET /api/export'>({ search: textUpTo(64 * 1024), format: oneOf('jsonl', 'csv') }),
    download: exportRecords,
  },

  'GET /api/groups': {
    access: 'read',
    read: fieldsOf<'GET /api/groups'>({
      ...paging('id', 'kind', 'state', 'lag'),
      kind: optional(oneOf('classic', 'consumer', 'share', 'streams')),
      state: optional(text),
    }),
    json: groupPage,
  },
  'GET /api/group': { access: 'read', read: fieldsOf<'GET /api/group'>({ group: text }), json: groupDetails },
  'GET /api/group-partitions': {
    access: 'read',
    read: fieldsOf<'GET /api/group-partitions'>({ group: text, ...paging('partition', 'lag') }),
    json: groupPartitionPage,
  },
  'GET /api/group-members': {
    access: 'read',
    read: fieldsOf<'GET /api/group-members'>({ group: text, ...paging('clientId') }),
    json: memberPage,
  },

  'GET /api/subjects': {
    access: 'read',
    read: fieldsOf<'GET /api/subjects'>({ ...paging('name'), topic: optional(topicName) }),
    json: subjectPage,
  },
  'GET /api/subject': {
    access: 'read',
    read: fieldsOf<'GET /api/subject'>({ subject: text, version: optional(integer(1)) }),
    json: subjectDetails,
  },
  'GET /api/subject-diff': {
    access: 'read',
    read: fieldsOf<'GET /api/subject-diff'>({ subject: text, from: integer(1), to: integer(1) }),
    json: subjectDiff,
  },

  'GET /api/transactions': {
    access: 'read',
    read: fieldsOf<'GET /api/transactions'>({ ...paging('id', 'state'), state: optional(text) }),
    json: transactionPage,
  },
  'GET /api/acls': {
    access: 'read',
    read: fieldsOf<'GET /api/acls'>(paging('principal', 'resource')),
    json: aclPage,
  },
  'GET /api/users': { access: 'read', read: fieldsOf<'GET /api/users'>(paging('name')), json: userPage },
  'GET /api/quotas': { access: 'read', read: fieldsOf<'GET /api/quotas'>(paging('entity')), json: quotaPage },
  'GET /api/why': { access: 'read', read: requests.question, json: explain },
  'GET /api/resent': { access: 'read', read: ofTopic, json: resentRecords },

  'POST /api/change-id': {
    access: 'change',
    read: nothing,
    json: async ({ changes }) => ({ changeId: changes.issueId() }),
  },
  'POST /api/create-topic': { access: 'change', read: requests.newTopic, json: once(createTopic) },
  'POST /api/produce': { access: 'change', read: requests.produce, json: once(produceRecords) },
  'POST /api/resend': { access: 'change', read: requests.resend, json: once(resendRecords) },
  'POST /api/preview': { access: 'change', read: requests.change, json: previewChange },
  'POST /api/apply': {
    access: 'change',
    read: fieldsOf<'POST /api/apply'>({ preview: text }),
    json: applyPreview,
  },
};
