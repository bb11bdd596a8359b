import { durationText } from '../../../common/base/text/time-text.ts';
import { ConfigType, isOwn } from '../../../common/client/admin/configs.ts';
import { defaultOf } from '../../../common/client/admin/topic-defaults.ts';
import { type ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import {
  EARLIEST,
  LATEST,
  listOffsets,
  REPORT_WAIT_MS,
} from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { parseStoredValue } from '../../../common/config/values/stored-value.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { shellWord } from '../../../common/runtime/shell-word.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { counted } from '../../diagnosis/counted.ts';
import { recordLossOf } from '../../diagnosis/record-loss.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import type { ClusterState, ExistingTopic } from '../cluster-state.ts';
import type { DesiredState, DesiredTopic } from '../desired-state.ts';
import type { Place } from '../file-problem.ts';
import { matchesAny } from '../ownership.ts';
import { controllerOf, isSameValue, settingsOf } from '../topic-settings.ts';
import { type Detail, differences, type Plan, type Risk } from './change.ts';

const RETENTION_KEY = 'retention.ms';
const UNCLEAN_KEY = 'unclean.leader.election.enable';

/** A topic that gets its first age limit of its own. `risks` belongs to its change. */
interface NewAgeLimit {
  readonly topic: ExistingTopic;
  readonly retentionMs: number;
  readonly risks: Risk[];
}

/** Whether `--prune` may delete the topic. The registry's topic, and those of tools that begin with `__`, never are. */
export function ownsTopic({ owns }: DesiredState, name: string): boolean {
  return name !== SCHEMAS_TOPIC && !name.startsWith('__') && matchesAny(owns.topics, name);
}

export async function planTopics(
  client: ClusterClient,
  desired: DesiredState,
  state: ClusterState,
  plan: Plan,
): Promise<void> {
  const defaults = await readDefaults(client, desired, state);
  const ageLimits: NewAgeLimit[] = [];
  const controlled: string[] = [];
  for (const wanted of desired.topics.values()) {
    const topic = state.topics.get(wanted.name);
    if (topic === undefined) planCreation(wanted, plan);
    else if (topic.entries === undefined)
      plan.problems.push({ place: wanted.place, message: unreadable(topic.name) });
    else if (controllerOf(topic.entries) !== undefined) controlled.push(topic.name);
    else {
      planCounts(wanted, topic, plan);
      const ageLimit = planSettings(wanted, topic, defaults, plan);
      if (ageLimit !== undefined) ageLimits.push(ageLimit);
    }
  }
  for (const { name, id, partitions, entries } of state.topics.values()) {
    if (desired.topics.has(name) || !ownsTopic(desired, name)) continue;
    if (entries === undefined) plan.problems.push({ place: undefined, message: unreadable(name) });
    else if (controllerOf(entries) !== undefined) controlled.push(name);
    else {
      const message = `All records of its ${counted(partitions.length, 'partition')} will be deleted.`;
      plan.add(
        'delete-topic',
        { name, id },
        { action: 'delete', kind: 'topic', name, risks: [{ kind: 'data-loss', message }] },
      );
    }
  }
  if (controlled.length > 0)
    plan.notes.push(`Topics of a mirror or a running restore are left as they are: ${someOf(controlled)}.`);
  await Promise.all([findHiddenTopics(client, desired, plan), findOldRecords(client, ageLimits)]);
}

function unreadable(topic: string): string {
  return `cannot read the configuration of topic ${topic}: that needs the operation DescribeConfigs on it`;
}

function planCreation(wanted: DesiredTopic, plan: Plan): void {
  const { name, partitions, replicas, config, place, places } = wanted;
  const settings = differences(new Map(), config);
  checkValues(wanted, settings, plan);
  const counts = Object.entries({ partitions, replicas }).flatMap(([key, count]) =>
    count === undefined ? [] : [{ key, from: null, to: String(count) }],
  );
  plan.add(
    'create-topic',
    { name, partitions, replicationFactor: replicas, configs: config },
    { action: 'create', kind: 'topic', name, details: [...counts, ...settings], place, places },
  );
}

function planCounts(
  { name, partitions, replicas, places }: DesiredTopic,
  topic: ExistingTopic,
  plan: Plan,
): void {
  const present = topic.partitions.length;
  if (replicas !== undefined && topic.factors.some(factor => factor !== replicas)) {
    plan.conflicts.push({
      place: places.get('replicas'),
      message:
        `topic ${name} has a replication factor of ${topic.factors.join(' and ')}, not ${replicas}. Correct the file, ` +
        `or move the replicas with 'odradek topic alter ${shellWord(name)} -r ${replicas}'`,
    });
  }
  if (partitions === undefined || partitions === present) return;
  const place = places.get('partitions');
  if (partitions < present) {
    const message = `topic ${name} has ${present} partitions, not ${partitions}. Partitions cannot be removed, so correct the file`;
    plan.conflicts.push({ place, message });
    return;
  }
  plan.add(
    'add-partitions',
    { name, count: partitions, added: partitions - present },
    {
      action: 'change',
      kind: 'topic',
      name,
      details: [{ key: 'partitions', from: String(present), to: String(partitions) }],
      place,
      warnings: [
        'Partitions cannot be removed again, and most keys will go to another partition than before.',
      ],
    },
  );
}

function planSettings(
  wanted: DesiredTopic,
  topic: ExistingTopic,
  defaults: ReadonlyMap<string, string>,
  plan: Plan,
): NewAgeLimit | undefined {
  const { name, config, place, places } = wanted;
  const entries = topic.entries!;
  const details = differences(settingsOf(name, entries), config, isSameValue);
  if (details.length === 0) return undefined;
  checkValues(wanted, details, plan);
  const effective = new Map(details.map(({ key, to }) => [key, to ?? defaults.get(key) ?? null]));
  const { retentionMs, isShorter, endsDefault, others } = recordLossOf(name, entries, effective);
  const isUnclean = (value: string | null | undefined): boolean =>
    isSameValue(UNCLEAN_KEY, value ?? '', 'true');
  const losses = [
    ...(isShorter ? [`Records older than ${durationText(retentionMs)} will be deleted (retention.ms).`] : []),
    ...others,
    ...(isUnclean(effective.get(UNCLEAN_KEY)) &&
    !isUnclean(entries.find(each => each.name === UNCLEAN_KEY)?.value)
      ? [`A replica that lacks committed records may become the leader (${UNCLEAN_KEY}).`]
      : []),
  ];
  const risks = losses.map((message): Risk => ({ kind: 'data-loss', message }));
  const changes = new Map(details.map(({ key, to }) => [key, to]));
  plan.add(
    'alter-topic',
    { name, changes },
    { action: 'change', kind: 'topic', name, details, place, places, risks },
  );
  return endsDefault && !isShorter ? { topic, retentionMs, risks } : undefined;
}

/** Only values that will be written are checked, so that the export of any cluster applies. */
function checkValues({ places }: DesiredTopic, details: readonly Detail[], plan: Plan): void {
  for (const { key, to } of details) {
    const definition = TOPIC_KEYS.get(key);
    const parsed = definition && parseStoredValue(definition, to);
    if (parsed?.ok === false)
      plan.problems.push({ place: places.get(key), message: `${key} ${parsed.problem}` });
  }
}

/** The values of keys on topics that do not set them. A topic's synonyms lack the built-in default of `retention.ms`. */
async function readDefaults(
  client: ClusterClient,
  desired: DesiredState,
  { topics }: ClusterState,
): Promise<Map<string, string>> {
  const defaults = new Map<string, string>();
  let resetsRetention = false;
  for (const { name, entries = [] } of topics.values()) {
    for (const entry of entries) {
      if (entry.value === null) continue;
      if (!isOwn(ConfigType.topic, name, entry)) defaults.set(entry.name, entry.value);
      else
        resetsRetention ||=
          entry.name === RETENTION_KEY && desired.topics.get(name)?.config.has(RETENTION_KEY) === false;
    }
  }
  if (!resetsRetention || defaults.has(RETENTION_KEY)) return defaults;
  const value = (await defaultOf(client, RETENTION_KEY))?.value;
  if (value != null) defaults.set(RETENTION_KEY, value);
  return defaults;
}

/**
 * The list of topics lacks those that the caller may not describe. So a topic that seems missing may exist, and
 * an owned one may be unseen. Only a right on a whole prefix covers a random name with that prefix.
 */
async function findHiddenTopics(client: ClusterClient, { owns }: DesiredState, plan: Plan): Promise<void> {
  const random = client.runtime.random.bytes(8).toString('hex');
  const doubts = new Map<string, { what: string; place: Place | undefined }>();
  for (const pattern of plan.prunes ? owns.topics : [])
    doubts.set(pattern.replace('*', random), {
      what: `list all topics that match ${pattern}`,
      place: undefined,
    });
  for (const { name, place } of plan.changesOf('create-topic'))
    doubts.set(name, { what: `tell whether topic ${name} exists`, place });
  if (doubts.size === 0) return;
  for (const { name, errorCode } of (await client.metadata('describe topics', [...doubts.keys()])).topics) {
    if (errorCode !== Errors.TOPIC_AUTHORIZATION_FAILED) continue;
    const { what, place } = doubts.get(name!)!;
    plan.problems.push({ place, message: new RefusedError(errorCode, what, undefined).message });
  }
}

/** The default retention spares old records that were written lately. A limit on the topic does not, however long. */
async function findOldRecords(client: ClusterClient, limits: readonly NewAgeLimit[]): Promise<void> {
  if (limits.length === 0) return;
  const nowMs = client.runtime.clock.wallMs();
  const offsetsAt = (timestampOf: (retentionMs: number) => number) =>
    listOffsets(
      client,
      limits.flatMap(({ topic: { name, partitions }, retentionMs }) =>
        partitions.map(({ partition }) => ({ topic: name, partition, timestamp: timestampOf(retentionMs) })),
      ),
      { waitMs: REPORT_WAIT_MS, ignoresDelay: true },
    );
  const found = await Promise.all([
    offsetsAt(() => EARLIEST),
    offsetsAt(retentionMs => Math.max(0, nowMs - retentionMs)),
    offsetsAt(() => LATEST),
  ]);
  for (const { topic, retentionMs, risks } of limits) {
    const states = topic.partitions.map(({ partition }) => {
      const answers = found.map(offsets => offsets.get(partitionKey(topic.name, partition)));
      const [start, newer, end] = answers.map(each =>
        each instanceof KafkaError ? undefined : each?.offset,
      );
      if (start === undefined || newer === undefined || end === undefined) return 'unknown';
      return start < (newer >= 0 ? newer : end) ? 'old' : 'new';
    });
    if (states.every(each => each === 'new')) continue;
    const finding = states.includes('old')
      ? 'The topic has such records.'
      : 'A partition does not answer whether it has any.';
    const message = `Records older than ${durationText(retentionMs)} will be deleted (retention.ms). ${finding}`;
    risks.push({ kind: 'data-loss', message });
  }
}
