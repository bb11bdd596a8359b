import { join } from 'node:path';
import { randomUuid, type Uuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { isDiskError } from '../../../broker/log/disk/log-directory-state.ts';
import { LOCK_FILE } from '../../../broker/log/format/log-file-names.ts';
import {
  META_PROPERTIES_FILE,
  type MetaProperties,
  MetaPropertiesError,
  readMetaProperties,
  writeMetaProperties,
} from '../../../broker/log/directories/meta-properties.ts';
import { featureLevelRecords } from '../../../broker/metadata/records/bootstrap-metadata.ts';
import {
  defaultFeatureLevels,
  FeatureName,
  requiredMetadataVersion,
  SUPPORTED_FEATURES,
} from '../../../broker/metadata/features.ts';
import type { MetadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import {
  METADATA_VERSION_LATEST,
  METADATA_VERSIONS,
  metadataVersionNamed,
  metadataVersionOf,
  metadataVersionSupports,
} from '../../../broker/metadata/metadata-version.ts';
import { encodeMetadataRecord } from '../../../broker/metadata/records/metadata-record-serde.ts';
import { encodeSnapshot } from '../../../broker/raft/storage/snapshot-file.ts';
import { type VoterNode, VoterSet } from '../../../broker/raft/voter-set.ts';
import { type DiskLock, LockedError, type Runtime } from '../../../common/runtime/runtime.ts';
import { METADATA_DIRECTORY } from '../../../broker/quorum/metadata-log-names.ts';
import { FIRST_SNAPSHOT_FILE } from '../../../broker/quorum/snapshot-files.ts';
import { describeUnownedData, findUnownedData } from '../../../broker/membership/unowned-data.ts';
import { STORAGE_KEYS } from '../configuration-files.ts';
import { refuseDefaultLogDir } from '../../../broker/membership/default-log-dir.ts';

/** The keys that {@link formatStorage} reads, and the keys against which those are checked. */
export const FORMAT_KEYS = [
  ...STORAGE_KEYS,
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
  'controller.listener.names',
  'listeners',
  'advertised.listeners',
  'listener.security.protocol.map',
  'inter.broker.listener.name',
  'security.inter.broker.protocol',
] as const;

/** The initial voters of the quorum. With `fixed` they come from `controller.quorum.voters`. */
export type InitialVoters =
  | { readonly kind: 'fixed' }
  | { readonly kind: 'standalone' }
  | { readonly kind: 'none' }
  | { readonly kind: 'listed'; readonly voters: readonly ListedVoter[] };

/** One of `--initial-controllers`. */
export interface ListedVoter {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly directoryId: Uuid;
}

export interface FormatOptions {
  readonly clusterId: string;
  /** `4.4` or `4.4-IV2`; the newest if it is not given. */
  readonly releaseVersion?: string | undefined;
  /** Feature levels that replace the release's defaults. */
  readonly features?: ReadonlyMap<string, number>;
  /** Records of users who can log in from the start. */
  readonly credentials?: readonly MetadataRecord[];
  readonly initialVoters: InitialVoters;
  /** Leaves formatted directories alone; otherwise they are an error. */
  readonly ignoreFormatted: boolean;
  /** Lets the node run on its formatted directories meanwhile. Otherwise that is a `LockedError`. */
  readonly mayBeRunning?: boolean;
}

/** The storage cannot be formatted with the given options. */
export class FormatError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'FormatError';
  }
}

export interface FormatResult {
  /** Directories that were formatted now. */
  readonly formatted: readonly string[];
  /** Directories that were skipped because their disk fails. */
  readonly unreadable: readonly string[];
  /** The name of the metadata version, such as `4.4-IV2`. */
  readonly metadataVersion: string;
}

/**
 * Makes the directories of a node ready for its first start, with the files that Kafka's tool writes. A controller gets
 * the first snapshot of the metadata log, which holds the voters, unless they are fixed by configuration, and the first
 * metadata records: feature levels and credentials. Last comes `meta.properties`, which marks the directory as formatted.
 * Formatted directories may be read-only.
 * Throws {@link FormatError}, and {@link MetaPropertiesError} for directories that are another's, hold data or are
 * the default.
 */
export function formatStorage(runtime: Runtime, config: KafkaConfig, options: FormatOptions): FormatResult {
  const { disk } = runtime;
  const levels = featureLevels(config, options);
  if (options.credentials?.length && !metadataVersionSupports.scram(levels.metadataVersion)) {
    throw new FormatError('--add-scram needs metadata.version 3.5-IV2 or later');
  }
  checkVoters(config, options.initialVoters);
  refuseDefaultLogDir(disk, config);
  if (options.mayBeRunning !== true) refuseRunningNode(runtime, config);
  const { empty, unreadable, hasFormatted } = surveyDirectories(runtime, config, options);
  const locks: DiskLock[] = [];
  try {
    for (const directory of empty) {
      disk.makeDirectorySync(directory);
      locks.push(disk.lockSync(join(directory, LOCK_FILE)));
    }
    // Another process may have formatted a directory before it was locked here.
    const fresh = empty.filter(directory => !isFormatted(runtime, config, options, directory));
    refuseUnownedData(runtime, config, fresh, hasFormatted);
    for (const directory of fresh) formatDirectory(runtime, config, options, levels, directory);
    return { formatted: fresh, unreadable, metadataVersion: metadataVersionOf(levels.metadataVersion)!.name };
  } finally {
    for (const lock of locks) lock.release();
  }
}

