import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../admin/cluster-client.ts';
import { type ConfigEntry, ConfigType, describeConfigs } from '../admin/configs.ts';
import { ToolError } from '../tool-context.ts';
import { type History, historyOf } from './causes.ts';
import type { Explanation } from './explanation.ts';

/** Kafka's numbers for where a value comes from, in words. */
const SOURCES: ReadonlyMap<number, string> = new Map([
  [1, 'set for the topic'],
  [2, 'set for this broker while the cluster runs'],
  [3, 'set for all brokers while the cluster runs'],
  [4, 'from the configuration file of the broker'],
  [5, 'the default'],
  [8, 'set for the group'],
]);

/** Why a key has its value: in a topic, or on each broker. */
export async function whyConfig(client: ClusterClient, key: string, topic?: string): Promise<Explanation> {
  const entries = topic === undefined ? await ofBrokers(client, key) : await ofTopic(client, key, topic);
  const known = entries.filter(([, entry]) => entry !== undefined) as (readonly [string, ConfigEntry])[];
  if (known.length === 0) {
    const hint =
      topic === undefined
        ? 'For a key of topics, add --topic NAME.'
        : "'odradek topic describe' shows what is set.";
    throw new ToolError(`${key}: there is no such key. ${hint}`);
  }
  const answers = known.flatMap(([owner, entry]) => ladderOf(owner, entry));
  const isDifferent = new Set(known.map(([, { value }]) => value)).size > 1;
  const names = new Set(
    known.flatMap(([, { name, synonyms }]) => [name, ...synonyms.map(each => each.name)]),
  );
  return {
    answers,
    advice: isDifferent
      ? ['The brokers have different values. If that is not meant, make their files equal.']
      : [],
    history: await changesOf(client, names, topic),
  };
}

async function ofTopic(
  client: ClusterClient,
  key: string,
  topic: string,
): Promise<[string, ConfigEntry | undefined][]> {
  const configs = await describeConfigs(client, ConfigType.topic, [topic], { synonyms: true });
  return [[`topic ${topic}`, configs.get(topic)?.find(({ name }) => name === key)]];
}

async function ofBrokers(client: ClusterClient, key: string): Promise<[string, ConfigEntry | undefined][]> {
  const brokers = [...(await client.brokers())].sort(([a], [b]) => a - b);
  return Promise.all(
    brokers.map(async ([id, from]): Promise<[string, ConfigEntry | undefined]> => {
      const name = String(id);
      const configs = await describeConfigs(client, ConfigType.broker, [name], { from, synonyms: true });
      return [`broker ${id}`, configs.get(name)?.find(each => each.name === key)];
    }),
  );
}

/** The value that counts, then those that it hides, the strongest first. */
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

/** Who has changed the key. */
async function changesOf(client: ClusterClient, keys: ReadonlySet<string>, topic?: string): Promise<History> {
  const histories: History[] = [];
  if (topic !== undefined) histories.push(await historyOf(client, 'topic', topic));
  try {
    histories.push(await historyOf(client, 'broker'));
  } catch (error) {
    // Those of brokers need a right that readers of a topic need not have.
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
