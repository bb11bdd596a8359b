import { type Offset, sub64 } from '../../../common/base/int64.ts';
import {
  alterConfigs,
  checkConfigs,
  ConfigType,
  describeConfigs,
} from '../../../common/client/admin/configs.ts';
import { withDefaults } from '../../../common/client/admin/topic-defaults.ts';
import {
  createPartitions,
  createTopics,
  deleteTopicById,
  type TopicState,
} from '../../../common/client/admin/topics.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { demandOf } from '../../../common/config/topic/topic-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { emptyTopic, planEmptying } from '../../diagnosis/emptying.ts';
import { inheritedValue, REMOVING_KEYS } from '../../diagnosis/record-loss.ts';
import type { Done, NewTopic } from '../api.ts';
import { partitionsOf } from '../views/inventory.ts';
import { groupsOf } from '../views/group-lag.ts';
import { readersOf } from '../views/groups.ts';
import { topicNamed, topicRows } from '../views/topics.ts';
import { wrong } from '../input.ts';
import { counted, ifGiven, orRefusal, ProblemError, problemOf } from '../problem.ts';
import { topicSchemas } from '../records/topic-schemas.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import type { Attempt } from './attempt.ts';
import { checkUnchanged, type Plan } from './plan.ts';
import { retentionWarnings } from './retention-warnings.ts';
import { type NamedStep, takeStep, takeSteps } from './step.ts';

/** There is no `m`, which one user takes for minutes and another for months. */
const UNIT_MS: Readonly<Record<string, bigint>> = { s: 1_000n, min: 60_000n, h: 3_600_000n, d: 86_400_000n };

/** Turns a value such as `30d` into ms, if the key is in ms. Brokers take only the number. */
function inMs(key: string, value: string): string {
  const [, count, unit] = /^\s*(\d{1,12}) ?(s|min|h|d)\s*$/.exec(value) ?? [];
  return key.endsWith('.ms') && unit !== undefined ? String(BigInt(count!) * UNIT_MS[unit]!) : value;
}

