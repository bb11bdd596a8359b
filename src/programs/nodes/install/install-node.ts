import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Administration } from '../../../common/runtime/administration.ts';
import { parsedConfiguration } from '../configuration-files.ts';
import { obstacleOf } from '../format/quorum-survey.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import type { NodeContext } from '../node-context.ts';
import { CONFIGURATION_FILE, readBundle } from '../security/bundle.ts';
import {
  askControllers,
  BACKUP_FOUND,
  firstStartOf,
  formatDirectories,
  hasBackup,
  identityOf,
  ownDirectories,
} from './first-format.ts';
import { formatFurtherBrokers } from './further-brokers.ts';
import { type Installation, succeed } from './installation.ts';
import { CONFIGURATION_PATH, DROP_IN, INSTALLED_BUNDLE, SERVICE, STATE_DIRECTORY } from './layout.ts';
import { checkMachine, checkMounts, type Finding, storeDirectoryOf } from './machine-checks.ts';
import { isWithin, Mounts } from './mounts.ts';
import { mergedFiles, place, placeFiles } from './placed-files.ts';
import { awaitReadiness } from './readiness.ts';
import {
  dropInText,
  runs,
  serviceAccount,
  serviceEnvironment,
  startService,
  unitProperty,
} from './service.ts';
import { checkStoreAccess, prepareStoreDirectory } from './store-access.ts';
import { removeWaitingUnit, startWaitingUnit, stopWaitingUnit, WAITING_UNIT } from './waiting-unit.ts';

const SURVEY_MS = 4_000;

export interface InstallOptions {
  /** Default: the bundle that was installed last. */
  readonly bundle: string | undefined;
  /** The checks whose problems count as warnings. */
  readonly ignored: readonly string[];
  /** Whether the node is formatted and started. */
  readonly starts: boolean;
  readonly timeoutMs: number;
  /** Given if this process is {@link WAITING_UNIT}, which waits for the other machines without a limit. */
  readonly waitingLog: Logger | undefined;
}

export interface InstallResult {
  readonly nodeId: number;
  /**
   * - `placed`: the node was neither formatted nor started, as asked.
   * - `waiting`: the node starts, or gets ready, by itself when the other controllers answer.
   * - `started`: nobody has waited for the node.
   */
  readonly state: 'placed' | 'waiting' | 'started' | 'ready';
  readonly waitsFor: readonly string[];
  readonly changes: readonly string[];
  /** Whether this run has changed a setting that the running node takes only at its next start. */
  readonly needsRestart: boolean;
}

/**
 * Makes this machine the node of a bundle. Each step does only what is missing, so the whole can be repeated at any
 * point. A running node is never stopped. Throws {@link ToolError}, and the errors of {@link formatDirectories}.
 */
export async function installNode(
  caller: NodeContext,
  admin: Administration,
  options: InstallOptions,
): Promise<InstallResult> {
  const changes: string[] = [];
  const { installation, files } = await prepare(caller, admin, options.bundle, what => {
    changes.push(what);
    caller.print(what[0]!.toUpperCase() + what.slice(1));
  });
  const { context, config } = installation;
  const isFormatted = readMetaProperties(context.runtime.disk, config.metadataLogDir) !== undefined;
  // The waiting unit continues a run that has checked and prepared the machine.
  const needsRestart =
    options.waitingLog === undefined && (await setUp(installation, files, options.ignored));
  const result = (state: InstallResult['state'], waitsFor: readonly string[] = []): InstallResult => ({
    nodeId: config.nodeId,
    state,
    waitsFor,
    changes,
    needsRestart,
  });

  if (!(await isNodeRunning(installation))) {
    // A service that fails again and again would take the directories between two tries.
    await succeed(admin, 'systemctl', 'stop', SERVICE);
    await handOverDirectories(installation);
    const obstacles = options.starts ? await formatIfDecided(installation, options) : undefined;
    if (obstacles !== undefined) {
      await startWaitingUnit(installation, options.ignored);
      return result('waiting', obstacles);
    }
    if (options.starts)
      await formatFurtherBrokers(installation, broker => requireMounts(broker, options.ignored));
  }
  await enableService(installation);
  await removeWaitingUnit(installation);
  if (!options.starts) return result('placed');
  if (!(await isNodeRunning(installation))) {
    await startService(admin);
    installation.changed(`started ${SERVICE}.service`);
  }
  if (options.waitingLog !== undefined) return result('started');
  const missing = await awaitReadiness(installation, options.timeoutMs, !isFormatted);
  return result(
    missing.length === 0 ? 'ready' : 'waiting',
    missing.map(address => `${address} does not answer`),
  );
}

