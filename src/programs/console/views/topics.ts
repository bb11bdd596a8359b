import { copyRecordOf } from '../../../broker/metadata/mirrors.ts';
import { type Int64, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import { ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import { describeTopicTier, type PartitionTier } from '../../../common/client/admin/tier.ts';
import { describeTopics, type TopicState } from '../../../common/client/admin/topics.ts';
import { EARLIEST, LATEST } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { MIRROR_STATE_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { waitingOffsets } from '../../diagnosis/waiting-offsets.ts';
import type { Health, Page, PartitionRow, Routes, Topic, TopicRow } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import {
  healthOf,
  notesOnReplicas,
  offsetsOf,
  partitionsOf,
  sizesOf,
  sumOfKnown,
  topicsOf,
  withInternalMark,
} from './inventory.ts';
import { longOf, numberOf, pageOf, withNotes } from './paging.ts';

/** The special timestamp of ListOffsets for the first offset on the leader's disk. */
const EARLIEST_LOCAL = -4;
const WORST_FIRST: readonly Health[] = ['offline', 'under-replicated', 'ok'];
const SHOWN_KEYS = [
  'cleanup.policy',
  'retention.ms',
  'remote.storage.enable',
  'delivery.delay.ms',
  MIRROR_STATE_KEY,
];

type Sizes = Awaited<ReturnType<typeof sizesOf>>;
type Offsets = ReadonlyMap<string, Offset>;

/** Offsets and configurations are read only for the rows of the page. */
export async function topicPage(
  session: UserSession,
  request: Routes['GET /api/topics']['request'],
): Promise<Page<TopicRow>> {
  const [all, sizes] = await Promise.all([topicsOf(session), sizesOf(session)]);
  const topics = all.filter(({ isInternal }) => request.internal === true || !isInternal);
  const { rows, total } = pageOf(topics, request, ({ name }) => name, {
    name: ({ name }) => name,
    partitions: ({ partitions }) => partitions.length,
    bytes: topic => bytesOf(topic, sizes) ?? -1,
    health: topic => WORST_FIRST.indexOf(worstHealth(topic)),
  });
  const [described, notes] = await Promise.all([topicRows(session, rows), notesOnReplicas(session, rows)]);
  return withNotes({ rows: described, total }, notes);
}

export async function topicDetails(session: UserSession, { topic: name }: { topic: string }): Promise<Topic> {
  const topic = await topicNamed(session, name);
  const [rows, notes] = await Promise.all([topicRows(session, [topic]), notesOnReplicas(session, [topic])]);
  const row = { ...rows[0]!, notes };
  if (row.tiered !== true) return { ...row, tier: null };
  const partitions = (await ifGiven(describeTopicTier(session.client, topic))) ?? [];
  const sum = (part: (each: PartitionTier) => Int64 | null): Int64 | undefined =>
    partitions.some(each => part(each) === null)
      ? undefined
      : sumOfKnown(partitions.map(each => part(each)!));
  const remoteOnly = sum(({ logStartOffset: start, localStartOffset: local }) =>
    start === null || local === null ? null : max64<Int64>(0, sub64(local, start)),
  );
  const tier = {
    remoteOnlyRecords: longOf(remoteOnly),
    remoteBytes: numberOf(sum(({ remoteBytes }) => remoteBytes)),
    copyLagBytes: numberOf(sum(({ copyLagBytes }) => copyLagBytes)),
    problem: partitions.find(({ problem }) => problem !== null)?.problem ?? null,
  };
  return { ...row, tier };
}

export async function partitionPage(
  session: UserSession,
  request: Routes['GET /api/topic-partitions']['request'],
): Promise<Page<PartitionRow>> {
  const [topic, sizes, configs] = await Promise.all([
    topicNamed(session, request.topic),
    sizesOf(session),
    shownConfigs(session, [request.topic]),
  ]);
  const keyOf = ({ partition }: { partition: number }): string => partitionKey(topic.name, partition);
  const { rows, total } = pageOf(topic.partitions, request, ({ partition }) => String(partition), {
    partition: ({ partition }) => partition,
    bytes: each => sizes.get(keyOf(each))?.largest ?? -1,
    health: each => WORST_FIRST.indexOf(healthOf(each)),
  });
  const shown = partitionsOf({ ...topic, partitions: rows });
  const isTiered = configs(topic.name, 'remote.storage.enable') === 'true';
  const waitingOf = await waitingIn(session, [{ ...topic, partitions: rows }], configs);
  const [starts, localStarts, ends, stables] = await Promise.all([
    offsetsOf(session, shown, EARLIEST),
    offsetsOf(session, isTiered ? shown : [], EARLIEST_LOCAL),
    offsetsOf(session, shown, LATEST),
    // Asked after the ends, so that a record that arrives in between does not look like an open transaction.
    offsetsOf(session, shown, LATEST, true),
  ]);
  return {
    total,
    rows: rows.map(each => {
      const key = keyOf(each);
      const [end, stable] = [ends.get(key), stables.get(key)];
      return {
        partition: each.partition,
        leader: each.leader < 0 ? null : each.leader,
        replicas: [...each.replicas],
        isr: [...each.isr],
        health: healthOf(each),
        startOffset: longOf(starts.get(key)),
        endOffset: longOf(end === undefined ? end : max64(end, stable ?? end)),
        waitingRecords: waitingOf({ ...topic, partitions: [each] }),
        stableOffset: longOf(stable),
        localStartOffset: longOf(localStarts.get(key)),
        bytes: sizes.get(key)?.largest ?? null,
      };
    }),
  };
}

/** Rejects if the topic does not exist or the user may not describe it. */
export async function topicNamed({ client }: UserSession, name: string): Promise<TopicState> {
  return withInternalMark((await describeTopics(client, [name]))[0]!);
}

export async function topicRows(session: UserSession, topics: readonly TopicState[]): Promise<TopicRow[]> {
  const partitions = topics.flatMap(partitionsOf);
  const configs = await shownConfigs(
    session,
    topics.map(({ name }) => name),
  );
  // Asked before the ends, so that a record that becomes due in between is not missing from both counts.
  const waitingOf = await waitingIn(session, topics, configs);
  const [sizes, starts, ends] = await Promise.all([
    sizesOf(session),
    offsetsOf(session, partitions, EARLIEST),
    offsetsOf(session, partitions, LATEST),
  ]);
  return topics.map(topic => {
    const tiered = configs(topic.name, 'remote.storage.enable');
    return {
      name: topic.name,
      id: topic.id,
      internal: topic.isInternal,
      partitions: topic.partitions.length,
      replicationFactor: topic.partitions[0]?.replicas.length ?? 0,
      health: worstHealth(topic),
      bytes: bytesOf(topic, sizes),
      unsizedPartitions: topic.partitions.filter(each => !sizes.has(partitionKey(topic.name, each.partition)))
        .length,
      records: longOf(between(topic, starts, ends)),
      waitingRecords: waitingOf(topic),
      cleanupPolicy: configs(topic.name, 'cleanup.policy'),
      retentionMs: configs(topic.name, 'retention.ms'),
      tiered: tiered === null ? null : tiered === 'true',
      mirror: copyRecordOf(configs(topic.name, MIRROR_STATE_KEY) ?? undefined)?.mirror ?? null,
    };
  });
}

/** Returns a look-up of the {@link SHOWN_KEYS}, which gives `null` for a topic whose configuration is denied. */
async function shownConfigs({ client }: UserSession, names: readonly string[]) {
  const configs = await ifGiven(
    describeConfigs(client, ConfigType.topic, names, { keys: SHOWN_KEYS, skipsRefused: true }),
  );
  return (topic: string, key: string): string | null =>
    configs?.get(topic)?.find(({ name }) => name === key)?.value ?? null;
}

/** Returns a look-up of the waiting records. It asks for the topics that have a delay, or hide their configuration. */
async function waitingIn(
  { client }: UserSession,
  topics: readonly TopicState[],
  configs: Awaited<ReturnType<typeof shownConfigs>>,
) {
  const mayWait = ({ name }: TopicState): boolean =>
    configs(name, 'delivery.delay.ms') !== null || configs(name, 'cleanup.policy') === null;
  const countOf = await waitingOffsets(client, topics.filter(mayWait));
  return (topic: TopicState) => (mayWait(topic) ? longOf(countOf(topic) ?? undefined) : '0');
}

/** The offsets from `starts` to `ends` in all partitions; `undefined` unless all are known. */
function between({ name, partitions }: TopicState, starts: Offsets, ends: Offsets): Int64 | undefined {
  const counts = partitions.map(({ partition }) => {
    const [start, end] = [starts, ends].map(offsets => offsets.get(partitionKey(name, partition)));
    return start === undefined || end === undefined ? undefined : max64<Int64>(0, sub64(end, start));
  });
  return counts.includes(undefined) ? undefined : sumOfKnown(counts);
}

function bytesOf({ name, partitions }: TopicState, sizes: Sizes): number | null {
  return numberOf(
    sumOfKnown(partitions.map(({ partition }) => sizes.get(partitionKey(name, partition))?.largest)),
  );
}

function worstHealth({ partitions }: TopicState): Health {
  return WORST_FIRST.find(health => partitions.some(each => healthOf(each) === health)) ?? 'ok';
}
