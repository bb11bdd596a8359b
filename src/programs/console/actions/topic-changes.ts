import { alterConfigs, ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import { createPartitions, createTopics, deleteTopicById } from '../../../common/client/admin/topics.ts';
import type { Done, NewTopic } from '../api.ts';
import { readersOf } from '../views/groups.ts';
import { topicNamed, topicRows } from '../views/topics.ts';
import { wrong } from '../input.ts';
import { counted, ifGiven, ProblemError } from '../problem.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import { checkUnchanged, type Plan } from './plan.ts';

const NAMED_GROUPS_MAX = 5;
/** The keys that decide when records are removed. */
const REMOVING_KEYS = /^(retention\.(ms|bytes)|cleanup\.policy|remote\.log\.delete\.on\.disable)$/;

export async function createTopic({ client, suggest }: UserSession, request: NewTopic): Promise<Done> {
  const { topic, partitions, replicationFactor } = request;
  const configs = new Map(request.configs?.map(({ name, value }) => [name, value]));
  await createTopics(client, [{ name: topic, partitions, replicationFactor, configs }]);
  const command = suggest('odradek topic create', [topic], {
    partitions: partitions?.toString(),
    replicas: replicationFactor?.toString(),
    config: Array.from(configs, ([key, value]) => `${key}=${value}`),
  });
  return { message: `Created topic ${topic}.`, command };
}

export async function planTopicDeletion(session: UserSession, name: string): Promise<Plan> {
  const topic = await topicNamed(session, name);
  const [[row], readers = []] = await Promise.all([
    topicRows(session, [topic]),
    ifGiven(readersOf(session, name)),
  ]);
  const { partitions, records, tiered } = row!;
  const content = `${counted(partitions, 'partition')}${records === null ? '' : ` and up to ${counted(BigInt(records), 'record')}`}`;
  const groups = readers.slice(0, NAMED_GROUPS_MAX).map(({ id }) => id);
  if (readers.length > groups.length) groups.push(`${readers.length - groups.length} more`);
  return {
    summary: `Deletes topic ${name} with ${content}.`,
    warnings: [
      'This cannot be undone.',
      ...(topic.isInternal ? ['The cluster keeps its own state in this topic.'] : []),
      ...(tiered === true ? ['Its records in remote storage are deleted too.'] : []),
      ...(groups.length > 0 ? [`These groups have offsets in it: ${groups.join(', ')}.`] : []),
    ],
    changes: [{ subject: `${name} (id ${topic.id})`, from: content, to: null }],
    command: session.suggest('odradek topic delete', [name]),
    async apply() {
      checkUnchanged(`Topic ${name}`, topic.id, (await topicNamed(session, name)).id);
      await deleteTopicById(session.client, topic);
      return `Deleted topic ${name}.`;
    },
  };
}

export async function planTopicChange(session: UserSession, request: ChangeOf<'alter-topic'>): Promise<Plan> {
  const { client, suggest } = session;
  const { topic: name } = request;
  const configs = new Map(request.configs?.map(({ name: key, value }) => [key, value]));
  const readState = async () => {
    const { id, partitions } = await topicNamed(session, name);
    const entries = (await describeConfigs(client, ConfigType.topic, configs.size > 0 ? [name] : [])).get(
      name,
    );
    const values = Array.from(configs.keys(), key => entries?.find(each => each.name === key)?.value ?? null);
    return { id, partitions: partitions.length, values };
  };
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
  const removing = [...configs.keys()].filter(key => REMOVING_KEYS.test(key));
  return {
    summary: `Changes topic ${name}.`,
    warnings: [
      ...(grows
        ? ['Partitions cannot be removed again, and most keys will go to another partition than before.']
        : []),
      ...removing.map(key => `The new value of ${key} may delete records at once.`),
    ],
    changes: [
      ...(grows ? [{ subject: 'partitions', from: String(before.partitions), to: String(partitions) }] : []),
      ...Array.from(configs, ([key, to], index) => ({
        subject: key,
        from: before.values[index] ?? null,
        to,
      })),
    ],
    command: suggest('odradek topic alter', [name], {
      partitions: grows ? String(partitions) : undefined,
      config: [...configs].flatMap(([key, value]) => (value === null ? [] : [`${key}=${value}`])),
      'delete-config': [...configs].flatMap(([key, value]) => (value === null ? [key] : [])),
    }),
    async apply() {
      checkUnchanged(`Topic ${name}`, JSON.stringify(before), JSON.stringify(await readState()));
      if (configs.size > 0) await alterConfigs(client, ConfigType.topic, name, configs);
      if (grows) await createPartitions(client, [{ name, count: partitions }]);
      return `Changed topic ${name}.`;
    },
  };
}
