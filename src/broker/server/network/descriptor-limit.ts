import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Disk, Runtime } from '../../../common/runtime/runtime.ts';

const LIMITS_FILE = '/proc/self/limits';

/**
 * How many files and sockets this process may have open; `undefined` where the system does not say so in Linux's way.
 * Connections must leave some of them: a log file that cannot be opened takes its log directory offline.
 */
export function descriptorLimit(disk: Disk): number | undefined {
  if (disk.statSync(LIMITS_FILE) === undefined) return undefined;
  return parseDescriptorLimit(disk.readFileSync(LIMITS_FILE).toString('latin1'));
}

/** The descriptors that a node holds in reserve, for files that must open when all others are taken. */
export const SPARE_DESCRIPTORS = 16;
/** The descriptors of removed files that wait for their close. A low or unknown limit spares none. */
export const lateFreesMax = (limit = 0): number => (limit >= 8_192 ? 64 : 0);
/** The standard streams, the event loop, name look-ups, and small files that are read in one call. */
const PROCESS_DESCRIPTORS = 32;
/** The 16 open files of the metadata log, and its snapshots. */
const METADATA_DESCRIPTORS = 24;
/** Each worker thread has an event loop of its own. */
const DESCRIPTORS_PER_WORKER = 4;
/** The segment that is read, the four files of the new one, and their directory. */
const DESCRIPTORS_PER_CLEANER = 6;
/** The listener for metrics and its 32 connections. */
const METRICS_DESCRIPTORS = 33;
/** The downloads from the tier, its listings, and the copies of the backup. */
const TIER_DESCRIPTORS = 48;
/** An upload to a directory has its file open twice. */
const DESCRIPTORS_PER_COPIER = 2;

/** A partition in use has about four: its active segment with two indexes, and a segment for readers that lag. */
const LOG_FILES_MAX = 8_192;
const LOG_FILES_IF_LIMIT_UNKNOWN = 512;
/** The logs get this many descriptors even if it is more than their seventh, up to a quarter of the limit. */
const LOG_DESCRIPTORS_WANTED = 320;
/** Room for the running operations, so that they do not take descriptors from the files that are kept open. */
const RUNNING_DESCRIPTORS = 16;
/** The most connections above the limits that may be open until their first request shows whether they are nodes. */
export const SURPLUS_MAX = 64;
/** No share is smaller, so that a node works with a limit that is too low for it. */
const SHARE_MIN = 16;

export type NodeRole = 'broker' | 'controller';

/** The descriptors of the listeners of one role. */
export interface ConnectionShare {
  readonly connections: number;
  /** See {@link SURPLUS_MAX}. */
  readonly surplus: number;
}

/** The division of a process's limit of open files. Without a known limit the large shares are infinite. */
export interface DescriptorShares extends Readonly<Record<NodeRole, ConnectionShare>> {
  /** The process itself, the metadata log, workers, the cleaner, metrics, the tier, and the spare descriptors. */
  readonly fixed: number;
  /** All files of the logs, with those of waiting operations and those that `sendfile` reads. */
  readonly logs: number;
  /** Left free for the connections that this node opens: about ten to each other broker. */
  readonly peers: number;
}

/** Divides the descriptors of the process among all their users. Connections of clients get the remainder. */
export function descriptorShares(runtime: Runtime, config: KafkaConfig): DescriptorShares {
  const limit = descriptorLimit(runtime.disk);
  if (limit === undefined) return UNLIMITED;
  const isBroker = config.processRoles.has('broker');
  const fixed = fixedDescriptors(runtime, config, limit);
  const logs = isBroker ? logDescriptorsMax(runtime.disk) : 0;
  const sockets = limit - fixed - logs;
  const peers = share(Math.max(sockets / 32, Math.min(64, sockets / 8)));
  const shares = { fixed, logs, peers };
  if (!isBroker) return { ...shares, broker: NO_CONNECTIONS, controller: connectionShare(sockets - peers) };
  // Mostly nodes connect to a controller, so beside a broker it needs about as much as `peers`.
  const controller = config.processRoles.has('controller')
    ? { connections: peers, surplus: surplusOf(peers) }
    : NO_CONNECTIONS;
  const left = sockets - peers - controller.connections - controller.surplus;
  return { ...shares, broker: connectionShare(left), controller };
}

