import { join } from 'node:path';
import { REPLICATION_FACTOR_KEYS } from '../../../broker/controller/topics/internal-topics.ts';
import { RACK_AWARE_REPLICA_SELECTOR } from '../../../broker/replication/fetch/replica-selector.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { formatEndPoint } from '../../../common/config/listeners.ts';
import { parsePropertiesFile, propertyLine } from '../../../common/config/properties/properties-file.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { CREDENTIALS_KEY, hostOf, writeBundles } from '../security/bundle.ts';
import { withValues } from '../security/secured-configuration.ts';
import { SecuredDirectory } from '../security/secured-directory.ts';
import { type NewFile, writeNewFiles } from '../security/secured-files.ts';
import { checkedConfiguration, hostsOf, secureNodes } from '../security/security-init.ts';
import { AUTO_JOIN, PORTS, STATE_DIRECTORY } from './layout.ts';
import { writePrometheusFiles } from './prometheus-files.ts';
import { controllerIndexes } from './racks.ts';

const CONTROLLERS = 3;
/** The distance between the ids of two machines. The brokers of `odradek host` take the ids in between. */
const ID_STEP = 100;
const BACKUP_KEY_BYTES = 32;
const SELECTOR = 'replica.selector.class';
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
}

export interface ClusterOptions extends MachineList {
  /** `s3://bucket/prefix`, or a directory of the machines. */
  readonly backup: string | undefined;
  /** A properties file with the keys of the bucket. */
  readonly s3Credentials: string | undefined;
  readonly overrides: ReadonlyMap<string, string>;
}

/** Writes the secured directory of a new cluster with the defaults of production. Throws {@link ToolError}. */
export function initCluster(context: NodeContext, options: ClusterOptions): void {
  const { directory, racks, overrides } = options;
  const hosts = checkedHosts(options, []);
  if (hosts.length === 2) {
    throw new ToolError(
      'a cluster of two machines stops when one of them fails. Name three or more, or one for a trial',
    );
  }
  const ofNode = [...overrides.keys()].find(key => KEYS_OF_A_NODE.test(key));
  if (ofNode !== undefined) {
    throw new ToolError(
      `--override ${ofNode}: each node has its own value. For other listeners or roles, write the configurations ` +
        "yourself, and run 'odradek security init' and 'odradek cluster bundle'",
    );
  }
  const controllers = controllerIndexes(hosts.length, racks, CONTROLLERS).map(index => hosts[index]!);
  const replicas = `${controllers.length}`;
  const backup = backupOf(context, options);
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
      ['auto.create.topics.enable', 'false'],
      ['default.replication.factor', replicas],
      ['min.insync.replicas', controllers.length > 1 ? '2' : '1'],
      // Without these keys an internal topic gets fewer replicas if it is made before all brokers have started.
      ...[...REPLICATION_FACTOR_KEYS.values()].map(key => [key, replicas] as const),
      ...backup.values(replicas),
      ...overrides,
    ]);
    // The key has no value that stands for the leader, so an empty override removes it.
    if (values.get(SELECTOR) === '') values.delete(SELECTOR);
    const lines = [...values].flatMap(([key, value]) =>
      value === undefined ? [] : propertyLine(key, value),
    );
    return { path: `the configuration of ${host}`, text: `# The node on ${host}.\n${lines.join('\n')}\n` };
  });
  secureNodes(context, sources, { directory, moreFiles: backup.files });
  writeMachineFiles(context, directory);
}

function backupOf(context: NodeContext, { backup, s3Credentials, overrides, directory }: ClusterOptions) {
  const isBucket = backup?.startsWith('s3://') === true;
  if (s3Credentials !== undefined && !isBucket)
    throw new ToolError('--s3-credentials needs a bucket: --backup s3://bucket/prefix');
  if (backup === undefined) return { files: [], values: () => [] };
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
    files.push({ path, content: readTextFile(context, s3Credentials), isPrivate: true });
    values.push([CREDENTIALS_KEY, path]);
  } else if (isBucket && ![...overrides.keys()].some(name => name.startsWith('rsm.config.storage.aws.'))) {
    values.push(['rsm.config.storage.aws.credentials.provider.class', 'DefaultCredentialsProvider']);
  }
  return {
    files,
    values: (replicas: string): [string, string][] => [
      ...values,
      ['rlmm.config.remote.log.metadata.topic.replication.factor', replicas],
    ],
  };
}

/** Adds brokers with the settings of the broker that has the highest id. Throws {@link ToolError}. */
export function addMachines(context: NodeContext, list: MachineList): void {
  const { directory, racks } = list;
  const secured = new SecuredDirectory(context, directory);
  const nodes = secured.nodes();
  const hosts = checkedHosts(
    list,
    nodes.map(({ config }) => hostOf(config)),
  );
  const model = nodes.findLast(({ config }) => config.processRoles.has('broker'));
  if (model === undefined)
    throw new ToolError(`${directory}: there is no broker in it to take the settings from`);
  const known = new Set(nodes.flatMap(({ config }) => config.optionalString('broker.rack') ?? []));
  if (known.size > 0 !== racks.length > 0) {
    throw new ToolError(
      racks.length > 0
        ? '--racks: the other brokers have no broker.rack. Give one to all of them first'
        : `the other brokers are in the racks ${[...known].join(', ')}: name the rack of each new machine with --racks`,
    );
  }
  const text = readTextFile(context, model.configuration).replace(/^# The node on .*\r?\n/, '');
  const file = parsePropertiesFile(model.configuration, Buffer.from(text));
  const lastId = Math.floor(nodes.at(-1)!.id / ID_STEP) * ID_STEP;
  const files = hosts.flatMap((host, index): NewFile[] => {
    const id = lastId + (index + 1) * ID_STEP;
    const keyStore = join(directory, `node-${id}.pem`);
    const path = join(directory, `node-${id}.properties`);
    const { brokerListeners, advertisedListeners } = model.config;
    const values = new Map<string, string | undefined>([
      ['node.id', `${id}`],
      ['broker.id', undefined],
      ['broker.rack', racks[index]],
      ['process.roles', 'broker'],
      ['listeners', brokerListeners.map(each => formatEndPoint({ ...each, host: '' })).join()],
      ['advertised.listeners', advertisedListeners.map(each => formatEndPoint({ ...each, host })).join()],
      [AUTO_JOIN, undefined],
      ['ssl.keystore.location', keyStore],
    ]);
    const content = `# The node on ${host}.\n${withValues(text, file, values)}`;
    const config = checkedConfiguration(context, path, content);
    return [secured.keyStoreFor(keyStore, hostsOf(config)), { path, content, isPrivate: true }];
  });
  writeNewFiles(context, directory, files);
  writeMachineFiles(context, directory);
}

/** Writes the files that are derived from the nodes of a secured directory: the bundles, and those of Prometheus. */
export function writeMachineFiles(context: NodeContext, directory: string): void {
  const secured = new SecuredDirectory(context, directory);
  writeBundles(context, secured);
  writePrometheusFiles(context, secured);
}

/** Returns the hosts in lower case. `known` are the hosts that the cluster has already. */
function checkedHosts({ hosts: given, racks, directory }: MachineList, known: readonly string[]): string[] {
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
