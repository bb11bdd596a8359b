import { machineOf, machinesBehind } from '../../common/client/admin/broker-machines.ts';
import { GROUP_RESOURCE_KEYS } from '../../common/config/keys/resource-keys.ts';
import { silentLogger } from '../../common/base/logger.ts';
import { describeBrokerConfig } from '../../common/client/admin/broker-config.ts';
import {
  ConfigType,
  describeConfigs,
  isOwn,
  listConfigResources,
} from '../../common/client/admin/configs.ts';
import { describeFeatures } from '../../common/client/admin/features.ts';
import { describeQuorum } from '../../common/client/admin/quorum.ts';
import { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { BrokerDescription } from '../../common/client/cluster/cluster-nodes.ts';
import type { ConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { KeyDefinition } from '../../common/config/keys/key-definition.ts';
import { TOPIC_KEYS } from '../../common/config/keys/topic-keys.ts';
import {
  type HostAndPort,
  isLoopback,
  isWildcardHost,
  parseMetricsListener,
} from '../../common/config/listeners.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { examineCluster } from '../diagnosis/doctor/cluster-checks.ts';
import { given, HELD_APIS, type Survey, surveyCluster } from '../diagnosis/health/survey.ts';
import { problemsOf, problemsOfUnreached, statusOf } from '../diagnosis/health/verdict.ts';
import type { Suggest } from '../diagnosis/suggest.ts';
import { type History, historyOf, missingJournals } from '../diagnosis/why/causes.ts';
import { healingOf } from '../diagnosis/why/why-healing.ts';
import { readMetrics } from './metrics-page.ts';
import { shownValue } from './shown-settings.ts';
import type { SupportBundle } from './support-bundle.ts';
import { brokerKeyNamed } from '../nodes/plain-settings.ts';

/* The parts of a support bundle that come from the cluster. None of these requests reads a record. */

/** The parts that need an answer of a broker. */
export const BROKERS_PARTS = "the brokers' versions, quorum, decisions, settings and metrics";
/** A cluster with a fault may never answer, so a request is not retried for as long as usual. */
const RETRY_MS = 5_000;

export interface ClusterAccess {
  readonly bootstrap: readonly HostAndPort[];
  readonly security: ConnectionSecurity;
  readonly suggest: Suggest;
  /** The node of this machine, whose metrics are read without the cluster. */
  readonly localNodeId: number | undefined;
  /** Whether a broker that advertises `host` runs on this machine. */
  isLocalHost(host: string): boolean;
}

export async function collectCluster(
  runtime: Runtime,
  bundle: SupportBundle,
  access: ClusterAccess,
): Promise<void> {
  const { bootstrap, security, suggest } = access;
  const options = { separateApis: HELD_APIS, retryTimeoutMs: RETRY_MS };
  const doctor = bundle.collect('doctor.json', async () => ({
    json: (await examineCluster(runtime, bootstrap, security, suggest)).findings,
  }));
  const surveyor = new ClusterClient(runtime, silentLogger, bootstrap, security, options);
  const survey = await bundle.attempt('verdict.json', () => surveyCluster(surveyor));
  surveyor.close();
  if (survey === undefined) bundle.lacks(BROKERS_PARTS, 'the brokers could not be listed');
  else if ('failures' in survey) {
    const messages = survey.failures.map(({ message }) => message);
    const problems = problemsOfUnreached(survey.failures);
    bundle.add('verdict.json', { json: { status: statusOf(problems), problems } });
    bundle.lacks(BROKERS_PARTS, messages.join('; '));
  } else {
    const problems = problemsOf(survey, suggest);
    bundle.add('verdict.json', { json: { status: statusOf(problems), problems } });
    bundle.add('cluster.json', { json: survey });
    const brokers = answeringBrokers(bundle, survey);
    const client = new ClusterClient(
      runtime,
      silentLogger,
      brokers.length > 0 ? brokers : bootstrap,
      security,
      options,
    );
    await Promise.all([
      collectCommon(bundle, client, survey),
      ...brokers.map(broker => collectBroker(bundle, client, broker, survey.brokers, access)),
    ]);
    client.close();
  }
  await doctor;
}

/** Lists the other brokers as missing, and the answers that the survey lacks. */
function answeringBrokers(
  bundle: SupportBundle,
  { brokers, reports, partitions }: Survey,
): BrokerDescription[] {
  if (partitions instanceof Error) bundle.lacks('the partitions in cluster.json', partitions.message);
  return brokers.filter(({ id }) => {
    const report = reports.find(({ broker }) => broker.id === id);
    if (report === undefined || report.silence !== undefined) {
      bundle.lacks(`all of broker ${id}`, report?.silence?.message ?? 'it is not running, or is fenced');
      return false;
    }
    const failure = [report.health, report.directories, report.healing].find(each => each instanceof Error);
    if (failure !== undefined) bundle.lacks(`a part of broker ${id} in cluster.json`, failure.message);
    return true;
  });
}

async function collectCommon(bundle: SupportBundle, client: ClusterClient, survey: Survey): Promise<void> {
  const decisions = (name: string, read: () => Promise<History>) => {
    const file = `decisions/${name}.json`;
    return bundle.collect(file, async () => {
      const history = await read();
      for (const reason of missingJournals(history.journals)) bundle.lacks(`a part of ${file}`, reason);
      return { json: history };
    });
  };
  const topics = [...new Set(given(survey.partitions)?.map(({ topic }) => topic))];
  await Promise.all([
    bundle.collect('features.json', async () => ({ json: await describeFeatures(client) })),
    bundle.collect('quorum.json', async () => ({ json: await describeQuorum(client) })),
    ...(['broker', 'topic', 'group', 'quota'] as const).map(type =>
      decisions(`${type}s`, () => historyOf(client, type)),
    ),
    decisions('healing', async () => (await healingOf(client)).history),
    bundle.collect('settings/topics.txt', () => {
      if (survey.partitions instanceof Error) throw survey.partitions;
      return ownSettings(bundle, client, ConfigType.topic, topics, TOPIC_KEYS);
    }),
    bundle.collect('settings/groups.txt', async () => {
      const groups = await listConfigResources(client, ConfigType.group);
      return await ownSettings(bundle, client, ConfigType.group, groups, GROUP_RESOURCE_KEYS);
    }),
  ]);
}

/** A line for each key that is set on one of these topics or groups. */
async function ownSettings(
  { redactor }: SupportBundle,
  client: ClusterClient,
  type: ConfigType,
  names: readonly string[],
  keys: ReadonlyMap<string, KeyDefinition>,
): Promise<string> {
  const lines = [...(await describeConfigs(client, type, names))].flatMap(([resource, entries]) =>
    entries
      .filter(entry => isOwn(type, resource, entry))
      .map(
        ({ name, value }) =>
          `${JSON.stringify(resource)} ${name}=${shownValue(redactor, keys.get(name), value)}`,
      ),
  );
  return lines.join('\n') || 'Nothing is set.';
}

async function collectBroker(
  bundle: SupportBundle,
  client: ClusterClient,
  broker: BrokerDescription,
  all: readonly BrokerDescription[],
  access: ClusterAccess,
): Promise<void> {
  const [settingsFile, metricsFile] = [`settings/broker-${broker.id}.txt`, `metrics/node-${broker.id}.txt`];
  const entries = await bundle.attempt(settingsFile, () => describeBrokerConfig(client, broker));
  const lines = entries?.flatMap(({ name, layers }) =>
    layers
      .filter(({ source }) => source !== 'default')
      .map(
        ({ source, value }) =>
          `${name}=${shownValue(bundle.redactor, brokerKeyNamed(name), value)}  # ${source}`,
      ),
  );
  if (lines !== undefined) bundle.add(settingsFile, lines.join('\n'));
  if (broker.id === access.localNodeId) return;
  const text = entries?.find(({ name }) => name === 'metrics.listener')?.layers[0]?.value;
  const listener = text ? parseMetricsListener(text) : undefined;
  if (listener?.ok !== true) {
    const reason =
      entries === undefined ? 'the settings of the broker are unknown' : 'metrics.listener is not set';
    return bundle.lacks(metricsFile, reason);
  }
  const { host, port } = listener.value;
  // The name of the client's listener is the more likely to be reachable, but a load balancer's leads to any broker.
  const name = machinesBehind(broker.host, all).length > 1 ? machineOf(broker) : broker.host;
  if (isLoopback(host) && !access.isLocalHost(name))
    return bundle.lacks(metricsFile, `metrics.listener is ${text}: run this command on ${machineOf(broker)}`);
  const address = { host: isWildcardHost(host) ? name : host, port };
  await bundle.collect(metricsFile, () => readMetrics(client.runtime, address));
}