/** Throws `LockedError` if a process holds one of the directories. Missing and failed directories are skipped. */
function refuseRunningNode({ disk }: Runtime, config: KafkaConfig): void {
  for (const directory of directoriesOf(config)) {
    try {
      disk.lockSync(join(directory, LOCK_FILE)).release();
    } catch (error) {
      if (error instanceof LockedError || !isDiskError(error)) throw error;
    }
  }
}

/**
 * Finds the directories that are not formatted. A directory whose disk fails is skipped only if another one shows that
 * the node belongs to this cluster. Otherwise its error is thrown: it may hold the data of another cluster.
 */
function surveyDirectories(runtime: Runtime, config: KafkaConfig, options: FormatOptions) {
  const empty: string[] = [];
  const failures = new Map<string, Error>();
  let hasFormatted = false;
  for (const directory of directoriesOf(config)) {
    try {
      if (isFormatted(runtime, config, options, directory)) hasFormatted = true;
      else empty.push(directory);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      failures.set(directory, error);
    }
  }
  if (!hasFormatted) for (const error of failures.values()) throw error;
  return { empty, unreadable: [...failures.keys()], hasFormatted };
}

/** All directories of a node, beginning with the metadata log directory. */
export function directoriesOf({ metadataLogDir, logDirs }: KafkaConfig): string[] {
  return [...new Set([metadataLogDir, ...logDirs])];
}

interface Levels {
  readonly metadataVersion: number;
  readonly kraftVersion: number;
  /** The level of each feature, in the order in which the records are written. */
  readonly records: ReadonlyMap<string, number>;
}

/** The feature levels of a new cluster. */
function featureLevels(config: KafkaConfig, options: FormatOptions): Levels {
  const { releaseVersion, features = new Map() } = options;
  const named =
    releaseVersion === undefined
      ? metadataVersionOf(METADATA_VERSION_LATEST)
      : metadataVersionNamed(releaseVersion);
  if (named === undefined) {
    const known = METADATA_VERSIONS.map(version => version.name).join(', ');
    throw new FormatError(`'${releaseVersion}' is not a release; known are ${known}`);
  }
  for (const [name, level] of features) {
    const range = SUPPORTED_FEATURES.get(name);
    if (range === undefined)
      throw new FormatError(
        `'${name}' is not a feature; known are ${[...SUPPORTED_FEATURES.keys()].join(', ')}`,
      );
    if (level < range.min || level > range.max) {
      throw new FormatError(`${name}=${level}: the level must be between ${range.min} and ${range.max}`);
    }
  }
  const explicit: number | undefined = features.get(FeatureName.METADATA_VERSION);
  if (explicit !== undefined && releaseVersion !== undefined) {
    throw new FormatError('give either a release version or a level of metadata.version, not both');
  }
  const metadataVersion = explicit ?? named.level;
  const records = defaultFeatureLevels(metadataVersion);
  for (const [name, level] of features) {
    const required = requiredMetadataVersion(name, level);
    if (metadataVersion < required) {
      throw new FormatError(
        `${name}=${level} needs metadata.version ${metadataVersionOf(required)?.name ?? required}`,
      );
    }
    if (name === FeatureName.METADATA_VERSION || name === FeatureName.KRAFT_VERSION) continue;
    if (level === 0) records.delete(name);
    else records.set(name, level);
  }
  // At level 1 the voters are in the metadata log, whatever metadata.version is.
  const kraftVersion = config.quorumVoters.length > 0 ? 0 : 1;
  if ((features.get(FeatureName.KRAFT_VERSION) ?? kraftVersion) !== kraftVersion) {
    throw new FormatError(
      kraftVersion === 1
        ? 'voters in the metadata log need kraft.version=1'
        : 'controller.quorum.voters is set: its voters are fixed, which is kraft.version=0',
    );
  }
  // metadata.version comes first, the others by name.
  const [first, ...others] = [...records];
  return {
    metadataVersion,
    kraftVersion,
    records: new Map([first!, ...others.sort(([a], [b]) => (a < b ? -1 : 1))]),
  };
}

