import { ToolError } from '../../../common/base/tool-error.ts';
import { type ConfigMessage, formatConfigMessage } from '../../../common/config/config-message.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { inspectKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import { type PropertiesFile, propertyLine } from '../../../common/config/properties/properties-file.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { parseOverride, readPropertiesFile, surroundingsOf } from '../configuration-files.ts';
import { parseClusterId } from '../format/format-arguments.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { type NodeContext, readFile } from '../node-context.ts';
import { defaultDataDirectory, hasData, usedDirectories } from './data-directory.ts';
import { type FirstTopic, takeFirstTopics } from './first-topics.ts';
import {
  applyBitnamiJaasFile,
  applyBitnamiTls,
  applyBitnamiUsers,
  applySecretFiles,
  type FirstUser,
} from './image-security.ts';
import { IMAGE_DEFAULT, Settings } from './settings.ts';
import { completeSingleNode } from './single-node.ts';
import { Variables } from './variables.ts';
import { refuseZookeeperCluster, translateAddress, translateAuthorizer } from './zookeeper-settings.ts';

/** The image's own configuration file. It counts only if another file is mounted over it. */
export const OWN_FILE = '/etc/odradek/server.properties';
const SHIPPED_FILE = '/opt/odradek/config/docker/server.properties';
/** A link to {@link OWN_FILE}, unless a folder is mounted over it. */
const LINKED_FILE = '/opt/kafka/config/server.properties';
/** The places at which the images of Apache Kafka and Bitnami take a configuration file. */
const OTHER_FILES = [
  '/mnt/shared/config/server.properties',
  '/etc/kafka/docker/server.properties',
  '/bitnami/kafka/config/server.properties',
  '/opt/bitnami/kafka/config/server.properties',
];

const BITNAMI_INIT_SCRIPTS = '/docker-entrypoint-initdb.d';

/** The cluster id of Apache Kafka's image, on which several nodes agree without a `CLUSTER_ID`. */
const DEFAULT_CLUSTER_ID = '5L6g3nShT-eMCtK--X86sw';

const FORMAT_MODES = ['if-new', 'always', 'never'] as const;

/** The values of `--log-level` for the levels of Log4j. */
const LOG_LEVELS: ReadonlyMap<string, string> = new Map([
  ['TRACE', 'debug'],
  ['DEBUG', 'debug'],
  ['INFO', 'info'],
  ['WARN', 'warn'],
  ['ERROR', 'error'],
  ['FATAL', 'error'],
  ['OFF', 'silent'],
]);

/** The node that the variables and the mounted files of a container describe. */
export interface ContainerSetup {
  readonly config: KafkaConfig;
  /** They name each variable without effect. */
  readonly warnings: readonly ConfigMessage[];
  readonly settings: Settings;
  readonly logLevel: string | undefined;
  /** Whether an empty volume is formatted: `ODRADEK_FORMAT`. */
  readonly format: (typeof FORMAT_MODES)[number];
  /** The cluster id for an empty volume, with its variable. Without one, a node by itself gets a random id. */
  readonly clusterId: { readonly name: string; readonly value: string } | undefined;
  /** The first voters of a dynamic quorum, as in `--initial-controllers`. */
  readonly initialControllers: string | undefined;
  readonly firstUsers: readonly FirstUser[];
  readonly firstTopics: readonly FirstTopic[];
}

/**
 * Reads the configuration of a container. The strongest source comes first: `overrides` (`key=value`), variables, a
 * mounted file, the image's defaults. `path` names a file of {@link propertiesTextOf}, which replaces the mounted one.
 * It counts more than the variables, because it has their values with later additions. Throws one {@link ToolError}
 * that lists all problems.
 */
