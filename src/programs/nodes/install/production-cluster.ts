import { join } from 'node:path';
import { REPLICATION_FACTOR_KEYS } from '../../../broker/controller/topics/internal-topics.ts';
import { RACK_AWARE_REPLICA_SELECTOR } from '../../../broker/replication/fetch/replica-selector.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { propertyLine } from '../../../common/config/properties/properties-file.ts';
import { type NodeContext, readPropertiesText } from '../node-context.ts';
import { SecuredDirectory } from '../security/secured-directory.ts';
import { type NewFile, refuseOverwriting, replaceFiles, writeNewFiles } from '../security/secured-files.ts';
import { planSecuredNodes } from '../security/security-init.ts';
import { AUTO_JOIN, PORTS, STATE_DIRECTORY } from '../layout.ts';
import { prometheusFiles } from './prometheus-files.ts';
import { controllerIndexes } from './racks.ts';
import { CREDENTIALS_KEY } from '../bundle/named-files.ts';
import { FolderFiles } from '../security/folder-files.ts';
import { checkedBundles, writeFolder } from '../security/write-folder.ts';
import { headingOf } from '../security/folder-node.ts';

export const CONTROLLERS = 3;
/** The distance between the ids of two machines. The brokers of `odradek host` take the ids in between. */
export const ID_STEP = 100;
const BACKUP_KEY_BYTES = 32;
const METRICS_PASSWORD_BYTES = 16;
const SELECTOR = 'replica.selector.class';
const CATALOG_REPLICAS = 'rlmm.config.remote.log.metadata.topic.replication.factor';
const HOST_NAME = /^(?=.{1,240}$)\w([\w-]*\w)?(\.\w([\w-]*\w)?)*$/;
const LOOPBACK = /^(localhost|127\.[\d.]+|0\.0\.0\.0)$/;
/** Keys that differ between the nodes, or that the certificates and the first voters are made from. */
const KEYS_OF_A_NODE =
  /^(node\.id|broker\.id|process\.roles|(advertised\.)?listeners|controller\.quorum\.voters)$/;

export interface MachineList {
  readonly hosts: readonly string[];
  /** The rack of each host, or none. */
  readonly racks: readonly string[];
  /** The secured directory. */
  readonly directory: string;
  readonly overrides: ReadonlyMap<string, string>;
}

export interface ClusterOptions extends MachineList {
  /** `s3://bucket/prefix`, or a directory of the machines. */
  readonly backup: string | undefined;
  /** A properties file with the keys of the bucket. */
  readonly s3Credentials: string | undefined;
  /** The addresses to which Prometheus sends alerts. */
  readonly alertmanager?: string | undefined;
}

/** Writes the secured directory of a new cluster with the defaults of production. Throws {@link ToolError}. */
export async function initCluster(context: NodeContext, options: ClusterOptions): Promise<void> {
  const { directory, racks, overrides } = options;
  const hosts = checkedHosts(options, []);
  if (hosts.length === 2) {
    throw new ToolError('a cluster of two machines stops when one of them fails. Name one, or three or more');
  }
  const ofNode = [...overrides.keys()].find(key => KEYS_OF_A_NODE.test(key));
  if (ofNode !== undefined) {
    throw new ToolError(
      `--override ${ofNode}: each node has its own value. For other listeners or roles, write the configurations ` +
        "yourself, and run 'odradek security init' and 'odradek cluster bundle'",
    );
  }
  const controllers = controllerIndexes(hosts.length, racks, CONTROLLERS).map(index => hosts[index]!);
  const backup = backupOf(context, options);
  const metricsPassword = context.runtime.random.bytes(METRICS_PASSWORD_BYTES).toString('hex');
  const sources = hosts.map((host, index) => {
    const isController = controllers.includes(host);
    const listenersAt = (address: string): string =>
      `PLAINTEXT://${address}:${PORTS.clients}${isController ? `,CONTROLLER://${address}:${PORTS.controllers}` : ''}`;
    const values = new Map<string, string | undefined>([
      ['node.id', `${(index + 1) * ID_STEP}`],
      ['broker.rack', racks[index]],
      [SELECTOR, racks.length > 0 ? RACK_AWARE_REPLICA_SELECTOR : undefined],
      ['process.roles', isController ? 'broker,controller' : 'broker'],
      ['listeners', listenersAt('')],
      ['advertised.listeners', listenersAt(host)],
      ['controller.listener.names', 'CONTROLLER'],
      ['controller.quorum.bootstrap.servers', controllers.map(each => `${each}:${PORTS.controllers}`).join()],
      [AUTO_JOIN, isController ? 'true' : undefined],
      ['log.dirs', `${STATE_DIRECTORY}/data`],
      ['metrics.listener', `0.0.0.0:${PORTS.metrics}`],
      ['metrics.password', metricsPassword],
      ['auto.create.topics.enable', 'false'],
      ...replicationValues(controllers.length).filter(
        ([key]) => key !== CATALOG_REPLICAS || options.backup !== undefined,
      ),
      ...backup.values,
      ...overrides,
    ]);
    // The key has no value that stands for the leader, so an empty override removes it.
    if (values.get(SELECTOR) === '') values.delete(SELECTOR);
    const lines = [...values].flatMap(([key, value]) =>
      value === undefined ? [] : propertyLine(key, value),
    );
    return { path: `the configuration of ${host}`, text: `${headingOf(host)}\n${lines.join('\n')}\n` };
  });
  const files = [...backup.files, ...planSecuredNodes(context, sources, { directory }).files];
  refuseOverwriting(context, directory, files);
  const secured = new SecuredDirectory(new FolderFiles(context, directory, files));
  const derived = [...(await checkedBundles(secured)), ...prometheusFiles(secured, options.alertmanager)];
  writeNewFiles(context, directory, files);
  replaceFiles(context, derived);
}

