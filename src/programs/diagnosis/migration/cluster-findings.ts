import { ConfigType, describeConfigs, isOwn } from '../../../common/client/admin/configs.ts';
import { askApiVersions } from '../../../common/client/admin/features.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { parseStoredValue } from '../../../common/config/values/stored-value.ts';
import { isTieredTopic } from '../../../common/config/topic/topic-config.ts';
import { TOPIC_KEYS, type TopicKey, type WayBack } from '../../../common/config/keys/topic-keys.ts';
import { FeatureName, SUPPORTED_FEATURES } from '../../../broker/metadata/features.ts';
import { metadataVersionOf } from '../../../broker/metadata/metadata-version.ts';
import { brokerFindings } from './broker-findings.ts';
import type { MigrationSurvey } from './migration-survey.ts';
import { type MigrationFinding, orUnknown } from './finding.ts';
import { someOf } from '../some-of.ts';
import { isPause, judgeStop } from '../../../broker/metadata/stop-rule.ts';
import { stopObstacle } from '../stop-obstacles.ts';
import { unsettled } from './unsettled.ts';
import { tierFindings } from './tier-findings.ts';

const TOPICS_PER_REQUEST = 500;

/**
 * Checks whether Odradek can take over the nodes of a running cluster. Changes nothing. `config` is that of the node
 * whose file is checked.
 */
export async function clusterFindings(
  client: ClusterClient,
  survey: MigrationSurvey,
  config?: KafkaConfig,
): Promise<MigrationFinding[]> {
  const features = async (): Promise<MigrationFinding[]> => {
    const { finalizedFeatures } = await askApiVersions(client);
    return featureFindings(new Map(finalizedFeatures.map(each => [each.name, each.maxVersionLevel])));
  };
  const topics = async (): Promise<MigrationFinding[]> => {
    const settings = await topicSettings(client, survey);
    const tiered = [...settings].filter(([, own]) => isTieredTopic(own)).map(([topic]) => topic);
    return [...topicFindings(settings), ...tierFindings(tiered, config)];
  };
  return [
    ...(await orUnknown('features', features)),
    ...stateFindings(survey),
    ...(await brokerFindings(client, survey)),
    ...(await orUnknown('topics', topics)),
  ];
}

/** Judges the finalized feature levels of a cluster. */
export function featureFindings(levels: ReadonlyMap<string, number>): MigrationFinding[] {
  const subject = 'features';
  const level = levels.get(FeatureName.METADATA_VERSION);
  const unsupported = [...levels].flatMap(([name, own]): MigrationFinding[] => {
    const { min, max } = SUPPORTED_FEATURES.get(name) ?? { min: 0, max: 0 };
    if (own >= min && own <= max) return [];
    const supported = max === 0 ? 'does not know this feature' : `supports levels ${min} to ${max}`;
    const advice =
      own < min
        ? `Upgrade all nodes to Apache Kafka 3.3 or later, then raise ${name} with kafka-features.sh.`
        : `Use a version of Odradek that supports level ${own} of ${name}.`;
    const detail = `${name} is at level ${own}, and Odradek ${supported}`;
    return [{ result: 'blocker', subject, detail, names: [name], advice }];
  });
  if (unsupported.length > 0) return unsupported;
  if (level === undefined) {
    const detail =
      'the cluster has no metadata.version: it uses ZooKeeper, or is older than Apache Kafka 3.3';
    const advice = 'Migrate the cluster to KRaft mode with Apache Kafka 3.9, and finalize that migration.';
    return [{ result: 'blocker', subject, detail, advice }];
  }
  const detail = `Odradek supports all feature levels of the cluster (metadata.version ${metadataVersionOf(level)!.name})`;
  return [{ result: 'ok', subject, detail }];
}