export function readContainerSetup(
  context: NodeContext,
  overrides: readonly string[] = [],
  path?: string,
): ContainerSetup {
  const variables = new Variables(context.environment);
  const settings = new Settings(
    path === undefined ? mountedFile(context) : readPropertiesFile(context, path),
  );
  const givenId = clusterIdOf(variables);
  const firstTopics = takeFirstTopics(variables);
  const initialControllers = variables.take('KAFKA_INITIAL_CONTROLLERS');
  const logLevel = logLevelOf(variables);
  if (/-Djava\.security\.(auth\.login\.config|krb5\.conf)=/.test(context.environment['KAFKA_OPTS'] ?? ''))
    variables.take('KAFKA_OPTS');
  for (const [key, { name, value }] of variables.takeKeys(settings.file)) {
    const written = path === undefined ? undefined : settings.get(key);
    settings.set(key, written ?? value, name);
  }
  for (const [key, value] of overrides.map(parseOverride)) settings.set(key, value, undefined);

  // A file in the place of the image's own is complete, and means the same as with `odradek server start`.
  const takesDefaults = settings.file?.name !== OWN_FILE;
  const hasRoles = settings.get('process.roles') !== undefined;
  if (takesDefaults) applyDefaults(context, variables, settings);
  translateAuthorizer(variables, settings);
  applySecretFiles(variables, settings);
  applyBitnamiTls(context, variables, settings);
  const firstUsers = applyBitnamiUsers(context, variables, settings);
  const environment = applyBitnamiJaasFile(context, settings);
  variables.ignoreUnread();
  if (context.runtime.disk.statSync(BITNAMI_INIT_SCRIPTS) !== undefined)
    variables.ignore(
      BITNAMI_INIT_SCRIPTS,
      "this image runs no scripts from there; call them in the container's command",
    );

  const report = inspectKafkaConfig({
    ...surroundingsOf({ ...context, environment }),
    file: settings.file,
    overrides: settings.overrides,
  });
  const { config, problems } = report;
  const warnings = [...variables.warnings, ...report.warnings];
  // A variable without effect is often the cause of a problem.
  if (config === undefined)
    throw new ToolError([...warnings, ...problems].map(formatConfigMessage).join('\n'));
  refuseForsakenVolume(context, settings, config);
  const hasDefaultId = takesDefaults && (hasRoles || config.quorumVoters.length > 1);
  const clusterId =
    givenId ?? (hasDefaultId ? { name: IMAGE_DEFAULT, value: DEFAULT_CLUSTER_ID } : undefined);
  const format = formatModeOf(variables);
  return {
    config,
    warnings,
    settings,
    logLevel,
    format,
    clusterId,
    initialControllers,
    firstUsers,
    firstTopics,
  };
}

