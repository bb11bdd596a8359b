import { chunksOf } from '../../../common/base/collections/lists.ts';
import { add64, type Int64, sub64 } from '../../../common/base/int64.ts';
import type { ConfigEntry } from '../../../common/client/admin/configs.ts';
import { fetchFrom } from '../../../common/client/cluster/fetch.ts';
import { EARLIEST } from '../../../common/client/cluster/list-offsets.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { CheckMirrorResponse } from '../../../common/protocol/messages/30009-check-mirror.ts';
import type { MirrorNote, MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import { mirrorsOf } from '../../metadata/mirrors.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { note, reasonOf } from '../shared/notes.ts';
import { literalNames, OMISSION_TEXTS, omissionOf, versioned } from '../shared/selection.ts';
import { SourceCluster, type SourceTopic, type SourceView } from './source-cluster.ts';
import { surveyDistance } from './source-distance.ts';
import { readGroups } from './source-groups.ts';
import { surveyRights } from './source-rights.ts';
import {
  copiedSettings,
  nameIsTaken,
  NO_SETTINGS,
  settingsLeftBehind,
  TIER_KEYS,
} from './source-settings.ts';

/** Fetch has leader epochs and zstd from this version on, which came with Apache Kafka 2.1. */
export const FETCH_VERSION_MIN = 10;
/** No log is that long, so a trial fetch returns no records. */
const FAR_OFFSET = 2n ** 62n;
const TOPICS_PER_FETCH = 500;
const SHORT_DELETE_RETENTION_MS = 3_600_000;

const OTHER_WAY = 'MirrorMaker 2 can copy such a source, with other offsets';

export type Survey = Input<typeof CheckMirrorResponse> & { readonly notes: readonly MirrorNote[] };

/**
 * Tries the requests that a mirror would send, and copies nothing. Without `selection` it only checks that this broker
 * reaches all brokers of the source.
 */
export async function surveySource(
  broker: MirrorBroker,
  name: string,
  given?: MirrorSelection,
): Promise<Survey> {
  const selection = given && versioned(given);
  const mirror = mirrorsOf(broker.metadata().configs).get(name);
  const source = new SourceCluster(broker, name, mirror?.sourceClusterId);
  let hasAnswered = false;
  const notes: MirrorNote[] = [];
  try {
    const view = await (selection ? source.describeAll(literalNames(selection.topics)) : source.describe([]));
    hasAnswered = true;
    if (view.clusterId === broker.clusterId)
      throw new KafkaError(Errors.INVALID_CONFIG, 'the source is this cluster');
    const query = { positions: [], maxBytes: 0 };
    await Promise.all(
      view.brokers.map(address =>
        fetchFrom(source.client, 'fetch from the source', address, query, { minVersion: FETCH_VERSION_MIN }),
      ),
    );
    if (selection === undefined) return { sourceClusterId: view.clusterId, notes };
    const topics = await surveyTopics(broker, source, view, name, selection, notes);
    notes.push(...(await surveyDistance(source.client)));
    const groups = await readGroups(source, selection, []);
    notes.push(...groups.notes);
    for (const group of groups.shareGroups)
      notes.push(note('warning', 'share groups are not copied', { group }));
    const rights = await surveyRights(broker, source, view, selection, mirror);
    return {
      ...topics,
      sourceClusterId: view.clusterId,
      groupCount: groups.groups.length,
      notes: [...notes, ...rights],
    };
  } catch (error) {
    return {
      notes: [...notes, note('problem', reasonOf(error, broker.logger) + adviceOn(error, hasAnswered))],
    };
  } finally {
    source.close();
  }
}

/** The way on for a source that speaks too little of the protocol, as the end of a problem's text. */
function adviceOn(error: unknown, hasAnswered: boolean): string {
  if (!(error instanceof KafkaError)) return '';
  if (error.code === Errors.UNSUPPORTED_VERSION)
    return `. A mirror needs the protocol of Apache Kafka 2.1 or later, which older brokers and Azure Event Hubs lack. ${OTHER_WAY}`;
  if (hasAnswered || !/ broke off| closed the connection/.test(error.message)) return '';
  return `. Check the port and security.protocol. Azure Event Hubs also ends connections like this, and a mirror cannot read it. ${OTHER_WAY}`;
}

async function surveyTopics(
  broker: MirrorBroker,
  source: SourceCluster,
  view: SourceView,
  name: string,
  selection: MirrorSelection,
  notes: MirrorNote[],
) {
  const image = broker.metadata();
  const mirror = mirrorsOf(image.configs).get(name);
  const topics: SourceTopic[] = [];
  for (const each of view.topics.values()) {
    const { name: topic, errorCode } = each;
    if (mirror?.promotions.has(topic)) continue;
    const omission = omissionOf(selection, topic);
    if (omission !== undefined) {
      if (!mirror?.copies.has(topic)) notes.push(note('info', OMISSION_TEXTS[omission], { topic }));
    } else if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
      notes.push(
        note('problem', "the mirror's user needs Read and DescribeConfigs on this topic", { topic }),
      );
    else if (errorCode !== Errors.NONE)
      notes.push(note('warning', `it is copied once the source has it (${errorName(errorCode)})`, { topic }));
    else if (image.topics.topic(topic) !== undefined && !mirror?.copies.has(topic))
      notes.push(note('problem', nameIsTaken(topic), { topic }));
    else if (mirror?.state === 'promoting' && !mirror.copies.has(topic))
      notes.push(
        note('warning', 'not copied, because the mirror is promoted. A new mirror can copy it', {
          topic,
        }),
      );
    else topics.push(each);
  }
  if (topics.length === 0 && !mirror?.promotions.size)
    notes.push(note('warning', "the mirror's user sees no topic to copy at the source"));
  const names = topics.map(each => each.name);
  // A broker checks the right before it looks for the partition.
  for (const chunk of chunksOf(names, TOPICS_PER_FETCH)) {
    const query = {
      positions: chunk.map(topic => ({ topic, partition: 0, offset: FAR_OFFSET })),
      maxBytes: 1,
    };
    for (const { topic, errorCode } of await fetchFrom(
      source.client,
      'fetch from the source',
      view.brokers[0]!,
      query,
    )) {
      if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
        notes.push(note('problem', "the mirror's user needs Read on this topic", { topic }));
    }
  }
  const settings = await source.settings(names);
  await broker.runtime.turns.background.each(names, topic => {
    const entries = settings.get(topic);
    if (entries === undefined) notes.push(note('problem', NO_SETTINGS, { topic }));
    else
      notes.push(
        ...copiedSettings(broker.config(), topic, entries).notes,
        ...settingsLeftBehind(broker.config(), topic, entries, selection),
        ...risksOf(topic, entries, selection),
      );
  });
  const [starts, ends] = [
    await source.offsets(topics, { timestamp: EARLIEST }),
    await source.offsets(topics),
  ];
  let offsetCount: Int64 = 0;
  for (const [key, end] of ends) offsetCount = add64(offsetCount, sub64(end, starts.get(key) ?? end));
  const partitionCount = topics.reduce((sum, { leaders }) => sum + leaders.length, 0);
  return { topics: names.map(each => ({ name: each })), partitionCount, offsetCount };
}

function risksOf(
  topic: string,
  entries: readonly ConfigEntry[],
  { localSettings }: MirrorSelection,
): MirrorNote[] {
  const textOf = (key: string): string => entries.find(({ name }) => name === key)?.value ?? '';
  const risks: string[] = [];
  if (
    TIER_KEYS.some(key => textOf(key) === 'true') &&
    !localSettings.some(({ name }) => name === 'remote.storage.enable')
  )
    risks.push(
      'it uses tiered storage at the source. Without --config remote.storage.enable=true, this cluster stores all its records on local disks',
    );
  const keptMs = Number.parseInt(textOf('delete.retention.ms'), 10);
  if (textOf('cleanup.policy').includes('compact') && keptMs >= 0 && keptMs < SHORT_DELETE_RETENTION_MS)
    risks.push(
      `mirroring stops if it lags by more than delete.retention.ms (${keptMs}). That also applies to the first copy`,
    );
  if (Number(textOf('delivery.delay.ms')) > 0)
    risks.push(
      'its records are copied when they are due. A forced promotion loses the records that are not due yet',
    );
  return risks.map(text => note('warning', text, { topic }));
}
