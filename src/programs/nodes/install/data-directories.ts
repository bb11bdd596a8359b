import { dirname, join } from 'node:path';
import { META_PROPERTIES_FILE } from '../../../broker/log/directories/meta-properties.ts';
import {
  offsetFromFileName,
  PARTITION_METADATA,
  parseLogDirectoryName,
} from '../../../broker/log/format/log-file-names.ts';
import { findUnownedData } from '../../../broker/membership/unowned-data.ts';
import { METADATA_DIRECTORY } from '../../../broker/quorum/metadata-log-names.ts';
import { chunksOf } from '../../../common/base/collections/lists.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import { formattedIndexes } from '../host/host-plan.ts';
import { isWithin, SERVICE, STATE_DIRECTORY } from '../layout.ts';
import { attempt, type Installation, succeed } from './installation.ts';
import type { Finding } from './machine-checks.ts';
import { Mounts } from './mounts.ts';
import { mountPointsOfDropIn } from './service.ts';

/** The entries that a node or Apache Kafka makes in a log directory, beside those of partitions. */
const USUAL_ENTRIES = [
  /^(meta\.properties|spare-room|used-log-dirs|remote-log-index-cache|journal-[0-9a-f]{16}-|\.lock|\.host|\.kafka_)/,
  /[-.](checkpoint(\.tmp)?|unfinished|formatted)$/,
];
const OF_FILE_SYSTEMS = ['lost+found', '.snapshot'];
const PATHS_PER_COMMAND = 500;

/** The names in a directory that are no part of a log directory. `directories` are all those of the machine's nodes. */
export function foreignEntries(disk: Disk, directory: string, directories: readonly string[]): string[] {
  if (disk.statSync(directory) === undefined) return [];
  const isOfLog = (name: string): boolean =>
    name === PARTITION_METADATA || offsetFromFileName(name) !== undefined;
  const foreign = disk.readDirectorySync(directory).filter(({ name, isDirectory }) => {
    const path = join(directory, name);
    if (
      USUAL_ENTRIES.some(each => each.test(name)) ||
      OF_FILE_SYSTEMS.includes(name) ||
      name.startsWith(METADATA_DIRECTORY) ||
      directories.some(each => isWithin(each, path))
    )
      return false;
    if (!isDirectory || parseLogDirectoryName(name) === undefined) return true;
    // A folder such as postgres-15 has the name of a partition too.
    const inside = disk.readDirectorySync(path);
    return inside.length > 0 && !inside.some(each => isOfLog(each.name));
  });
  return foreign.map(({ name }) => name).sort();
}

function isFormatted(disk: Disk, directory: string): boolean {
  return disk.statSync(join(directory, META_PROPERTIES_FILE)) !== undefined;
}

/** Checks that the node takes no directory of another program, and leaves none of its data behind. */
export function checkDirectories(installation: Installation, isRunning: boolean): Finding[] {
  const { context, directories } = installation;
  const { disk } = context.runtime;
  const findings = directories.flatMap((path): Finding[] => {
    const foreign = attempt(() => (isFormatted(disk, path) ? [] : foreignEntries(disk, path, directories)));
    if (foreign === undefined)
      return [
        {
          check: 'data',
          message: `${path} cannot be read as a directory. Repair its disk, or take it out of log.dirs`,
        },
      ];
    if (foreign.length === 0) return [];
    const message =
      `${path} has files that are not the node's: ${someOf(foreign)}. A log directory belongs to the node alone, so ` +
      `name a new folder in log.dirs, such as ${join(path, SERVICE)}`;
    return [{ check: 'paths', message }];
  });
  return [
    ...findings,
    ...checkMetadataLog(installation, isRunning),
    ...checkLeftReplicas(installation, isRunning),
  ];
}

/** With an empty directory in the place of its metadata log, a node would be formatted anew. */
function checkMetadataLog(
  { context, admin, config, installed }: Installation,
  isRunning: boolean,
): Finding[] {
  const hasLog = (path: string) => attempt(() => findUnownedData(context.runtime.disk, path))?.hasMetadataLog;
  const to = config.metadataLogDir;
  const before = installed?.metadataLogDir ?? to;
  // A copy that was made while the node ran lacks its newest votes.
  const candidates = hasLog(to) ? (isRunning ? [before] : []) : [before, ...config.logDirs];
  const from = candidates.find(path => admin.realPath(path) !== admin.realPath(to) && hasLog(path));
  if (from === undefined) return [];
  const message = `the metadata log is in ${from}, and the node would look for it in ${to}. Keep ${from} first in log.dirs, or name it in metadata.log.dir`;
  return [{ check: 'paths', message }];
}

