import { join } from 'node:path';
import { interBrokerListenerOf } from '../../nodes/node-client.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import {
  META_PROPERTIES_FILE,
  readMetaProperties,
  writeMetaProperties,
} from '../../../broker/log/directories/meta-properties.ts';
import { LOCK_FILE } from '../../../broker/log/format/log-file-names.ts';
import type { VoterEndpoint } from '../../../broker/raft/voter-set.ts';
import { type Disk, type DiskLock, LockedError } from '../../../common/runtime/runtime.ts';
import { RESTORE_MARKER } from '../../../broker/quorum/metadata-log-names.ts';
import { inUseError } from '../../nodes/format/storage-errors.ts';
import type { SupervisedNode } from '../../nodes/supervised-node.ts';

/** An empty directory may have these. The `.tmp` files are from an interrupted first step. */
const NO_DATA: ReadonlySet<string> = new Set([
  LOCK_FILE,
  'lost+found',
  RESTORE_MARKER,
  `${RESTORE_MARKER}.tmp`,
  `${META_PROPERTIES_FILE}.tmp`,
]);

/** The lock has further files, whose names begin with its own. */
function isData(name: string): boolean {
  return !NO_DATA.has(name) && !name.startsWith(`${LOCK_FILE}.`);
}

/** A node of the restored cluster. */
export interface NewNode {
  readonly nodeId: number;
  readonly isBroker: boolean;
  readonly rack: string | null;
  readonly host: string;
  /** The node id and the listeners. They tell this restored cluster from another one. */
  readonly addresses: string;
  readonly logDirs: readonly string[];
  readonly metadataLogDir: string;
  /** Set for a controller of a quorum that keeps its voters in the metadata log. */
  readonly voterEndpoints: readonly VoterEndpoint[] | undefined;
}

/** Throws {@link ToolError} unless the configurations make a whole cluster. */
export function newNodesOf(nodes: readonly SupervisedNode[]): NewNode[] {
  const controllers = nodes.filter(({ config }) => config.processRoles.has('controller'));
  const ids = controllers.map(({ config }) => config.nodeId);
  for (const { path, config } of nodes) {
    const { quorumVoters, quorumBootstrapServers } = config;
    const lacksVoter = quorumVoters.some(({ nodeId }) => !ids.includes(nodeId));
    if (lacksVoter || Math.max(1, quorumBootstrapServers.length) > controllers.length) {
      throw new ToolError(
        `${path} names controllers whose files are not given. Give the files of all nodes of the new cluster, and ` +
          'choose the nodes of this machine with --node',
      );
    }
  }
  const voters = controllers.filter(({ config }) => config.quorumVoters.length === 0);
  const addresses = voters.map(({ config }) => formatHostAndPort(config.advertisedControllerListeners[0]!));
  const twice = addresses.findIndex((address, index) => addresses.indexOf(address) < index);
  if (twice >= 0) {
    throw new ToolError(
      `${voters[twice]!.path}: another controller also has the address ${addresses[twice]}. Give each controller ` +
        'listener its own host in advertised.listeners',
    );
  }
  return nodes.map(({ config }) => {
    const isVoter = config.processRoles.has('controller') && config.quorumVoters.length === 0;
    const isBroker = config.processRoles.has('broker');
    const listeners = config.advertisedControllerListeners;
    return {
      nodeId: config.nodeId,
      isBroker,
      rack: config.optionalString('broker.rack'),
      host: isBroker ? interBrokerListenerOf(config).host : '',
      addresses: `${config.nodeId} ${config.text('listeners')} ${config.text('advertised.listeners')} ${config.quorumVoters.map(formatHostAndPort)}`,
      logDirs: isBroker ? config.logDirs : [],
      metadataLogDir: config.metadataLogDir,
      voterEndpoints: isVoter
        ? listeners.map(({ listenerName, host, port }) => ({ name: listenerName, host, port }))
        : undefined,
    };
  });
}

/**
 * The directories of a node during its restore.
 *
 *     1. lock them; refuse any that has data, unless that is from an unfinished restore
 *     2. remove the data of the unfinished restore
 *     3. write the marker with the new cluster id, then meta.properties     from here on, the node refuses to start
 *     4. the caller writes the data
 *     5. flush the file systems, and remove the marker
 *
 * Steps 2 and 3 run twice. The first run uses random ids, because the real ids are known only after the store is read.
 * Without it a start after an early failure would format the empty directories, and serve an empty cluster.
 */
export class NodeDirectories {
  readonly node: NewNode;
  private readonly disk: Disk;
  private readonly paths: readonly string[];
  private readonly marker: string;
  private readonly locks: DiskLock[] = [];

  constructor(disk: Disk, node: NewNode) {
    this.disk = disk;
    this.node = node;
    this.paths = [...new Set([node.metadataLogDir, ...node.logDirs])];
    this.marker = join(node.metadataLogDir, RESTORE_MARKER);
  }

  /** Throws {@link ToolError} if a directory is in use or holds data. */
  lock(): void {
    const { disk } = this;
    const unfinished = disk.statSync(this.marker) && disk.readFileSync(this.marker).toString('utf8');
    for (const path of this.paths) {
      disk.makeDirectorySync(path);
      try {
        this.locks.push(disk.lockSync(join(path, LOCK_FILE)));
      } catch (error) {
        throw error instanceof LockedError ? inUseError(error) : error;
      }
      const [name] = this.dataIn(path);
      if (name === undefined || (unfinished && readMetaProperties(disk, path)?.clusterId === unfinished))
        continue;
      throw new ToolError(
        `${path} is not empty: it has ${name}. A restore replaces nothing. Move the directory away, or name an empty ` +
          `one. If node ${this.node.nodeId} is restored already, choose the other nodes with --node`,
      );
    }
  }

  async begin(clusterId: string, directoryIdOf: (path: string) => Uuid): Promise<void> {
    const { disk } = this;
    for (const path of this.paths) {
      // meta.properties goes last: it shows the next attempt that the rest may be removed.
      const names = this.dataIn(path).filter(name => name !== META_PROPERTIES_FILE);
      for (const name of [...names, META_PROPERTIES_FILE]) await disk.removeTree(join(path, name));
      await disk.syncDirectory(path);
    }
    disk.replaceFileSync(this.marker, Buffer.from(clusterId));
    for (const path of this.paths)
      writeMetaProperties(disk, path, {
        clusterId,
        nodeId: this.node.nodeId,
        directoryId: directoryIdOf(path),
      });
  }

  /** Makes all files durable, with one call for each file system where the system has one. */
  async flush(): Promise<void> {
    if (this.disk.syncFileSystems?.(this.paths)) return;
    for (const path of this.paths) await this.syncTree(path);
  }

  finish(): void {
    this.disk.removeFileSync(this.marker);
    this.disk.syncDirectorySync(this.node.metadataLogDir);
  }

  unlock(): void {
    for (const lock of this.locks.splice(0)) lock.release();
  }

  /** The directory of the metadata log may contain a log directory, which is no data by itself. */
  private dataIn(path: string): string[] {
    const names = this.disk.readDirectorySync(path).map(({ name }) => name);
    return names.filter(name => isData(name) && !this.paths.includes(join(path, name))).sort();
  }

  private async syncTree(path: string): Promise<void> {
    for (const { name, isDirectory } of this.disk.readDirectorySync(path)) {
      if (!isData(name)) continue;
      if (isDirectory) await this.syncTree(join(path, name));
      else {
        const file = await this.disk.open(join(path, name), 'existing');
        await file.sync().finally(() => file.close());
      }
    }
    await this.disk.syncDirectory(path);
  }
}
