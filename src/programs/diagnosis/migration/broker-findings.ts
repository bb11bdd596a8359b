import { type BrokerConfigEntry, describeBrokerConfig } from '../../../common/client/admin/broker-config.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { isSensitiveBrokerKey } from '../../../common/config/keys/broker-keys.ts';
import { type ConfigReport, inspectKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import { hasReference } from '../../../common/config/properties/config-references.ts';
import type { MigrationSurvey } from './migration-survey.ts';
import { type MigrationFinding, orUnknown } from './finding.ts';
import { changingDefaults } from './own-defaults.ts';

/** The keys that name Java classes. */
const PLUG_IN_KEY = /\.class(es|\.name)?$|^security\.providers$/;

/** The keys of Java classes, each with the key of the module that can replace the class. The first match counts. */
const MODULES: readonly (readonly [RegExp, string])[] = [
  [/^authorizer\./, 'authorizer.module'],
  [/principal\.builder\.|oauthbearer\.(sasl\.server|jwt\.validator)\./, 'principal.module'],
  [/\.plain\.sasl\.server\./, 'password.module'],
  [/^(listener\.name\.[^.]+\.)?sasl\.server\./, 'password.module or, for tokens, principal.module'],
  [/^create\.topic\.policy\./, 'create.topic.policy'],
  [/^alter\.config\.policy\./, 'alter.config.policy'],
];

/** Checks the configuration of each broker of Apache Kafka. Equal findings of several brokers become one. */
export async function brokerFindings(
  client: ClusterClient,
  survey: MigrationSurvey,
): Promise<MigrationFinding[]> {
  const { brokers } = await describeCluster(client);
  const merged = new Map<string, { finding: MigrationFinding; ids: number[] }>();
  for (const { id, software } of survey.nodes.filter(({ broker }) => broker !== null)) {
    const broker = brokers.find(each => each.id === id);
    const findings = await orUnknown('', async () => {
      if (software === null || broker === undefined) {
        return [{ result: 'unknown', subject: '', detail: 'no answer, so the configuration is not checked' }];
      }
      if (software.product === 'odradek')
        return [{ result: 'ok', subject: '', detail: 'moved to Odradek already' }];
      const entries = await describeBrokerConfig(client, broker);
      return [...configFindings(entries), ...changingDefaults(entries)];
    });
    for (const finding of findings) {
      merged.set(finding.detail, { finding, ids: [...(merged.get(finding.detail)?.ids ?? []), id] });
    }
  }
  return Array.from(merged.values(), ({ finding, ids }) => ({
    ...finding,
    subject: `${ids.length === 1 ? 'broker' : 'brokers'} ${ids.join(', ')}`,
  }));
}

/** Judges the values that a broker describes, with the code that reads a file at the start. Leaves `subject` empty. */
export function configFindings(entries: readonly BrokerConfigEntry[]): MigrationFinding[] {
  const values = entries.flatMap(({ name, layers: [layer] }): [string, string][] =>
    layer?.value == null || layer.source === 'default' || hasReference(layer.value)
      ? []
      : [[name, layer.value]],
  );
  const first = inspect(values);
  // Keys are checked against each other only when each is valid, so a plug-in would hide other problems.
  const isRefusedPlugIn = (name: string): boolean =>
    PLUG_IN_KEY.test(name) && first.problems.some(({ key }) => key === name);
  const second = inspect(values.filter(([name]) => !isRefusedPlugIn(name)));
  // A broker does not describe its secrets, so they seem to be missing here.
  const problems = [...first.problems, ...second.problems].filter(
    ({ key }) => key === '' || values.some(([name]) => name === key) || !isSecret(key),
  );
  const details = new Map(problems.map(({ key, message }) => [`${key} ${message}`.trim(), key]));
  const findings = Array.from(details, ([detail, key]): MigrationFinding => {
    return { result: 'blocker', subject: '', detail, names: [key], advice: adviceFor(key) };
  });
  if (values.some(([name, text]) => name === 'zookeeper.metadata.migration.enable' && /^true$/i.test(text))) {
    const detail = 'the migration from ZooKeeper is not finalized (zookeeper.metadata.migration.enable=true)';
    findings.push({ result: 'blocker', subject: '', detail, advice: 'Finalize it with Apache Kafka.' });
  }
  if (findings.length === 0) {
    findings.push({
      result: 'ok',
      subject: '',
      detail: 'Odradek accepts all values that are visible from outside',
    });
  }
  const ignored = first.warnings.filter(({ isIgnored }) => isIgnored).map(({ key }) => key);
  if (ignored.length > 0) {
    const detail = `these keys will have no effect: ${ignored.sort().join(', ')}`;
    findings.push({ result: 'warning', subject: '', detail, names: ignored });
  }
  return findings;
}

/** Returns the advice for a key that keeps a node from starting. */
export function adviceFor(key: string): string {
  return PLUG_IN_KEY.test(key)
    ? plugInAdvice(key)
    : `Change ${key === '' ? 'the configuration' : key} as its message says.`;
}

function plugInAdvice(key: string): string {
  const [, module] = MODULES.find(([pattern]) => pattern.test(key)) ?? [];
  if (module === undefined) {
    return `Java plug-in: replace ${key} with a built-in feature while Apache Kafka still runs (docs/operators/MIGRATION.md lists them).`;
  }
  return `Java plug-in: in place of the class in ${key}, write a module for ${module} (docs/operators/MODULES.md). Swap the keys in each file just before its node moves.`;
}

function inspect(overrides: readonly [string, string][]): ConfigReport {
  return inspectKafkaConfig({ file: undefined, overrides, workingDirectory: '/', hostName: 'localhost' });
}

function isSecret(key: string): boolean {
  return key.endsWith('sasl.jaas.config') || isSensitiveBrokerKey(key);
}