function checkLeftReplicas(
  { context, admin, config, installed }: Installation,
  isRunning: boolean,
): Finding[] {
  if (installed === undefined) return [];
  const { disk } = context.runtime;
  const dataIn = (path: string) => attempt(() => findUnownedData(disk, path));
  const kept = config.logDirs.map(path => admin.realPath(path));
  const findings: Finding[] = [];
  const suffixes = (attempt(() => formattedIndexes(disk, installed)) ?? []).flatMap(index =>
    index > 0 ? `-${installed.nodeId + index}` : [],
  );
  const dropped = installed.logDirs.filter(path => !kept.includes(admin.realPath(path)));
  // A copy that was made while the node ran lacks the newest records.
  const copied = new Set(isRunning ? [] : config.logDirs.flatMap(path => dataIn(path)?.partitions ?? []));
  for (const suffix of ['', ...suffixes]) {
    for (const path of dropped.map(each => each + suffix)) {
      const left = dataIn(path)?.partitions.filter(name => suffix !== '' || !copied.has(name)) ?? [];
      if (left.length === 0) continue;
      const message =
        `${path} would leave log.dirs, and has the replicas ${someOf(left)}. First drain and stop the node, and move ` +
        'the folders of all partitions to a log directory that stays';
      findings.push({ check: 'data', message });
    }
  }
  return findings;
}

/**
 * Creates the directories of the nodes, and gives them to the service. Root owns a new mount point and the files that
 * its commands have made, and a disk of another machine may have other ids. The directories that a running node uses
 * stay as they are. A new one must exist before the next start, because systemd makes only those writable.
 */
export async function handOverDirectories(installation: Installation, isRunning: boolean): Promise<void> {
  const { context, admin, account, directories, changed } = installation;
  const { disk } = context.runtime;
  const mounts = Mounts.read(disk);
  const isNew = (path: string): boolean =>
    attempt(() => isFormatted(disk, path)) === false &&
    mounts.missingAbove(admin.realPath(path), mountPointsOfDropIn(disk)) === undefined;
  // The service creates a folder on its own disk when it formats it.
  const isLeftToService = (path: string): boolean =>
    disk.statSync(path) === undefined &&
    isWithin(dirname(path), STATE_DIRECTORY) &&
    (admin.ownershipOf(dirname(path))?.uid === account.uid || isLeftToService(dirname(path)));
  const owner = `${account.uid}:${account.gid}`;
  for (const path of isRunning ? directories.filter(isNew) : [STATE_DIRECTORY, ...directories]) {
    if (isLeftToService(path)) continue;
    // Unlike mkdir, this lets the service pass the parents that it creates, whatever the umask is.
    if (disk.statSync(path) === undefined) await succeed(admin, 'install', '--directory', '--mode=750', path);
    const real = admin.realPath(path);
    const { uid, gid } = admin.ownershipOf(real)!;
    let hasChanged = uid !== account.uid || gid !== account.gid;
    const others = ['(', '!', '-uid', `${account.uid}`, '-o', '!', '-gid', `${account.gid}`, ')'];
    for (const some of chunksOf(
      ownEntries(installation, path).map(name => join(real, name)),
      PATHS_PER_COMMAND,
    )) {
      if ((await succeed(admin, 'find', ...some, ...others, '-print', '-quit')) === '') continue;
      await succeed(admin, 'chown', '--recursive', '--no-dereference', owner, ...some);
      hasChanged = true;
    }
    if (hasChanged) {
      await succeed(admin, 'chown', owner, real);
      changed(`gave ${path} to the user ${account.name}`);
    }
    if ((await admin.as(account, () => attempt(() => disk.readDirectorySync(path)))) === undefined)
      throw new ToolError(
        `the user ${account.name} cannot enter ${path}. Give it the permission x on each folder above it`,
      );
  }
}

/** The entries of a directory that the service must own. Foreign files in a log directory keep their owner. */
function ownEntries({ context, admin, account, directories }: Installation, path: string): string[] {
  const { disk } = context.runtime;
  const names = disk.readDirectorySync(path).map(({ name }) => name);
  // systemd would give the whole state directory to the service, if that has another owner.
  if (!directories.includes(path)) return admin.ownershipOf(path)?.uid === account.uid ? [] : names;
  const foreign = new Set([...foreignEntries(disk, path, []), ...OF_FILE_SYSTEMS]);
  return names.filter(name => !foreign.has(name));
}
