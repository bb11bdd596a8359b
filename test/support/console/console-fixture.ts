import { silentLogger } from '../../../src/common/base/logger.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { positionsAt, LATEST } from '../../../src/common/client/cluster/list-offsets.ts';
import type { ConnectionSecurity } from '../../../src/common/client/connection/connection-security.ts';
import type { Routes, SearchLine, SearchRequest } from '../../../src/programs/console/api.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { ConsoleClient } from './console-client.ts';

/** A client of the one broker at `host:port`. */
export function clientAt(bootstrap: string, security: ConnectionSecurity = {}): ClusterClient {
  const [host, port] = bootstrap.split(':');
  return new ClusterClient(new NodeRuntime(), silentLogger, [{ host: host!, port: Number(port) }], security);
}

/** Resolves when the partitions of a new topic serve. */
export async function makeTopic(client: ClusterClient, topic: string, partitions = 1): Promise<void> {
  await createTopics(client, [{ name: topic, partitions }]);
  await awaitPropagation(client);
  await positionsAt(
    client,
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
    LATEST,
  );
}

/** Runs a search to its last line. */
export async function searched(api: ConsoleClient, request: SearchRequest) {
  const lines: SearchLine[] = [];
  for await (const line of api.lines('POST /api/search', request)) lines.push(line);
  const end = lines.at(-1);
  if (end?.type !== 'end') throw new Error(`the search has not ended: ${JSON.stringify(end)}`);
  const records = lines.flatMap(line => (line.type === 'record' ? [line.record] : []));
  return { first: lines[0]!, end, records, values: records.map(({ value }) => value?.text) };
}

/** The names of these things and the value of their record must stay hidden from a user without rights. */
export const SECRET = 'hush';
export const SECRET_TOPIC = `${SECRET}-topic`;
export const SECRET_GROUP = `${SECRET}-group`;

const topic = SECRET_TOPIC;
const group = SECRET_GROUP;
const place = { topic, partition: 0, offset: '0' };

/** Valid requests for every route. The compiler demands an entry for a new route. */
export const SAMPLES: { readonly [Name in keyof Routes]: readonly Routes[Name]['request'][] } = {
  'GET /api/session': [{}],
  'POST /api/login': [{ token: 'none' }, { callback: 'code=none' }],
  'POST /api/sign-on': [{}],
  'POST /api/new-link': [{}],
  'POST /api/logout': [{}],
  'GET /api/cluster': [{}],
  'GET /api/history': [{}, { topic }, { group }],
  'GET /api/broker-config': [{ broker: 1 }],
  'GET /api/topics': [{ internal: true }],
  'GET /api/topic': [{ topic }],
  'GET /api/topic-partitions': [{ topic }],
  'GET /api/topic-config': [{ topic }],
  'GET /api/topic-schemas': [{ topic }],
  'GET /api/topic-groups': [{ topic }],
  'POST /api/search': [{ topic }],
  'POST /api/live': [{ topic }],
  'GET /api/record': [place],
  'GET /api/record-bytes': [{ ...place, part: 'value' }],
  'GET /api/export': [{ search: JSON.stringify({ topic }), format: 'jsonl' }],
  'GET /api/groups': [{}],
  'GET /api/group': [{ group }],
  'GET /api/group-partitions': [{ group }],
  'GET /api/group-members': [{ group }],
  'GET /api/subjects': [{ topic }],
  'GET /api/subject': [{ subject: `${topic}-value` }],
  'GET /api/subject-diff': [{ subject: `${topic}-value`, from: 1, to: 2 }],
  'GET /api/transactions': [{}],
  'GET /api/acls': [{}],
  'GET /api/users': [{}],
  'GET /api/quotas': [{}],
  'GET /api/why': [
    { question: 'group', group },
    { question: 'lag', group },
    { question: 'topic', topic },
    { question: 'isr', topic },
    { question: 'lso', topic, partition: 0 },
    { question: 'config', key: 'retention.ms', topic },
    { question: 'config', key: 'num.partitions' },
    { question: 'throttled' },
    { question: 'tier', topic },
    { question: 'tier' },
    { question: 'disk' },
  ],
  'GET /api/resent': [{ topic }],
  'POST /api/change-id': [{}],
  'POST /api/create-topic': [{ topic: 'intruder' }],
  'POST /api/produce': [{ topic, records: [{ value: 'intruder' }] }],
  'POST /api/resend': [{ topic, records: [{ partition: 0, offset: '0' }] }],
  'POST /api/preview': [
    { action: 'delete-topic', topic },
    { action: 'empty-topic', topic },
    { action: 'alter-topic', topic, partitions: 2, configs: [{ name: 'retention.ms', value: '1000000' }] },
    { action: 'reset-offsets', group, to: 'beginning' },
    { action: 'delete-group', group },
    { action: 'give-rights', user: 'intruder', reads: [{ name: topic }], consumerByteRate: 1_000 },
  ],
  'POST /api/apply': [{ preview: 'none' }],
};
