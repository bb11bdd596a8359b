import { NOT_APPLIED_NOTE } from '../../../common/config/values/stored-value.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { type ConfigEntry, ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import { orRefusal } from '../refusals.ts';
import type { Suggest } from '../suggest.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { type History, historyOf } from './causes.ts';
import type { Explanation } from './explanation.ts';

const FOR_ONE_BROKER = 2;

/** The names of Kafka's config sources, by their numbers in the protocol. */
const SOURCES: ReadonlyMap<number, string> = new Map([
  [1, 'set for the topic'],
  [FOR_ONE_BROKER, 'set for this broker while the cluster runs'],
  [3, 'set for all brokers while the cluster runs'],
  [4, 'from the configuration file of the broker'],
  [5, 'the default'],
  [8, 'set for the group'],
]);

/** Explains where the value of a key comes from, for a topic or for each broker. */
export async function whyConfig(
  client: ClusterClient,
  key: string,
  topic: string | undefined,
  suggest: Suggest,
): Promise<Explanation> {
  const { owners, missing } = await (topic === undefined ? ofBrokers(client) : ofTopic(client, topic));
  const entries = owners.map(
    ([owner, configs]) => [owner, configs.find(({ name }) => name === key)] as const,
  );
  const known = entries.filter(([, entry]) => entry !== undefined) as (readonly [string, ConfigEntry])[];
  if (known.length === 0) {
    const hint =
      topic === undefined
        ? 'For a key of topics, add --topic NAME.'
        : "'odradek topic describe' shows what is set.";
    throw new ToolError(`${key}: there is no such key. ${hint}`);
  }
  // One value that is not applied can suspend the cleanup of a whole topic, so it concerns the other keys too.
  const notes = owners.flatMap(([owner, configs]) => notesOf(owner, configs));
  const answers = [...known.flatMap(([owner, entry]) => ladderOf(owner, entry)), ...notes, ...missing];
  const isDifferent = new Set(known.map(([, { value }]) => value)).size > 1;
  const names = new Set(
    known.flatMap(([, { name, synonyms }]) => [name, ...synonyms.map(each => each.name)]),
  );
  return {
    answers,
    advice: isDifferent ? adviceOnDifferences(known, suggest) : [],
    history: await changesOf(client, names, topic),
  };
}

/** A value that is set for one broker hides the file, so equal files would not help. */
function adviceOnDifferences(
  brokers: readonly (readonly [string, ConfigEntry])[],
  suggest: Suggest,
): string[] {
  const own = brokers.flatMap(
    ([
      owner,
      {
        synonyms: [strongest],
      },
    ]) => {
      if (strongest?.source !== FOR_ONE_BROKER) return [];
      const command = suggest('odradek config unset', [...owner.split(' '), strongest.name]);
      return [`If ${owner} is not meant to have a value of its own, run: ${command}`];
    },
  );
  return own.length > 0
    ? own
    : ['The brokers have different values. If that is not meant, make their files equal and restart them.'];
}

/** The description of a topic or a broker, with all its configuration entries. */
type Owner = readonly [name: string, configs: readonly ConfigEntry[]];

/** The owners that have answered, and a sentence for each of the others. */
interface Owners {
  readonly owners: readonly Owner[];
  readonly missing: readonly string[];
}

const DETAILS = { synonyms: true, documentation: true };

async function ofTopic(client: ClusterClient, topic: string): Promise<Owners> {
  const configs = await describeConfigs(client, ConfigType.topic, [topic], DETAILS);
  return { owners: [[`topic ${topic}`, configs.get(topic) ?? []]], missing: [] };
}

/** Rejects only if no broker answers. */
async function ofBrokers(client: ClusterClient): Promise<Owners> {
  const brokers = [...(await client.brokers())].sort(([a], [b]) => a - b);
  const answers = await Promise.all(
    brokers.map(([id, from]) =>
      orRefusal(describeConfigs(client, ConfigType.broker, [`${id}`], { from, ...DETAILS })),
    ),
  );
  const [owners, missing]: [Owner[], string[]] = [[], []];
  for (const [index, [id]] of brokers.entries()) {
    const answer = answers[index]!;
    if (answer instanceof KafkaError)
      missing.push(`The value for broker ${id} is unknown: ${answer.message}.`);
    else owners.push([`broker ${id}`, answer.get(`${id}`) ?? []]);
  }
  if (owners.length === 0 && missing.length > 0) throw answers[0];
  return { owners, missing };
}

/** A sentence for each stored value that the broker does not use. */
function notesOf(owner: string, configs: readonly ConfigEntry[]): string[] {
  return configs.flatMap(({ name, documentation }) => {
    if (documentation?.startsWith(NOT_APPLIED_NOTE) !== true) return [];
    const [reason] = documentation.slice(NOT_APPLIED_NOTE.length).split('\n');
    return [`The value of ${name} that is set for ${owner} is not applied: ${reason}`];
  });
}

/** Lists the effective value, then the values that it overrides, in order of precedence. */
function ladderOf(
  owner: string,
  { name, value, configSource, isSensitive, synonyms }: ConfigEntry,
): string[] {
  const shown = (text: string | null): string => (isSensitive ? '(hidden)' : (text ?? '(none)'));
  const [strongest, ...hidden] = synonyms;
  const origin = SOURCES.get(strongest?.source ?? configSource) ?? 'from an unknown source';
  const by = strongest === undefined || strongest.name === name ? '' : ` as ${strongest.name}`;
  return [
    `${name} is ${shown(value)} for ${owner}: ${origin}${by}.`,
    ...hidden.map(
      each => `  It hides ${each.name}=${shown(each.value)}: ${SOURCES.get(each.source) ?? 'unknown'}.`,
    ),
  ];
}

/** The journal entries of the changes to `keys`. */
async function changesOf(client: ClusterClient, keys: ReadonlySet<string>, topic?: string): Promise<History> {
  const histories: History[] = [];
  if (topic !== undefined) histories.push(await historyOf(client, 'topic', topic));
  try {
    histories.push(await historyOf(client, 'broker'));
  } catch (error) {
    // The brokers' history needs a cluster right, which a reader of the topic may lack.
    if (!(error instanceof KafkaError) || topic === undefined) throw error;
  }
  const causes = histories.flatMap(history => history.causes);
  return {
    causes: causes.filter(({ details }) => {
      const changed = (details['keys'] ?? details['configs'] ?? '').split(', ');
      return changed.some(each => keys.has(each));
    }),
    journals: histories[0]!.journals,
  };
}
