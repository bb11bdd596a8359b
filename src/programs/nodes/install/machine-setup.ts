import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { storeDirectoryOf } from '../../../common/config/tier/tier-config.ts';
import { CONFIGURATION_FILE, DROP_IN, HOST_FILE, installedPath, SERVICE } from '../layout.ts';
import { checkConfiguration, checkHistory } from './bundle-checks.ts';
import { checkDirectories, handOverDirectories } from './data-directories.ts';
import { ownDirectories } from './first-format.ts';
import { type Installation, succeed } from './installation.ts';
import { checkMachine, judge } from './machine-checks.ts';
import { Mounts } from './mounts.ts';
import { checkPeers } from './peer-checks.ts';
import { placeFiles, presentContent } from './placed-files.ts';
import { changeLines, type PlannedChanges, plannedChanges } from './planned-changes.ts';
import { dropInText, mountPointsOfDropIn, runs, unitProperty } from './service.ts';
import { checkSameStore, checkStoreAccess, prepareStoreDirectory } from './store-access.ts';
import { stopWaitingUnit, WAITING_UNIT } from './waiting-unit.ts';
import { checkFurtherBrokers, endsHost } from './further-brokers.ts';
import { directoriesOf } from '../format/storage-formatter.ts';

/** Has the id of the service's run whose settings are outdated. */
const RESTART_MARK = `/run/${SERVICE}-needs-restart`;

export interface Setup extends PlannedChanges {
  /** Whether the running node takes a change of this or of an earlier installation only at its next start. */
  readonly needsRestart: boolean;
}

/** Prints what changes, and checks it. Unless `isDryRun`, it then gives the machine its store, directories and files. */
export async function setUpMachine(
  installation: Installation,
  ignored: readonly string[],
  isDryRun: boolean,
): Promise<Setup> {
  const { context, admin, config, previous } = installation;
  // The waiting unit may start the node and end at any moment.
  const isWaiting = await runs(admin, WAITING_UNIT);
  const isRunning = await isNodeRunning(installation);
  const wanted = new Map<string, Buffer | undefined>(
    Array.from(installation.files, ([name, bytes]) => [installedPath(name), bytes]),
  );
  wanted.set(DROP_IN, Buffer.from(dropInOf(installation, isRunning)));
  if (endsHost(installation)) wanted.set(installedPath(HOST_FILE), undefined);
  const planned = plannedChanges(
    wanted,
    path => presentContent(context, path),
    previous?.files.get(CONFIGURATION_FILE),
  );
  if (planned.files.length > 0 && (previous !== undefined || isDryRun))
    for (const line of ['The bundle differs from this machine:', ...changeLines(planned)])
      context.print(line);

  const findings = [
    ...(await checkMachine(installation, isRunning || isWaiting)),
    ...checkHistory(installation),
    ...checkDirectories(installation, isRunning),
    ...checkFurtherBrokers(installation),
    ...(await checkSameStore(installation)),
    ...(await checkConfiguration(installation)),
  ];
  judge(context, findings, ignored);
  const formatted = ownDirectories(installation);
  if (!formatted.has(config.metadataLogDir) && isRunning) {
    throw new ToolError(
      `the node runs, but ${config.metadataLogDir} is not formatted. Stop it first: systemctl stop ${SERVICE}`,
    );
  }
  if (isRunning && planned.files.length > 0)
    judge(context, await checkPeers(installation, planned.keys), ignored);

  if (isDryRun && !isRunning) {
    const empty = directoriesOf(config).filter(path => !formatted.has(path));
    context.print(
      `The node does not run. An installation would ${empty.length > 0 ? `format ${empty.join(', ')}, and ` : ''}start it.`,
    );
  }

  const outdates = planned.files.some(({ needsRestart }) => needsRestart);
  const currentRun = () => unitProperty(admin, SERVICE, 'InvocationID');
  if (!isDryRun) {
    await prepareStoreDirectory(installation);
    judge(context, await checkStoreAccess(installation), ignored);
    if (isWaiting) await stopWaitingUnit(admin);
    if (isRunning) await handOverDirectories(installation, true);
    // The mark comes first, so that the repetition of an interrupted run still asks for the restart.
    if (outdates) context.runtime.disk.replaceFileSync(RESTART_MARK, Buffer.from(await currentRun()));
    placeFiles(installation, wanted);
    if (outdates || (await unitProperty(admin, SERVICE, 'NeedDaemonReload')) === 'yes')
      await succeed(admin, 'systemctl', 'daemon-reload');
  }
  const isOutdated = outdates || presentContent(context, RESTART_MARK)?.toString() === (await currentRun());
  return { ...planned, needsRestart: isOutdated && (await isNodeRunning(installation)) };
}

/** A long recovery counts as running. A start on an empty disk does not, because it is about to fail. */
export async function isNodeRunning({ context, admin, config }: Installation): Promise<boolean> {
  if (readMetaProperties(context.runtime.disk, config.metadataLogDir) !== undefined)
    return await runs(admin, SERVICE);
  return (await unitProperty(admin, SERVICE, 'ActiveState')) === 'active';
}

function dropInOf({ context, admin, config, directories: named }: Installation, isRunning: boolean): string {
  const { disk } = context.runtime;
  const mounts = Mounts.read(disk);
  const directories = named.map(path => admin.realPath(path));
  // A running node gets no directory in the place of a missing disk, so that disk is still expected.
  const points = directories.map(
    path =>
      (isRunning ? mounts.missingAbove(path, mountPointsOfDropIn(disk)) : undefined) ?? mounts.holding(path),
  );
  const store = storeDirectoryOf(config);
  const writableStore = store && writablePathOf(mounts, admin.realPath(store));
  return dropInText(
    directories,
    writableStore,
    [...new Set(points)].filter(point => point !== '/'),
  );
}

/**
 * systemd makes a folder writable by a bind mount, which keeps the old file system when the store is mounted again. A
 * mount point needs none, so the service follows the mounts of the machine there.
 */
function writablePathOf(mounts: Mounts, store: string): string {
  const point = mounts.missingAbove(store) ?? mounts.holding(store);
  return point === '/' ? store : point;
}
