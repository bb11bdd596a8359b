import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { listTopics } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import type { Decoders } from '../decoding/decoders.ts';
import { counted } from '../diagnosis/counted.ts';
import { ifGiven, orRefusal } from '../diagnosis/refusals.ts';
import type { Suggest } from '../diagnosis/suggest.ts';
import { type Findings, joinFindings, partitionsOf } from './erasure-report.ts';
import { findServed, type KeyQuery } from './served-records.ts';

const ENABLE_KEY = 'errors.deadletterqueue.group.enable';

/** Searches the dead-letter topics of share groups for copies of the key's records, among the topics that the user sees. */
export async function findDeadLetters(
  client: ClusterClient,
  decoders: Decoders,
  query: KeyQuery,
  { suggest, onProgress }: { readonly suggest: Suggest; onProgress(topic: string): void },
): Promise<Findings> {
  const names = (await listTopics(client)).map(({ name }) => name).filter(name => name !== query.topic);
  const describe = (topics: string[]) =>
    ifGiven(describeConfigs(client, ConfigType.topic, topics, { keys: [ENABLE_KEY] }));
  const configs = names.length === 0 ? new Map<string, never[]>() : await describe(names);
  // A user who may not describe every topic still knows the usual prefix.
  const topics = names.filter(name =>
    configs === undefined
      ? name.startsWith('dlq.')
      : configs
          .get(name)
          ?.some(each => each.name === ENABLE_KEY && each.value?.trim().toLowerCase() === 'true'),
  );
  const all: Partial<Findings>[] = [];
  for (const topic of topics) {
    const place = `the dead letters in ${topic}`;
    const headers = [{ key: '__dlq.errors.topic', value: query.topic }];
    const served = await orRefusal(
      findServed(client, decoders, { ...query, topic, headers }, () => onProgress(topic)),
    );
    const problems = served instanceof KafkaError ? [served.message] : served.problems;
    all.push({ unchecked: problems.map(reason => ({ place, reason })) });
    if (served instanceof KafkaError || served.partitions.length === 0) continue;
    const copies = counted(
      served.partitions.reduce((sum, { records }) => sum + records, 0),
      'letter',
    );
    const command = suggest('odradek topic erase', [topic], {
      key: query.key,
      'key-format': query.keyFormat,
    });
    const detail = `${copies} with the record, until that topic's retention. See ${command}`;
    all.push({ remains: [{ place, partitions: partitionsOf(served.partitions), untilMs: null, detail }] });
  }
  return joinFindings(all);
}
