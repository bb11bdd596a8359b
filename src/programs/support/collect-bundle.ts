import { availableParallelism, release, totalmem } from 'node:os';
import { resolve } from 'node:path';
import { ToolError } from '../../common/base/tool-error.ts';
import { VERSION } from '../../common/base/version.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import { formatHostAndPort, isLoopback, isWildcardHost } from '../../common/config/listeners.ts';
import type { Administration } from '../../common/runtime/administration.ts';
import { counted } from '../diagnosis/counted.ts';
import { type NamedCluster, suggestFor } from '../diagnosis/suggest.ts';
import { CONFIGURATION_PATH } from '../nodes/layout.ts';
import { interBrokerListenerOf, interBrokerSecurity } from '../nodes/node-client.ts';
import type { NodeContext } from '../nodes/node-context.ts';
import { BROKERS_PARTS, type ClusterAccess, collectCluster } from './cluster-parts.ts';
import { readMetrics } from './metrics-page.ts';
import { readJournal, readLogFile } from './node-log.ts';
import { learnClientSecrets, learnEnvironmentSecrets, readNodeSettings } from './settings-file.ts';
import { SupportBundle } from './support-bundle.ts';

const SETTINGS_FILE = 'settings/server.properties';
const LOG_FILE = 'node.log';
/** Where `kafka-server-start.sh -daemon` writes in a clone, and from a Linux package. */
const DAEMON_LOG_FOLDERS = ['data/logs', 'logs'];

export interface BundleSources {
  /** Default: the node of this machine if it is a broker, and `localhost:9092` without a node. */
  readonly bootstrapServer: string | undefined;
  readonly commandConfig: string | undefined;
  /** The configuration of the node of this machine. Default: that of the service, if there is one. */
  readonly config: string | undefined;
  /** Default: the journal for the service, and else the output of `kafka-server-start.sh -daemon`. */
  readonly log: string | undefined;
  readonly admin: Pick<Administration, 'run'>;
  /** The cluster that other commands would ask. It is used if this machine has no broker. */
  chosen(): NamedCluster;
  /** Parses the addresses, and reads `commandConfig`. */
  clientOf(cluster: NamedCluster): Promise<Pick<ClusterAccess, 'bootstrap' | 'security'>>;
}

/** Collects the parts of this machine and of the cluster, for `limitMs` at most. A part that fails is listed as missing. */
export async function collectBundle(
  context: NodeContext,
  sources: BundleSources,
  limitMs: number,
): Promise<SupportBundle> {
  const bundle = new SupportBundle(context.runtime, limitMs);
  const { redactor } = bundle;
  bundle.add('versions.json', { json: versions() });
  learnEnvironmentSecrets(context, redactor);
  const path = sources.config || (hasService(context) ? CONFIGURATION_PATH : undefined);
  if (path === undefined) bundle.lacks(SETTINGS_FILE, "on a node's machine, name its file with --config");
  const settings =
    path && (await bundle.attempt(SETTINGS_FILE, () => readNodeSettings(context, redactor, path)));
  if (settings) bundle.add(SETTINGS_FILE, settings.text);
  const config = settings ? settings.config : undefined;
  if (settings && config === undefined)
    bundle.lacks(
      "the node's address and login",
      `its file has errors. To see them, run: odradek config check ${path}`,
    );
  const access = await bundle.attempt(`the verdict, doctor, and ${BROKERS_PARTS}`, () =>
    accessOf(context, bundle, sources, config, Boolean(sources.config || settings)),
  );
  await Promise.all([
    collectLog(context, bundle, sources, path),
    config && collectMetrics(context, bundle, config),
    access && collectCluster(context.runtime, bundle, access),
  ]);
  return bundle;
}

/** The versions of this command and its machine. `cluster.json` has those of the brokers. */
function versions(): object {
  const { version: node, platform, arch } = process;
  const machine = {
    platform,
    release: release(),
    arch,
    cores: availableParallelism(),
    memoryBytes: totalmem(),
  };
  return { odradek: VERSION, node, ...machine };
}

function hasService({ runtime: { disk } }: NodeContext): boolean {
  try {
    return disk.statSync(CONFIGURATION_PATH) !== undefined;
  } catch {
    // The folder is there, and closed to this user. Reading the file reports that.
    return true;
  }
}

/** Without an address and settings of a client, a broker of this machine is asked as the brokers ask each other. */
async function accessOf(
  context: NodeContext,
  { redactor }: SupportBundle,
  { bootstrapServer: named, commandConfig, chosen, clientOf }: BundleSources,
  config: KafkaConfig | undefined,
  isAboutNode: boolean,
): Promise<ClusterAccess> {
  if (named?.includes('@')) redactor.learn(named);
  const broker = config?.processRoles.has('broker') ? config : undefined;
  const usesOwnLogin = broker !== undefined && named === undefined && commandConfig === undefined;
  const own = usesOwnLogin ? interBrokerListenerOf(broker) : broker?.advertisedListeners[0];
  // Another cluster may run at the default address, and its answers would pass for those of the node's cluster.
  if (isAboutNode && named === undefined && own === undefined)
    throw new ToolError("the node's file gives no address of a broker. Name one with --bootstrap-server");
  const cluster =
    named !== undefined || own === undefined
      ? chosen()
      : { bootstrapServer: formatHostAndPort(own), commandConfig };
  if (cluster.commandConfig !== undefined) learnClientSecrets(context, redactor, cluster.commandConfig);
  const { bootstrap, security } = await clientOf(cluster);
  return {
    bootstrap,
    security: usesOwnLogin ? interBrokerSecurity(context, broker) : security,
    suggest: suggestFor(cluster),
    localNodeId: config?.nodeId,
    isLocalHost: host =>
      isLoopback(host) || broker?.advertisedListeners.some(each => each.host === host) === true,
  };
}

async function collectMetrics(
  { runtime }: NodeContext,
  bundle: SupportBundle,
  config: KafkaConfig,
): Promise<void> {
  const file = `metrics/node-${config.nodeId}.txt`;
  if (config.metricsListener === undefined) return bundle.lacks(file, 'metrics.listener is not set');
  const { host, port } = config.metricsListener;
  await bundle.collect(file, () =>
    readMetrics(runtime, { host: isWildcardHost(host) ? 'localhost' : host, port }, config.metricsPassword),
  );
}

async function collectLog(
  { runtime: { disk }, workingDirectory, environment }: NodeContext,
  bundle: SupportBundle,
  { log, admin }: BundleSources,
  configPath: string | undefined,
): Promise<void> {
  await bundle.collect(LOG_FILE, async () => {
    if (log === undefined && configPath && resolve(workingDirectory, configPath) === CONFIGURATION_PATH)
      return await readJournal(admin);
    const folders = environment['LOG_DIR'] ? [environment['LOG_DIR']] : DAEMON_LOG_FOLDERS;
    const path =
      log === undefined
        ? folders.map(each => resolve(workingDirectory, each, 'server.out')).find(each => disk.statSync(each))
        : resolve(workingDirectory, log);
    if (path === undefined) throw new ToolError("on a node's machine, name its log file with --log");
    const { lines, foreign } = await readLogFile(disk, path);
    if (foreign > 0) {
      const advice = 'If they say why the node has ended, quote them in your report';
      bundle.lacks(
        `a part of ${LOG_FILE}`,
        `${counted(foreign, 'line')} of ${path} did not come from the logger, and may have secrets. ${advice}`,
      );
    }
    return { lines };
  });
}