/** {@link DescriptorShares.logs} of a broker. It depends on no key, so it never changes while the broker runs. */
export function logDescriptorsMax(disk: Disk): number {
  const limit = descriptorLimit(disk) ?? Number.POSITIVE_INFINITY;
  return share(Math.max(limit / 7, Math.min(LOG_DESCRIPTORS_WANTED, limit / 4)));
}

/** The part of {@link logDescriptorsMax} that stays open between uses. */
export function openLogFilesMax(disk: Disk): number {
  const logs = logDescriptorsMax(disk);
  if (logs === Number.POSITIVE_INFINITY) return LOG_FILES_IF_LIMIT_UNKNOWN;
  return Math.min(LOG_FILES_MAX, logs - Math.min(RUNNING_DESCRIPTORS, Math.floor(logs / 4)));
}

const NO_CONNECTIONS: ConnectionShare = { connections: 0, surplus: 0 };
const ANY_CONNECTIONS: ConnectionShare = { connections: Number.POSITIVE_INFINITY, surplus: SURPLUS_MAX };
const UNLIMITED: DescriptorShares = {
  fixed: 0,
  logs: Number.POSITIVE_INFINITY,
  peers: Number.POSITIVE_INFINITY,
  broker: ANY_CONNECTIONS,
  controller: ANY_CONNECTIONS,
};

function fixedDescriptors({ disk, executor }: Runtime, config: KafkaConfig, limit: number): number {
  // Workers start on demand. A machine with many cores rarely starts all, and must not lose its connections to them.
  const workers = Math.min((executor.threadsMax ?? 0) * DESCRIPTORS_PER_WORKER, Math.floor(limit / 8));
  const listeners = config.listeners.length + config.bootstrapListeners.length;
  // Each directory has a lock, and each thread of the pool may have a directory open for an fsync.
  const directories = config.logDirs.length + 1 + disk.parallelOperations;
  const metrics = config.metricsListener === undefined ? 0 : METRICS_DESCRIPTORS;
  const node =
    PROCESS_DESCRIPTORS +
    SPARE_DESCRIPTORS +
    METADATA_DESCRIPTORS +
    listeners +
    directories +
    metrics +
    lateFreesMax(limit);
  if (!config.processRoles.has('broker')) return node;
  return (
    node + workers + config.int('log.cleaner.threads') * DESCRIPTORS_PER_CLEANER + tierDescriptors(config)
  );
}

function tierDescriptors(config: KafkaConfig): number {
  if (!config.boolean('remote.log.storage.system.enable')) return 0;
  const copiers = config.int('remote.log.manager.copier.thread.pool.size');
  const expirers = config.int('remote.log.manager.expiration.thread.pool.size');
  return TIER_DESCRIPTORS + copiers * DESCRIPTORS_PER_COPIER + expirers;
}

function share(descriptors: number): number {
  return Math.max(SHARE_MIN, Math.floor(descriptors));
}

function surplusOf(descriptors: number): number {
  return Math.min(SURPLUS_MAX, Math.floor(share(descriptors) / 4));
}

function connectionShare(descriptors: number): ConnectionShare {
  const surplus = surplusOf(descriptors);
  return { connections: share(descriptors - surplus), surplus };
}

/** The soft limit of open files in the text of `/proc/<pid>/limits`; `undefined` if there is none. */
export function parseDescriptorLimit(text: string): number | undefined {
  const soft = /^Max open files\s+(\d+)\s/m.exec(text)?.[1];
  return soft === undefined ? undefined : Number(soft);
}