/** `undefined` if the topic does not exist. A topic that is hidden from the user may exist, so that rejects. */
async function topicIfAny(session: UserSession, name: string): Promise<TopicState | undefined> {
  const found = await orRefusal(topicNamed(session, name));
  if (!(found instanceof KafkaError)) return found;
  if (found.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw found;
  return undefined;
}

/** `undefined` also if the cluster refuses to describe the topic: a user may create topics without seeing them. */
async function topicIfShown(session: UserSession, name: string): Promise<TopicState | undefined> {
  const found = await orRefusal(topicIfAny(session, name));
  if (!(found instanceof KafkaError)) return found;
  if (problemOf(found).code === 'unreachable') throw found;
  return undefined;
}

/** Throws `stale-preview` if the topic is gone, or if another topic has its name. */
async function checkSameTopic(session: UserSession, { name, id }: TopicState): Promise<void> {
  checkUnchanged(`Topic ${name}`, id, (await topicIfAny(session, name))?.id ?? '');
}

export async function createTopic(session: UserSession, request: NewTopic, attempt: Attempt): Promise<Done> {
  const { client, suggest } = session;
  const { topic, partitions, replicationFactor } = request;
  const configs = new Map(request.configs?.map(({ name, value }) => [name, inMs(name, value)]));
  const isNew = (await topicIfShown(session, topic)) === undefined;
  await takeStep(session, attempt, {
    run: () => createTopics(client, [{ name: topic, partitions, replicationFactor, configs }]),
    ...(isNew && { errorOfRepeat: Errors.TOPIC_ALREADY_EXISTS }),
    async isDone() {
      const count = (await topicIfShown(session, topic))?.partitions.length;
      return isNew && count !== undefined && count === (partitions ?? count);
    },
  });
  const command = suggest('odradek topic create', [topic], {
    partitions: partitions?.toString(),
    replicas: replicationFactor?.toString(),
    config: Array.from(configs, ([key, value]) => `${key}=${value}`),
  });
  return { message: `Created topic ${topic}.`, command };
}

/** Names the groups that read a topic, followed by `effect`, and says if there may be more. */
async function readerWarnings(session: UserSession, topic: string, effect = ''): Promise<string[]> {
  const [readers = [], listed] = await Promise.all([
    ifGiven(readersOf(session, topic)),
    ifGiven(groupsOf(session)),
  ]);
  return [
    ...(readers.length > 0
      ? [`These groups read it: ${readers.map(({ id }) => id).join(', ')}.${effect}`]
      : []),
    ...(listed?.notes.length === 0
      ? []
      : ['Other groups may read it: not all coordinators have listed their groups.']),
  ];
}

export async function planTopicDeletion(session: UserSession, name: string): Promise<Plan> {
  const topic = await topicNamed(session, name);
  const [[row], readers] = await Promise.all([topicRows(session, [topic]), readerWarnings(session, name)]);
  const { partitions, records, waitingRecords, tiered, mirror } = row!;
  const waiting = BigInt(waitingRecords ?? 0);
  const content = `${counted(partitions, 'partition')}${records === null || waitingRecords === null ? '' : ` and up to ${counted(BigInt(records) + waiting, 'record')}`}`;
  return {
    summary: `Deletes topic ${name} with ${content}.`,
    warnings: [
      'This cannot be undone.',
      ...(waiting > 0 ? [`That includes ${counted(waiting, 'record')} waiting for delivery.delay.ms.`] : []),
      ...(topic.isInternal ? ['The cluster keeps its own state in this topic.'] : []),
      ...(name === SCHEMAS_TOPIC
        ? ['It has the schemas of the registry. Without them, no record with a schema id can be read.']
        : []),
      ...(mirror === null
        ? []
        : [`It is a copy. The mirror ${mirror} copies it again, unless its selection leaves the topic out.`]),
      ...(tiered === true ? ['Its records in remote storage are deleted too.'] : []),
      ...readers,
    ],
    changes: [{ subject: `${name} (id ${topic.id})`, from: content, to: null }],
    command: session.suggest('odradek topic delete', [name]),
    async apply(attempt) {
      await takeStep(session, attempt, {
        check: () => checkSameTopic(session, topic),
        run: () => deleteTopicById(session.client, topic),
        errorOfRepeat: Errors.UNKNOWN_TOPIC_ID,
        isRepeatable: true,
        isDone: async () => (await topicIfAny(session, name))?.id !== topic.id,
      });
      return `Deleted topic ${name}.`;
    },
  };
}

export async function planTopicEmptying(session: UserSession, name: string): Promise<Plan> {
  const topic = await topicNamed(session, name);
  const [plan, readers] = await Promise.all([
    planEmptying(session.client, topic),
    readerWarnings(
      session,
      name,
      ' A consumer that is behind loses its unread records, and goes on as its auto.offset.reset says.',
    ),
  ]);
  if (plan.offsets <= 0) {
    const isHeld = plan.isDelayed || plan.cuts.some(({ cut, end }) => cut < end);
    throw new ProblemError(
      'bad-request',
      isHeld ? `No record of ${name} can be deleted now.` : `Topic ${name} is empty already.`,
      isHeld ? plan.warnings.join(' ') : null,
    );
  }
  const range = (from: Offset, to: Offset): string =>
    from < to ? `offsets ${from} to ${sub64(to, 1)}` : `empty, next offset ${to}`;
  return {
    summary:
      `Deletes ${counted(plan.offsets, 'offset')} of topic ${name}, with all their records. ` +
      'Records that arrive after this preview are kept.',
    warnings: ['This cannot be undone.', ...plan.warnings, ...readers],
    changes: plan.cuts
      .filter(({ start, end }) => start < end)
      .map(({ partition, start, cut, end }) => ({
        subject: partitionKey(name, partition),
        from: range(start, end),
        to: range(cut, end),
      })),
    command: session.suggest('odradek topic empty', [name], { execute: true }),
    async apply(attempt) {
      const check = (): Promise<void> => checkSameTopic(session, topic);
      return (await takeStep(session, attempt, {
        check,
        run: () => emptyTopic(session.client, plan),
        isRepeatable: true,
      }))!;
    },
  };
}

export async function planTopicChange(session: UserSession, request: ChangeOf<'alter-topic'>): Promise<Plan> {
  const { client, suggest } = session;
  const { topic: name } = request;
  const configs = new Map(request.configs?.map(({ name: key, value }) => [key, value && inMs(key, value)]));
  const removed = [...configs].flatMap(([key, value]) => (value === null ? [key] : []));
  const readState = async () => {
    const topic = await topicNamed(session, name);
    const described = await describeConfigs(client, ConfigType.topic, configs.size > 0 ? [name] : [], {
      synonyms: true,
    });
    // The warnings depend on all keys that remove records.
    const entries = (described.get(name) ?? [])
      .filter(each => configs.has(each.name) || REMOVING_KEYS.includes(each.name))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    return {
      topic,
      partitions: topic.partitions.length,
      places: partitionsOf(topic),
      entries: await withDefaults(client, entries, removed),
    };
  };
  const textOf = ({ topic, ...rest }: typeof before): string => JSON.stringify([topic.id, rest]);
  const before = await readState();
  const { partitions = before.partitions } = request;
  if (partitions < before.partitions)
    throw wrong('partitions', `at least the ${before.partitions} that the topic has`);
  const grows = partitions > before.partitions;
  if (!grows && configs.size === 0) {
    throw new ProblemError(
      'bad-request',
      'Nothing would change.',
      'Give more partitions, or keys of the configuration.',
    );
  }
  if (configs.size > 0) await checkConfigs(client, ConfigType.topic, name, configs);
  if (grows) await createPartitions(client, [{ name, count: partitions }], { validateOnly: true });
  const check = (): Promise<void> => checkSameTopic(session, before.topic);
  const configuring: NamedStep = {
    what: 'the configuration',
    check,
    run: () => alterConfigs(client, ConfigType.topic, name, configs),
  };
  const growing: NamedStep = {
    what: 'the partitions',
    check,
    run: () => createPartitions(client, [{ name, count: partitions }]),
    errorOfRepeat: Errors.INVALID_PARTITIONS,
    isRepeatable: true,
    isDone: async () => (await topicIfAny(session, name))?.partitions.length === partitions,
  };
  return {
    summary: `Changes topic ${name}.`,
    warnings: [
      ...(grows
        ? ['Partitions cannot be removed again, and most keys will go to another partition than before.']
        : []),
      ...(await validationWarnings(session, name, configs)),
      ...(await retentionWarnings(session, before.places, before.entries, configs)),
    ],
    changes: [
      ...(grows ? [{ subject: 'partitions', from: String(before.partitions), to: String(partitions) }] : []),
      ...Array.from(configs, ([key, to]) => {
        const entry = before.entries.find(each => each.name === key);
        const fallback = to === null ? entry && inheritedValue(name, entry) : undefined;
        return { subject: key, from: entry?.value ?? null, to, ...(fallback !== undefined && { fallback }) };
      }),
    ],
    command: suggest('odradek topic alter', [name], {
      partitions: grows ? String(partitions) : undefined,
      config: [...configs].flatMap(([key, value]) => (value === null ? [] : [`${key}=${value}`])),
      'delete-config': removed,
    }),
    async apply(attempt) {
      checkUnchanged(`Topic ${name}`, textOf(before), textOf(await readState()));
      await takeSteps(session, attempt, [
        ...(configs.size > 0 ? [configuring] : []),
        ...(grows ? [growing] : []),
      ]);
      return `Changed topic ${name}.`;
    },
  };
}

/** Says what producers will notice if `changes` switch schema validation on. */
async function validationWarnings(
  session: UserSession,
  topic: string,
  changes: ReadonlyMap<string, string | null>,
): Promise<string[]> {
  const values = new Map(Array.from(changes, ([key, value]) => [key, value ?? '']));
  const parts = (['key', 'value'] as const).filter(part => demandOf(values, part) !== undefined);
  if (parts.length === 0) return [];
  const schemas = await topicSchemas(session, { topic });
  return parts.map(
    part =>
      `Producers will get INVALID_RECORD for ${part}s that fail the validation. Stored records are not checked.` +
      (schemas[part].schema === null
        ? ` The console finds no usable schema for ${topic}-${part}, so all ${part}s may be refused.`
        : ''),
  );
}
