import { join, resolve } from 'node:path';
import { randomUuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import {
  type PropertiesFile,
  parsePropertiesFile,
} from '../../../common/config/properties/properties-file.ts';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import {
  SALT_SEED_BYTES,
  saltedPassword,
  scramMechanism,
  scramText,
} from '../../../common/security/sasl/scram-credential.ts';
import { createAuthority, issueCertificate } from '../../../common/security/tls/certificate-authority.ts';
import { CONTROLLER_ARGUMENTS_FILE, FORMAT_ARGUMENTS_FILE } from '../format/format-arguments.ts';
import { parsedConfiguration } from '../configuration-files.ts';
import { readPropertiesText, type NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { namedFilesOf } from '../bundle/named-files.ts';
import { FolderFiles } from './folder-files.ts';
import { type ClientAccess, portableJavaFile } from './client-settings.ts';
import {
  LOGIN_MECHANISM,
  type Login,
  NODE_COMMON_NAME,
  securedConfiguration,
  type Transition,
  type TransitionStep,
  whyNotSecurable,
} from './secured-configuration.ts';
import {
  ADMIN_FILE,
  AUTHORITY_FILE,
  AUTHORITY_KEY_FILE,
  type NewFile,
  writeNewFiles,
} from './secured-files.ts';
import { NODE_DAYS } from './folder-authority.ts';

export const AUTHORITY_DAYS = 3_650;
const PASSWORD_BYTES = 16;
const SCRAM_ITERATIONS = 8_192;

export interface SecurityOptions {
  /** The nodes' configuration files, or directories of such files. */
  readonly sources: readonly string[];
  /** Where the files are written. */
  readonly directory: string;
  /** The parent of the nodes' log directories. Default: the directories in their configurations. */
  readonly dataDirectory?: string;
  /** Whether the cluster already has data. This is detected if its storage is on this machine. */
  readonly isRunning?: boolean;
  /** The offset of the TLS ports from the plaintext ports, for a running cluster. */
  readonly portOffset?: number;
}

export interface SecuredNode {
  readonly id: number;
  /** The path of the node's new configuration. */
  readonly configuration: string;
  /** The names and addresses in the node's certificate. */
  readonly hosts: readonly string[];
  /** How a controller of a dynamic quorum is formatted: as the only voter, or as one of the listed voters. */
  readonly firstVoters: 'standalone' | 'listed' | undefined;
  /** The paths of the intermediate configurations before {@link configuration}. Empty for a new cluster. */
  readonly steps: readonly string[];
}

/** The directories for the intermediate configurations of a running cluster, in order. */
export const STEP_DIRECTORIES: readonly (readonly [TransitionStep, string])[] = [
  ['add', 'step-1'],
  ['switch', 'step-2'],
];
const DEFAULT_PORT_OFFSET = 1_000;

export interface SecuredCluster {
  readonly directory: string;
  readonly clusterId: string;
  /** Paths of all files that were written. */
  readonly files: readonly string[];
  readonly nodes: readonly SecuredNode[];
  /** The names of the files in the directory that nodes need beside their own two: the authority, the backup's key. */
  readonly sharedFiles: readonly string[];
  readonly access: ClientAccess;
  readonly hasAuthorizer: boolean;
  /** Brokers of a running cluster without TLS, as `host:port`; `undefined` for a new cluster. */
  readonly plaintextBrokers: readonly string[] | undefined;
}

interface Source {
  readonly path: string;
  readonly text: string;
  readonly file: PropertiesFile;
  readonly config: KafkaConfig;
}

/**
 * Writes what a cluster with TLS and logins needs: an authority, a certificate for each node, the configurations, and
 * the first users. For a cluster that has data there are configurations for each step from plaintext to TLS. Everything
 * is checked before the first file is written. Throws {@link ToolError}.
 */
export function initSecurity(context: NodeContext, options: SecurityOptions): SecuredCluster {
  const paths = options.sources.flatMap(path => configurationsAt(context, path));
  const texts = paths.map(path => ({ path, text: readPropertiesText(context, path) }));
  const looksForData = options.dataDirectory === undefined;
  const { cluster, files } = planSecuredNodes(context, texts, { ...options, looksForData });
  writeNewFiles(context, options.directory, files);
  return cluster;
}

/**
 * Makes the files of {@link initSecurity} from the texts of the configurations, and writes nothing. `looksForData`: the
 * nodes may have run on this machine.
 */
export function planSecuredNodes(
  context: NodeContext,
  texts: readonly Pick<Source, 'path' | 'text'>[],
  options: Omit<SecurityOptions, 'sources'> & { readonly looksForData?: boolean },
): { cluster: SecuredCluster; files: NewFile[] } {
  const { runtime } = context;
  const { directory, dataDirectory, portOffset = DEFAULT_PORT_OFFSET } = options;
  const sources = parseSources(context, texts);
  const storedId = options.looksForData ? storedClusterId(context, sources) : undefined;
  const isRunning = storedId !== undefined || options.isRunning === true;
  const randomBytes = (size: number): Buffer => runtime.random.bytes(size);
  const login = (user: string): Login => ({ user, password: randomBytes(PASSWORD_BYTES).toString('hex') });
  const admin = login('admin');
  const nodeLogin = login('node');
  const issue = { nowMs: runtime.clock.wallMs(), randomBytes };
  const clusterId = storedId ?? randomUuid(randomBytes);
  const authority = createAuthority({
    ...issue,
    // X.509 allows 64 characters.
    commonName: `Kafka cluster ${clusterId}`.slice(0, 64),
    validDays: AUTHORITY_DAYS,
  });

  const files: NewFile[] = [];
  const add = (name: string, content: string, isPrivate: boolean): string => {
    const path = join(directory, name);
    files.push({ path, content, isPrivate });
    return path;
  };
  add(AUTHORITY_KEY_FILE, authority.privateKey, true);
  const trustStore = add(AUTHORITY_FILE, authority.certificate, false);
  const formatLines = [
    // The id of a cluster whose storage is elsewhere is not known here.
    ...(isRunning && storedId === undefined ? [] : ['--cluster-id', clusterId]),
    ...[admin, nodeLogin].flatMap(each => ['--add-scram', scramArgument(each, randomBytes)]),
  ];
  add(FORMAT_ARGUMENTS_FILE, `${formatLines.join('\n')}\n`, true);

  const openControllers = isRunning
    ? []
    : sources.filter(({ config }) => isController(config) && config.quorumVoters.length === 0);
  const secured: KafkaConfig[] = [];
  const nodes = sources.map((source): SecuredNode => {
    const { path, text, file, config } = source;
    const name = `node-${config.nodeId}`;
    const hosts = hostsOf(config);
    const issued = issueCertificate(authority, hosts, {
      ...issue,
      commonName: NODE_COMMON_NAME,
      validDays: NODE_DAYS,
    });
    const keyStore = add(`${name}.pem`, issued.privateKey + issued.certificate, true);
    const security = {
      ...{ keyStore, trustStore, nodeLogin, adminUser: admin.user },
      logDirectory: dataDirectory === undefined ? undefined : join(dataDirectory, name),
    };
    const configurationOf = (transition?: Transition): [string, KafkaConfig] => {
      const configuration = securedConfiguration(text, file, config, security, transition);
      return [configuration, checkedConfiguration(context, path, configuration)];
    };
    const steps = (isRunning ? STEP_DIRECTORIES : []).map(([step, folder]) =>
      add(`${folder}/${name}.properties`, configurationOf({ step, portOffset })[0], true),
    );
    const [configuration, checked] = configurationOf(
      isRunning ? { step: 'finished', portOffset } : undefined,
    );
    secured.push(checked);
    const isOpen = openControllers.includes(source);
    return {
      ...{ id: config.nodeId, hosts, steps },
      configuration: add(`${name}.properties`, configuration, true),
      firstVoters: isOpen ? (openControllers.length === 1 ? 'standalone' : 'listed') : undefined,
    };
  });
  if (openControllers.length > 1) {
    const voters = secured
      .filter(isController)
      .map(config => `${config.nodeId}@${controllerAddress(config)}:${randomUuid(randomBytes)}`);
    add(CONTROLLER_ARGUMENTS_FILE, `--initial-controllers\n${voters.join(',')}\n`, false);
  }
  const access: ClientAccess = {
    brokers: secured.flatMap(clientAddress),
    login: admin,
    authorityPath: resolve(context.workingDirectory, trustStore),
    authority: authority.certificate,
  };
  // Write this file last: `cluster start --secure` takes it as proof that all the others exist.
  add(ADMIN_FILE, portableJavaFile(access), true);
  const folder = new FolderFiles(context, directory, files);
  const cluster = {
    ...{ directory, clusterId, nodes, access },
    files: files.map(({ path }) => path),
    sharedFiles: [...new Set(nodes.flatMap(({ id }) => sharedFilesOf(folder, id)))],
    hasAuthorizer: secured.some(config => config.isSet('authorizer.class.name')),
    plaintextBrokers: isRunning ? sources.flatMap(({ config }) => clientAddress(config)) : undefined,
  };
  return { cluster, files };
}

/** The names of the files in the folder that a node needs beside its configuration and its key store. */
export function sharedFilesOf(folder: FolderFiles, id: number): string[] {
  const name = `node-${id}.properties`;
  const places = namedFilesOf(parsePropertiesFile(name, folder.read(name))).map(({ path }) =>
    folder.placeOf(path),
  );
  const names = places.flatMap(place => (place.kind === 'folder' ? [place.name] : []));
  return [...new Set(names)].filter(each => each !== `node-${id}.pem`).sort();
}

/** The address that a broker advertises to clients first. */
function clientAddress({ advertisedListeners }: KafkaConfig): string[] {
  return advertisedListeners.slice(0, 1).map(formatHostAndPort);
}

function controllerAddress(config: KafkaConfig): string {
  const name = config.controllerListenerNames[0];
  return formatHostAndPort(
    config.advertisedControllerListeners.find(({ listenerName }) => listenerName === name)!,
  );
}

function parseSources(context: NodeContext, texts: readonly Pick<Source, 'path' | 'text'>[]): Source[] {
  const nodes = texts
    .map(({ path, text }): Source => {
      const config = parsedConfiguration(context, path, text);
      const source = { path, text, file: parsePropertiesFile(path, Buffer.from(text)), config };
      const problem = whyNotSecurable(source.file, config);
      if (problem !== undefined) throw new ToolError(`${path}: ${problem}`);
      return source;
    })
    .sort((a, b) => a.config.nodeId - b.config.nodeId);
  for (const [index, { path, config }] of nodes.entries()) {
    const next = nodes[index + 1];
    if (next?.config.nodeId === config.nodeId) {
      throw new ToolError(`${path} and ${next.path} are both of node ${config.nodeId}`);
    }
  }
  return nodes;
}

/** Returns `path` if it is a file, or else the `.properties` files in it. */
function configurationsAt(context: NodeContext, path: string): string[] {
  const { disk } = context.runtime;
  const absolute = resolve(context.workingDirectory, path);
  if (disk.statSync(absolute)?.isDirectory !== true) return [path];
  const names = disk.readDirectorySync(absolute).filter(({ name }) => name.endsWith('.properties'));
  if (names.length === 0) throw new ToolError(`${path}: there is no .properties file in it`);
  return names.map(({ name }) => join(path, name));
}

/** The cluster that the storage on this machine belongs to; `undefined` if there is none yet. */
function storedClusterId(context: NodeContext, sources: readonly Source[]): string | undefined {
  const found = new Map<string, string>();
  for (const { config } of sources) {
    for (const directory of new Set([config.metadataLogDir, ...config.logDirs])) {
      const properties = readMetaProperties(context.runtime.disk, directory);
      if (properties !== undefined) found.set(properties.clusterId, directory);
    }
  }
  const [one, other] = [...found.values()];
  if (other !== undefined) throw new ToolError(`${one} and ${other} belong to different clusters`);
  return [...found.keys()][0];
}

function isController(config: KafkaConfig): boolean {
  return config.processRoles.has('controller');
}

/** The host names and addresses at which clients, other nodes and local tools reach a node. */
export function hostsOf(config: KafkaConfig): string[] {
  const endPoints = [
    ...config.advertisedListeners,
    ...config.advertisedControllerListeners,
    ...config.listeners,
    ...config.quorumVoters.filter(({ nodeId }) => nodeId === config.nodeId),
  ];
  const hosts = endPoints.map(({ host }) => host).filter(host => !['', '0.0.0.0', '::'].includes(host));
  return [...new Set([...hosts, 'localhost', '127.0.0.1', '::1'])];
}

/** The `--add-scram` argument for a user. It holds the salted password, and so does not reveal the password. */
function scramArgument({ user, password }: Login, randomBytes: (size: number) => Buffer): string {
  const salt = Buffer.from(scramText(randomBytes(SALT_SEED_BYTES)), 'utf8');
  const salted = saltedPassword(scramMechanism(LOGIN_MECHANISM)!, password, salt, SCRAM_ITERATIONS);
  const [saltText, saltedText] = [salt, salted].map(bytes => bytes.toString('base64'));
  return `${LOGIN_MECHANISM}=[name=${user},salt="${saltText}",saltedpassword="${saltedText}",iterations=${SCRAM_ITERATIONS}]`;
}

/** The secured configuration of a node. Throws {@link ToolError} if it has mistakes. */
export function checkedConfiguration(context: NodeContext, path: string, text: string): KafkaConfig {
  return parsedConfiguration(context, `${path}, secured`, text);
}