/** Checks the machine, and gives it its files and its store. Resolves to whether a running node needs a restart. */
async function setUp(
  installation: Installation,
  files: ReadonlyMap<string, string>,
  ignored: readonly string[],
): Promise<boolean> {
  const { context, admin, config } = installation;
  // The waiting unit may start the node and end at any moment.
  const isWaiting = await runs(admin, WAITING_UNIT);
  const isRunning = await isNodeRunning(installation);
  judge(context, await checkMachine(installation, isRunning || isWaiting), ignored);
  if (!ownDirectories(installation).has(config.metadataLogDir) && isRunning) {
    throw new ToolError(
      `the node runs, but ${config.metadataLogDir} is not formatted. Stop it first: systemctl stop ${SERVICE}`,
    );
  }
  const hasNewConfiguration = placeFiles(installation, files);
  const hasNewUnit = await placeDropIn(installation);
  await prepareStoreDirectory(installation);
  judge(context, await checkStoreAccess(installation), ignored);
  if (isWaiting) await stopWaitingUnit(admin);
  return (hasNewConfiguration || hasNewUnit) && (await isNodeRunning(installation));
}

/** Reads the bundle, and the configuration as the service will see it. It changes nothing. */
async function prepare(
  caller: NodeContext,
  admin: Administration,
  path: string | undefined,
  changed: Installation['changed'],
): Promise<{ installation: Installation; files: Map<string, string> }> {
  const { disk } = caller.runtime;
  const account = await serviceAccount(admin);
  const previous = disk.statSync(INSTALLED_BUNDLE) && readBundle(caller, INSTALLED_BUNDLE);
  const bundle = path === undefined ? previous : readBundle(caller, path);
  if (bundle === undefined)
    throw new ToolError(
      "no node is installed here yet. Name this machine's bundle, which 'odradek cluster init' makes",
    );
  const environment = await serviceEnvironment(admin, disk);
  const context = { ...caller, workingDirectory: STATE_DIRECTORY, environment };
  const files = mergedFiles(context, bundle, previous);
  const config = parsedConfiguration(context, CONFIGURATION_PATH, files.get(CONFIGURATION_FILE)!);
  return { installation: { context, admin, account, bundle, previous, config, changed }, files };
}

/** A long recovery counts as running. A start on an empty disk does not, because it is about to fail. */
async function isNodeRunning({ context, admin, config }: Installation): Promise<boolean> {
  if (readMetaProperties(context.runtime.disk, config.metadataLogDir) !== undefined)
    return await runs(admin, SERVICE);
  return (await unitProperty(admin, SERVICE, 'ActiveState')) === 'active';
}

/** Prints the warnings, and throws {@link ToolError} with all problems. */
function judge(context: NodeContext, findings: readonly Finding[], ignored: readonly string[]): void {
  const isProblem = ({ check, isWarning }: Finding): boolean => !isWarning && !ignored.includes(check);
  for (const finding of findings) if (!isProblem(finding)) context.complain(`Warning: ${finding.message}`);
  const problems = findings.filter(isProblem).map(({ check, message }) => `${check}: ${message}`);
  if (problems.length > 0)
    throw new ToolError(`this machine cannot run the node yet:\n${problems.join('\n')}`);
}