function checkVoters(config: KafkaConfig, initialVoters: InitialVoters): void {
  const isController = config.processRoles.has('controller');
  const fixed = config.quorumVoters.length > 0;
  if (fixed && initialVoters.kind !== 'fixed') {
    throw new FormatError(
      'controller.quorum.voters is set: its voters are fixed, so --standalone, --initial-controllers and ' +
        '--no-initial-controllers cannot be used',
    );
  }
  if (!fixed && initialVoters.kind === 'fixed' && isController) {
    throw new FormatError(
      'Because controller.quorum.voters is not set on this controller, you must specify one of the following: ' +
        '--standalone, --initial-controllers, or --no-initial-controllers.',
    );
  }
  if (initialVoters.kind === 'standalone' && !isController) {
    throw new FormatError('--standalone is for a node that is a controller');
  }
  if (initialVoters.kind === 'listed') {
    if (!isController) throw new FormatError('--initial-controllers is for a node that is a controller');
    const { voters } = initialVoters;
    if (new Set(voters.map(voter => voter.id)).size < voters.length) {
      throw new FormatError('--initial-controllers names a node twice');
    }
    if (new Set(voters.map(voter => voter.directoryId)).size < voters.length) {
      throw new FormatError('--initial-controllers gives two nodes one directory id; each needs its own');
    }
    if (!voters.some(voter => voter.id === config.nodeId)) {
      throw new FormatError(`--initial-controllers does not name this node, ${config.nodeId}`);
    }
  }
}

function isFormatted(
  runtime: Runtime,
  config: KafkaConfig,
  options: FormatOptions,
  directory: string,
): boolean {
  const properties = readMetaProperties(runtime.disk, directory);
  if (properties === undefined) return false;
  if (!options.ignoreFormatted) {
    throw new FormatError(
      `Log directory ${directory} is already formatted. Use --ignore-formatted to ignore this directory and format the others.`,
    );
  }
  const path = join(directory, META_PROPERTIES_FILE);
  if (properties.clusterId !== options.clusterId) {
    throw new FormatError(
      `${path}: the directory is of the cluster ${properties.clusterId}, not ${options.clusterId}`,
    );
  }
  if (properties.nodeId !== config.nodeId) {
    throw new FormatError(`${path}: the directory is of node ${properties.nodeId}, not ${config.nodeId}`);
  }
  return true;
}

/**
 * Throws {@link MetaPropertiesError} if a directory has data but no `meta.properties`: formatting it would begin a new
 * cluster over that data. Partition data is accepted if the node has other formatted directories, because it then
 * belongs to the same cluster and is used again.
 */
export function refuseUnownedData(
  { disk, random }: Runtime,
  config: KafkaConfig,
  directories: readonly string[],
  isBesideOthers: boolean,
): void {
  for (const directory of directories) {
    const data = findUnownedData(disk, directory);
    if (data === undefined || (isBesideOthers && !data.hasMetadataLog)) continue;
    throw new MetaPropertiesError(
      describeUnownedData(disk, directory, data, config, () => randomUuid(size => random.bytes(size))),
    );
  }
}

function formatDirectory(
  runtime: Runtime,
  config: KafkaConfig,
  options: FormatOptions,
  levels: Levels,
  directory: string,
): void {
  const { disk, clock } = runtime;
  const isMetadataDirectory = directory === config.metadataLogDir;
  const listed = options.initialVoters.kind === 'listed' ? options.initialVoters.voters : [];
  const own = isMetadataDirectory ? listed.find(voter => voter.id === config.nodeId) : undefined;
  const directoryId = own?.directoryId ?? randomUuid(size => runtime.random.bytes(size));

  const now = (): number => clock.wallMs();
  if (isMetadataDirectory && config.processRoles.has('controller')) {
    const voters = firstVoters(config, options.initialVoters, directoryId);
    const metadataDirectory = join(directory, METADATA_DIRECTORY);
    disk.makeDirectorySync(metadataDirectory);
    const header = { lastContainedLogTimestamp: now(), kraftVersion: levels.kraftVersion, voters };
    const records = [...featureLevelRecords(levels.records), ...(options.credentials ?? [])];
    disk.replaceFileSync(
      join(metadataDirectory, FIRST_SNAPSHOT_FILE),
      encodeSnapshot(0, header, [records.map(encodeMetadataRecord)], now),
    );
  }
  const properties: MetaProperties = { clusterId: options.clusterId, nodeId: config.nodeId, directoryId };
  writeMetaProperties(disk, directory, properties);
}

function firstVoters(
  config: KafkaConfig,
  initialVoters: InitialVoters,
  directoryId: Uuid,
): VoterSet | undefined {
  const name = config.controllerListenerNames[0]!;
  const versions = { minKRaftVersion: 0, maxKRaftVersion: 1 };
  if (initialVoters.kind === 'standalone') {
    const endpoints = config.advertisedControllerListeners.map(({ listenerName, host, port }) => ({
      name: listenerName,
      host,
      port,
    }));
    return new VoterSet([{ id: config.nodeId, directoryId, endpoints, ...versions }]);
  }
  if (initialVoters.kind === 'listed') {
    const voters = initialVoters.voters.map(
      ({ id, host, port, directoryId }): VoterNode => ({
        id,
        directoryId,
        endpoints: [{ name, host, port }],
        ...versions,
      }),
    );
    return new VoterSet(voters);
  }
  return undefined;
}