function clusterIdOf(variables: Variables): ContainerSetup['clusterId'] {
  const given = variables.takeFirst('CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID', 'KAFKA_CLUSTER_ID');
  if (given === undefined) return undefined;
  const value = parseClusterId(given.value, given.name);
  // Without its quotes, a new node could not join the nodes that another image has formatted from the same variable.
  if (/^(["']).*\1$/.test(value))
    variables.warn(given.name, 'the quotes are part of the cluster id, so every node needs the same quotes');
  return { name: given.name, value };
}

function mountedFile(context: NodeContext): PropertiesFile | undefined {
  const has = (path: string): boolean => context.runtime.disk.statSync(path) !== undefined;
  const ifChanged = (path: string, original: string): string[] =>
    has(path) && !(has(original) && readFile(context, path).equals(readFile(context, original)))
      ? [path]
      : [];
  const paths = [
    ...ifChanged(OWN_FILE, SHIPPED_FILE),
    ...ifChanged(LINKED_FILE, OWN_FILE),
    ...OTHER_FILES.filter(has),
  ];
  if (paths.length > 1)
    throw new ToolError(`${paths.join(' and ')} are mounted, but a node has one file: remove the others`);
  return paths.length === 0 ? undefined : readPropertiesFile(context, paths[0]!);
}

function applyDefaults(context: NodeContext, variables: Variables, settings: Settings): void {
  const [named] = [...settings.list('log.dirs'), ...settings.list('log.dir')];
  const directory = named ?? chooseDirectory(context.runtime.disk, variables, settings);

  const host = variables.take('ADVERTISED_HOST') ?? 'localhost';
  const hasRoles = settings.get('process.roles') !== undefined;
  if (!hasRoles) translateAddress(context, settings, host);
  const advertised = settings.list('advertised.listeners').filter(each => each.includes('://'));
  const isPlain =
    !hasRoles && (settings.get('listeners') ?? settings.get('advertised.listeners')) === undefined;
  if (isPlain) settings.set('advertised.listeners', `PLAINTEXT://${host}:9092`, 'ADVERTISED_HOST');
  else if (
    host !== 'localhost' &&
    !advertised.some(each => each.includes(':ADVERTISED_HOST}') || each.includes(`//${host}:`))
  )
    variables.ignore(
      'ADVERTISED_HOST',
      'the listeners are configured; name the host in KAFKA_ADVERTISED_LISTENERS',
    );
  const bound = advertised.map(each => each.replace(/:\/\/.*:/, '://:'));
  settings.setIfMissing('listeners', bound.join(',') || 'PLAINTEXT://:9092');
  // The health check needs the metrics. A compose file that was written for another image does not expect an open port,
  // and a node that keeps clients out must not show them the names of its topics.
  const isOpen =
    isPlain && settings.listenersWith(/SSL|SASL/).length === 0 && !settings.get('authorizer.class.name');
  settings.setIfMissing('metrics.listener', isOpen ? '0.0.0.0:9404' : '127.0.0.1:9404');
  if (hasRoles) return;
  refuseZookeeperCluster(settings);
  completeSingleNode(context.runtime, settings, settings.get('metadata.log.dir') ?? directory);
}

function chooseDirectory(disk: Disk, variables: Variables, settings: Settings): string {
  const { directory, passedOver } = defaultDataDirectory(
    disk,
    settings.get('zookeeper.connect') !== undefined,
  );
  settings.set('log.dirs', directory, IMAGE_DEFAULT);
  if (passedOver.length > 0) {
    const message =
      `is not set, so the data goes to ${directory}, and not to the volume at ${passedOver.join(' or ')}. Set it if ` +
      'that volume is meant for the data';
    variables.warn('KAFKA_LOG_DIRS', message);
  }
  return directory;
}

/** Refuses a setting that leads away from the data in a default directory, to directories without any. */
function refuseForsakenVolume(
  { runtime: { disk } }: NodeContext,
  settings: Settings,
  config: KafkaConfig,
): void {
  // Earlier releases did not read that file, and put their data into a default directory.
  const inFile = settings.file?.name === LINKED_FILE ? LINKED_FILE : undefined;
  const origin = settings.originOf('log.dirs') ?? settings.originOf('log.dir') ?? inFile;
  if (origin === undefined || directoriesOf(config).some(directory => hasData(disk, directory))) return;
  const [used] = usedDirectories(disk);
  if (used === undefined) return;
  throw new ToolError(
    `${origin} names ${config.logDirs.join(', ')} without data, while ${used} has the data of a node, so ` +
      'nothing is started. Remove that setting to go on with that data, or the volume to begin anew',
  );
}

function logLevelOf(variables: Variables): string | undefined {
  const name = 'KAFKA_LOG4J_ROOT_LOGLEVEL';
  const given = variables.take(name);
  const level = given && LOG_LEVELS.get(given.toUpperCase());
  if (given && !level) variables.ignore(name, `it is none of ${[...LOG_LEVELS.keys()].join(', ')}`);
  return level;
}

function formatModeOf(variables: Variables): ContainerSetup['format'] {
  const given = variables.take('ODRADEK_FORMAT') ?? 'if-new';
  const mode = FORMAT_MODES.find(each => each === given);
  if (mode === undefined)
    throw new ToolError(`ODRADEK_FORMAT: '${given}' is none of ${FORMAT_MODES.join(', ')}`);
  return mode;
}

/** The configuration as a properties file. It may have passwords. References stay unresolved. */
export function propertiesTextOf({ settings }: ContainerSetup): string {
  const values = new Map([
    ...(settings.file?.entries.map(({ key, value }) => [key, value] as const) ?? []),
    ...settings.overrides.map(([key, value]) => [key, value] as const),
  ]);
  return Array.from(values, ([key, value]) => `${propertyLine(key, value.trim())}\n`).join('');
}