/** Returns whether the drop-in has changed. */
async function placeDropIn(installation: Installation): Promise<boolean> {
  const { context, admin, config } = installation;
  const directories = directoriesOf(config).map(path => admin.realPath(path));
  const mounts = Mounts.read(context.runtime.disk);
  const mountPoints = [...new Set(directories.map(path => mounts.holding(path)))].filter(
    point => point !== '/',
  );
  const text = dropInText(directories, storeDirectoryOf(config), mountPoints);
  const hasChanged = place(installation, DROP_IN, text, { uid: 0, gid: 0, mode: 0o644 });
  if (hasChanged || (await unitProperty(admin, SERVICE, 'NeedDaemonReload')) === 'yes')
    await succeed(admin, 'systemctl', 'daemon-reload');
  return hasChanged;
}

/**
 * Gives the node's directories to the service. Root owns a new mount point and the files that its commands have made,
 * and a disk of another machine may have other ids.
 */
async function handOverDirectories({
  context,
  admin,
  account,
  config,
  changed,
}: Installation): Promise<void> {
  const outside = directoriesOf(config).filter(
    path => !isWithin(admin.realPath(path), admin.realPath(STATE_DIRECTORY)),
  );
  for (const path of [STATE_DIRECTORY, ...outside]) {
    context.runtime.disk.makeDirectorySync(path);
    const real = admin.realPath(path);
    const foreign = ['(', '!', '-uid', `${account.uid}`, '-o', '!', '-gid', `${account.gid}`, ')'];
    if ((await succeed(admin, 'find', real, ...foreign, '-print', '-quit')) === '') continue;
    await succeed(admin, 'chown', '--recursive', '--no-dereference', `${account.uid}:${account.gid}`, real);
    changed(`gave ${path} to the user ${account.name}`);
  }
}

/** Call it right before formatting: a long wait or a reboot may have followed the first checks. */
function requireMounts(installation: Installation, ignored: readonly string[]): void {
  const problems = checkMounts(installation).filter(({ isWarning }) => !isWarning);
  judge(installation.context, problems, ignored);
}

/** Formats the empty directories. Resolves to the obstacles if the answers of the others do not allow that yet. */
async function formatIfDecided(
  installation: Installation,
  { ignored, waitingLog }: InstallOptions,
): Promise<string[] | undefined> {
  const { config } = installation;
  const formatted = ownDirectories(installation);
  if (formatted.size === directoriesOf(config).length) return undefined;
  const clusterId = formatted.get(config.metadataLogDir)?.clusterId;
  if (clusterId !== undefined) {
    requireMounts(installation, ignored);
    const kind = config.quorumVoters.length > 0 ? 'fixed' : 'none';
    await formatDirectories(installation, { clusterId, initialVoters: { kind } });
    return undefined;
  }
  const verdict = await askControllers(
    installation,
    waitingLog ? Number.POSITIVE_INFINITY : SURVEY_MS,
    waitingLog,
  );
  const mayBeNew = ['undecided', 'alone', 'new-quorum'].includes(verdict.kind);
  const hasRun = mayBeNew && !ignored.includes('store') && (await hasBackup(installation));
  if (verdict.kind === 'undecided')
    return [...verdict.peers.flatMap(obstacleOf), ...(hasRun ? [BACKUP_FOUND] : [])];
  requireMounts(installation, ignored);
  const first = { ...firstStartOf(installation), hasBackup: hasRun };
  await formatDirectories(installation, identityOf(config, verdict, first));
  return undefined;
}

async function enableService({ admin, changed }: Installation): Promise<void> {
  if ((await unitProperty(admin, SERVICE, 'UnitFileState')) === 'enabled') return;
  await succeed(admin, 'systemctl', 'enable', SERVICE);
  changed(`enabled ${SERVICE}.service`);
}