/** Reports the gaps of the survey, the nodes that are behind, and the interruptions that stops will cause. */
function stateFindings(survey: MigrationSurvey): MigrationFinding[] {
  const subject = 'cluster';
  const waitAdvice =
    "Bring all nodes in sync. Until then, 'odradek migrate status' may let no other node stop.";
  const pauseAdvice =
    "Add replicas or voters, or accept the interruption with 'odradek migrate status --allow-pause'. Any restart causes it.";
  const pauses = survey.nodes.flatMap(({ id }) =>
    judgeStop(survey, [id])
      .filter(isPause)
      .map(finding => stopObstacle(finding, [id])),
  );
  const findings = [
    ...survey.gaps.map(({ reason }): MigrationFinding => ({ result: 'unknown', subject, detail: reason })),
    ...[...unsettled(survey, survey.nodes), ...pauses].map(({ kind, reason, names }): MigrationFinding => {
      const advice = kind === 'pause' ? pauseAdvice : waitAdvice;
      return { result: 'warning', subject, detail: reason, names, advice };
    }),
  ];
  const detail = `all ${survey.nodes.length} nodes are in sync, and each can be stopped without interrupting clients`;
  return findings.length > 0 ? findings : [{ result: 'ok', subject, detail }];
}

type Settings = ReadonlyMap<string, string>;

/** The values that are set on each topic itself. */
async function topicSettings(client: ClusterClient, survey: MigrationSurvey): Promise<Map<string, Settings>> {
  const topics = [...new Set(survey.partitions.map(({ topic }) => topic))];
  const settings = new Map<string, Settings>();
  for (let start = 0; start < topics.length; start += TOPICS_PER_REQUEST) {
    const part = topics.slice(start, start + TOPICS_PER_REQUEST);
    for (const [topic, entries] of await describeConfigs(client, ConfigType.topic, part)) {
      const own = entries.filter(entry => isOwn(ConfigType.topic, topic, entry));
      settings.set(topic, new Map(own.map(({ name, value }) => [name, value ?? ''])));
    }
  }
  return settings;
}

/** Judges the values of topics, given by topic. */
export function topicFindings(settings: ReadonlyMap<string, Settings>): MigrationFinding[] {
  const subject = 'topics';
  const findings: MigrationFinding[] = [];
  const topicsByProblem = new Map<string, string[]>();
  for (const [topic, own] of settings) {
    for (const [name, text] of own) {
      const problem = topicValueProblem(name, text);
      if (problem === undefined) continue;
      if (!topicsByProblem.has(problem)) topicsByProblem.set(problem, []);
      topicsByProblem.get(problem)!.push(topic);
    }
  }
  for (const [problem, names] of topicsByProblem) {
    findings.push({ result: 'warning', subject, detail: `${problem}: ${someOf(names)}`, names });
  }
  findings.push(...ownKeyFindings(settings));
  const detail = `Odradek applies all settings of the ${settings.size} topics that this user can see`;
  return findings.length > 0 ? findings : [{ result: 'ok', subject, detail }];
}

/** Warns of the topics that set a key which Apache Kafka lacks to another value than its default. */
function ownKeyFindings(settings: ReadonlyMap<string, Settings>): MigrationFinding[] {
  const uses = [...settings].flatMap(([topic, own]) =>
    [...own].flatMap(([name, text]) => {
      const key = TOPIC_KEYS.get(name);
      return key?.isOdradekOnly && !isDefault(key, text) ? [{ topic, ...wayBackOf(key) }] : [];
    }),
  );
  return Array.from(
    Map.groupBy(uses, each => each.difference),
    ([difference, same]) => {
      const names = [...new Set(same.map(each => each.topic))];
      const advice = `Before a node goes back to Apache Kafka, ${same[0]!.advice}.`;
      return {
        result: 'warning',
        subject: 'topics',
        detail: `${difference}: ${someOf(names)}`,
        names,
        advice,
      };
    },
  );
}

function wayBackOf({ name, wayBack }: TopicKey): WayBack {
  return (
    wayBack ?? {
      difference: `Odradek applies ${name}, and Apache Kafka ignores it`,
      advice: `make sure that these topics can do without ${name}, and delete that key`,
    }
  );
}

function isDefault(key: TopicKey, text: string): boolean {
  if (key.defaultText === null || key.defaultText === undefined) return false;
  const [given, usual] = [parseStoredValue(key, text), parseStoredValue(key, key.defaultText)];
  return given.ok && usual.ok && String(given.value) === String(usual.value);
}

function topicValueProblem(name: string, text: string): string | undefined {
  const key = TOPIC_KEYS.get(name);
  if (key === undefined) return `${name} is kept, and has no effect`;
  const parsed = parseStoredValue(key, text);
  return parsed.ok ? undefined : `${name} ${parsed.problem}; until it is set again, no record expires`;
}
