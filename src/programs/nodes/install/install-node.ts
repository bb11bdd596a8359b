import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Administration } from '../../../common/runtime/administration.ts';
import { configInput, loadConfig } from '../configuration-files.ts';
import { whyUndecided } from '../format/quorum-survey.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import type { NodeContext } from '../node-context.ts';
import { advertisedHostsOf, readBundle } from '../bundle/bundle.ts';
import {
  askControllers,
  BACKUP_FOUND,
  firstStartOf,
  formatDirectories,
  hasBackup,
  identityOf,
  ownDirectories,
} from './first-format.ts';
import { formatFurtherBrokers, furtherDirectories } from './further-brokers.ts';
import { type Installation, succeed } from './installation.ts';
import {
  CONFIGURATION_FILE,
  CONFIGURATION_PATH,
  INSTALLED_BUNDLE,
  SERVICE,
  STATE_DIRECTORY,
} from '../layout.ts';
import { checkMounts, judge } from './machine-checks.ts';
import { mergedFiles, presentContent } from './placed-files.ts';
import { isReady, awaitReadiness } from './readiness.ts';
import { serviceAccount, serviceEnvironment, startService, unitProperty } from './service.ts';
import { removeWaitingUnit, startWaitingUnit, WAITING_UNIT } from './waiting-unit.ts';
import { isNodeRunning, type Setup, setUpMachine } from './machine-setup.ts';
import { withStagedFiles } from './staged-files.ts';
import { handOverDirectories } from './data-directories.ts';
import { inspectKafkaConfig } from '../../../common/config/loader/config-loader.ts';

const SURVEY_MS = 4_000;
const UNCHANGED: Setup = { keys: [], files: [], needsRestart: false };

export interface InstallOptions {
  /** Default: the bundle that was installed last. */
  readonly bundle: string | undefined;
  /** The checks whose problems count as warnings. */
  readonly ignored: readonly string[];
  /** Whether the node is formatted and started. */
  readonly starts: boolean;
  /** Whether the changes are only checked and printed. */
  readonly isDryRun: boolean;
  /** The number of brokers that `odradek host start` runs here by default. */
  readonly cores: number;
  readonly timeoutMs: number;
  /** Given if this process is {@link WAITING_UNIT}, which waits for the other machines without a limit. */
  readonly waitingLog: Logger | undefined;
}

export interface InstallResult extends Setup {
  readonly nodeId: number;
  /**
   * - `checked`: nothing was changed, as asked.
   * - `placed`: the node was neither formatted nor started, as asked.
   * - `waiting`: the node starts, or gets ready, by itself when the other controllers answer.
   * - `started`: nobody has waited for the node.
   */
  readonly state: 'checked' | 'placed' | 'waiting' | 'started' | 'ready';
  readonly waitsFor: readonly string[];
  readonly changes: readonly string[];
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
  const prepared = await prepare(caller, admin, options.bundle, what => {
    changes.push(what);
    caller.print(what[0]!.toUpperCase() + what.slice(1));
  });
  const { nodeId, setup } = await withStagedFiles(prepared, prepared.files, async (context, path) => {
    const staged = await withConfiguration({ ...prepared, context }, path, options.cores);
    // The waiting unit continues a run that has checked and prepared the machine.
    const setup = options.waitingLog
      ? UNCHANGED
      : await setUpMachine(staged, options.ignored, options.isDryRun);
    return { nodeId: staged.config.nodeId, setup };
  });
  const result = (state: InstallResult['state'], waitsFor: readonly string[] = []): InstallResult => ({
    nodeId,
    state,
    waitsFor,
    changes,
    ...setup,
  });
  if (options.isDryRun) return result('checked');

  const installation = await withConfiguration(prepared, CONFIGURATION_PATH, options.cores);
  const { context, config } = installation;
  const isFormatted = readMetaProperties(context.runtime.disk, config.metadataLogDir) !== undefined;
  if (!(await isNodeRunning(installation))) {
    // A service that fails again and again would take the directories between two tries.
    await succeed(admin, 'systemctl', 'stop', SERVICE);
    await handOverDirectories(installation, false);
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
  // The node may get ready, or open its new addresses, only with the restart.
  if (setup.needsRestart) return result((await isReady(installation)) ? 'ready' : 'started');
  const missing = await awaitReadiness(installation, options.timeoutMs, !isFormatted);
  return result(
    missing.length === 0 ? 'ready' : 'waiting',
    missing.map(address => `${address} does not answer`),
  );
}

/** Reads the bundle, and what the machine has now. It changes nothing. */
async function prepare(
  caller: NodeContext,
  admin: Administration,
  path: string | undefined,
  changed: Installation['changed'],
) {
  const { disk } = caller.runtime;
  const account = await serviceAccount(admin);
  const previous = disk.statSync(INSTALLED_BUNDLE) && readBundle(caller, INSTALLED_BUNDLE);
  const bundle = path === undefined ? previous : readBundle(caller, path);
  if (bundle === undefined)
    throw new ToolError(
      "no node is installed here yet. Name this machine's bundle, which 'odradek cluster init' makes",
    );
  const environment = await serviceEnvironment(admin, disk);
  const context: NodeContext = { ...caller, workingDirectory: STATE_DIRECTORY, environment };
  const files = mergedFiles(context, bundle, previous);
  const [installed] = [
    presentContent(context, CONFIGURATION_PATH),
    previous?.files.get(CONFIGURATION_FILE),
  ].flatMap(
    bytes => (bytes && inspectKafkaConfig(configInput(context, CONFIGURATION_PATH, [], bytes)).config) ?? [],
  );
  return { context, admin, account, bundle, previous, files, installed, changed };
}

/** Loads the file `configuration` as the service will see it. */
async function withConfiguration(
  prepared: Awaited<ReturnType<typeof prepare>>,
  configuration: string,
  cores: number,
): Promise<Installation> {
  const { config } = loadConfig(prepared.context, configuration);
  const host = prepared.bundle.host ?? advertisedHostsOf(config)[0]!;
  const installation = { ...prepared, configuration, config, host, directories: directoriesOf(config) };
  return {
    ...installation,
    directories: [...directoriesOf(config), ...(await furtherDirectories(installation, cores))],
  };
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
    return [...verdict.peers.flatMap(whyUndecided), ...(hasRun ? [BACKUP_FOUND] : [])];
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