/** The settings of a cluster that keeps `replicas` copies of each record. */
export function replicationValues(replicas: number): [string, string][] {
  // Without its key an internal topic gets fewer replicas if it is made before all brokers have started.
  const internal = [...REPLICATION_FACTOR_KEYS.values(), CATALOG_REPLICAS];
  return [
    ['default.replication.factor', `${replicas}`],
    ['min.insync.replicas', replicas > 1 ? '2' : '1'],
    ...internal.map((key): [string, string] => [key, `${replicas}`]),
  ];
}

function backupOf(context: NodeContext, { backup, s3Credentials, overrides, directory }: ClusterOptions) {
  const isBucket = backup?.startsWith('s3://') === true;
  if (s3Credentials !== undefined && !isBucket)
    throw new ToolError('--s3-credentials needs a bucket: --backup s3://bucket/prefix');
  if (backup === undefined) return { files: [], values: [] };
  if (!isBucket && !backup.startsWith('/'))
    throw new ToolError(
      `--backup ${backup}: it must be s3://bucket/prefix, or an absolute path on the machines`,
    );
  const key = `${context.runtime.random.bytes(BACKUP_KEY_BYTES).toString('base64')}\n`;
  const files: NewFile[] = [{ path: join(directory, 'backup.key'), content: key, isPrivate: true }];
  const values: [string, string][] = [
    ['remote.log.storage.system.enable', 'true'],
    ['remote.log.storage.url', backup],
    ['backup.key.file', files[0]!.path],
  ];
  if (s3Credentials !== undefined) {
    const path = join(directory, 's3.credentials');
    files.push({ path, content: readPropertiesText(context, s3Credentials), isPrivate: true });
    values.push([CREDENTIALS_KEY, path]);
  } else if (isBucket && ![...overrides.keys()].some(name => name.startsWith('rsm.config.storage.aws.'))) {
    values.push(['rsm.config.storage.aws.credentials.provider.class', 'DefaultCredentialsProvider']);
  }
  return { files, values };
}

/** Checks a secured directory, and writes its pending files, the bundles and the files of Prometheus. */
export async function writeMachineFiles(secured: SecuredDirectory, alertmanager?: string): Promise<void> {
  await writeFolder(secured, true);
  replaceFiles(secured.files.context, prometheusFiles(secured, alertmanager));
}

/** Returns the hosts in lower case. `known` are the hosts that the cluster has already. */
export function checkedHosts(
  { hosts: given, racks, directory }: MachineList,
  known: readonly string[],
): string[] {
  const hosts = given.map(host => host.toLowerCase());
  for (const [index, host] of hosts.entries()) {
    if (!HOST_NAME.test(host))
      throw new ToolError(
        `${JSON.stringify(host)} is not a host name or an IPv4 address. Name each machine by itself`,
      );
    if (LOOPBACK.test(host))
      throw new ToolError(`${host}: use a name under which clients on other machines reach the machine`);
    if (hosts.indexOf(host) < index) throw new ToolError(`${host} is named twice`);
    if (known.includes(host)) {
      throw new ToolError(
        `${host} is in the cluster already. To replace it, install ${join(directory, host)}.bundle on the new machine`,
      );
    }
  }
  if (racks.length > 0 && (racks.length !== hosts.length || racks.includes('')))
    throw new ToolError(
      `--racks: name one rack for each of the ${hosts.length} machines, with commas between them`,
    );
  return hosts;
}
