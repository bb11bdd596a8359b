import { memoryPool } from '../../../../common/base/bytes/counted-memory.ts';
import { LimitedLogger, type LogFields, type Logger } from '../../../../common/base/logger.ts';
import { LoggingController } from '../../../../common/base/logging-controller.ts';
import { randomUuid } from '../../../../common/base/uuid.ts';
import { formatConfigMessage } from '../../../../common/config/config-message.ts';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { readMetaProperties } from '../../../../broker/log/directories/meta-properties.ts';
import { returnFreedMemory } from '../../../../common/runtime/node/freed-memory.ts';
import { NodeRuntime, type NodeRuntimeOptions } from '../../../../common/runtime/node/node-runtime.ts';
import { createPinoLogger } from '../../../../common/runtime/node/pino-logger.ts';
import { lateFrees } from '../../../../common/runtime/node/disk/late-frees.ts';
import { spareDescriptors } from '../../../../common/runtime/node/disk/spare-descriptors.ts';
import type { NodeStatus } from '../../../../broker/server/wiring/node-status.ts';
import type { KafkaRaftServer } from '../../../../broker/server/wiring/kafka-raft-server.ts';
import {
  descriptorLimit,
  lateFreesMax,
  SPARE_DESCRIPTORS,
} from '../../../../broker/server/network/descriptor-limit.ts';
import type { Exit } from '../../frame/command.ts';
import { LOG_LEVELS } from './log-options.ts';
import { type LogFormat, SUPERVISED_VARIABLE, type SupervisedNode } from '../../../nodes/supervised-node.ts';
import { loadModules } from '../../../nodes/module-loader.ts';
import { notFormattedError } from '../../../nodes/format/storage-errors.ts';
import { directoriesOf, formatStorage, refuseUnownedData } from '../../../nodes/format/storage-formatter.ts';
import { metadataDirectoryOf } from '../../../nodes/host/host-plan.ts';
import type { loadConfig } from '../../../nodes/configuration-files.ts';
import { hasColors, type ToolContext } from '../../frame/tool-context.ts';
import { receiveStopSignals } from '../../../../common/runtime/node/platform/stop-signals.ts';
import { enlistNode, hasProcDirectory } from '../../../nodes/node-list.ts';
import { ServiceReporter, type StatusChannel } from '../../../nodes/service/service-reporter.ts';
import { startFailure } from '../../../nodes/service/start-failures.ts';
import { refuseDefaultLogDir } from '../../../../broker/membership/default-log-dir.ts';

export { startFailure };

const LOADING: NodeStatus = { phase: 'starting', text: 'starting' };

export interface StartOptions {
  readonly formatIfNew: boolean;
  /** A key of {@link LOG_LEVELS}. */
  readonly logLevel: string;
  readonly logFormat: LogFormat | 'journal';
  /** Gets the status of the node. */
  readonly statusChannel?: StatusChannel | undefined;
  /** Where the configuration comes from, if it is a file. */
  readonly file?: Omit<SupervisedNode, 'config'>;
  /** Replaces the checks and the formatting of empty storage. */
  readonly prepareStorage?: () => Promise<void>;
  /** The last step of the start, while the node already serves. With it, the caller calls {@link logReady}. */
  readonly afterStart?: (server: KafkaRaftServer) => Promise<void>;
}

export function createLogging(
  context: ToolContext,
  { logLevel, logFormat }: Pick<StartOptions, 'logLevel' | 'logFormat'>,
): LoggingController {
  return new LoggingController(
    createPinoLogger({
      terminal: logFormat === 'text',
      journal: logFormat === 'journal',
      colors: hasColors(context),
    }),
    LOG_LEVELS.get(logLevel)!,
  );
}

/** Logs the lines of Apache Kafka's log that Testcontainers and start scripts wait for. */
export function logReady(logger: Logger, nodeId: number): void {
  const asApacheKafka = [
    `[BrokerLifecycleManager id=${nodeId}] Transitioning from RECOVERY to RUNNING`,
    `[KafkaRaftServer nodeId=${nodeId}] Kafka Server started`,
    `[KafkaServer id=${nodeId}] started`,
  ];
  logger.info('ready', { asApacheKafka });
}

/**
 * Calls `end` at SIGTERM and SIGINT, until the returned function is called. Process 1 of a container ignores a signal
 * for which it has no handler.
 */
export function endOnSignals(end: () => void): () => void {
  process.on('SIGTERM', end).on('SIGINT', end);
  return () => void process.off('SIGTERM', end).off('SIGINT', end);
}

/** Starts a node, which then ends the process by itself. Resolves to whether it runs. */
export async function startServer(
  context: ToolContext,
  { config, warnings }: ReturnType<typeof loadConfig>,
  options: StartOptions,
  exit: Exit,
): Promise<boolean> {
  // Set by tests of this project.
  if (context.environment['ODRADEK_OVERWRITE_FREED_MEMORY'] === '1') memoryPool.overwritesFreed = true;
  const logging = createLogging(context, options);
  const logger = logging.root;
  for (const warning of warnings) logger.warn(formatConfigMessage(warning));
  let isStopping = (): boolean => false;
  let status = (): NodeStatus => LOADING;
  const { reporter, done } = reportStatus(context, logger, options.statusChannel, () => status(), exit);
  const releaseSignals = endOnSignals(() => done(0));
  const isSupervised = context.environment[SUPERVISED_VARIABLE] === '1';
  // systemd sends SIGHUP to all processes of a host. The supervisor then stops its brokers one after the other.
  if (isSupervised) process.on('SIGHUP', () => {});
  receiveStopSignals();
  if (!hasProcDirectory(context)) enlist(context, config, options.file?.path, logger);
  try {
    const modules = await loadModules(context.runtime, logger, config, context.workingDirectory);
    await (options.prepareStorage?.() ?? prepareStorage(context, config, logger, options));
    if (!isSupervised && options.file !== undefined)
      await warnOfHost(context, logger, { ...options.file, config });
    // Other commands need not load the server.
    const { KafkaRaftServer } = await import('../../../../broker/server/wiring/kafka-raft-server.ts');
    const { WORKER_TASKS } = await import('../../../../broker/server/wiring/worker-tasks.ts');
    const { requestSpans } = await import('../../../../broker/server/metrics/request-spans.ts');
    const { warnOfMissingAddon } = await import('./missing-addon.ts');
    warnOfMissingAddon(logger);
    const server = new KafkaRaftServer(serverRuntime(logger, WORKER_TASKS), config, logger, {
      logging,
      tracksStatus: reporter !== undefined,
      ...modules,
      spans: await requestSpans(context.runtime.clock, logger, config.nodeId),
    });
    status = () => server.status();
    isStopping = stopOnSignals(server, logger, isSupervised, done);
    releaseSignals();
    process.on('uncaughtException', error => {
      logger.error('an unexpected error', { error });
      exit(1);
    });
    await server.start();
    server.failed.then(error => server.stop().then(() => done(1, error.message)));
    if (options.afterStart !== undefined) await options.afterStart(server);
    else if (!isSupervised) logReady(logger, config.nodeId);
    return true;
  } catch (error) {
    // A stop aborts a start in progress, and reports its own result.
    if (isStopping()) return false;
    await reporter?.end();
    throw startFailure(error);
  }
}

/** Ends the process. `reason` is its last status. */
type Done = (exitCode: number, reason?: string) => void;

function reportStatus(
  { runtime }: ToolContext,
  logger: Logger,
  channel: StatusChannel | undefined,
  status: () => NodeStatus,
  exit: Exit,
): { reporter?: ServiceReporter; done: Done } {
  if (channel === undefined) return { done: exitCode => exit(exitCode) };
  const reporter = new ServiceReporter(runtime, channel, status, error =>
    logger.error('systemd cannot be notified', { error: error.message }),
  );
  return {
    reporter,
    done: (exitCode, reason = 'stopped') => void reporter.end(reason).then(() => exit(exitCode)),
  };
}

function enlist(context: ToolContext, config: KafkaConfig, file: string | undefined, logger: Logger): void {
  try {
    const entry = enlistNode(context, config, file);
    process.once('exit', () => entry.release());
  } catch (error) {
    logger.warn("'odradek server stop' will find this node only by its configuration file", {
      error: String(error),
    });
  }
}

const ACCEPT_LOG_PERIOD_MS = 10_000;

/** The server's runtime. It logs connections that cannot be accepted, as when no descriptors are left. */
function serverRuntime(logger: Logger, tasks: NonNullable<NodeRuntimeOptions['tasks']>): NodeRuntime {
  spareDescriptors.keep(SPARE_DESCRIPTORS);
  returnFreedMemory();
  const runtime: NodeRuntime = new NodeRuntime({
    tasks,
    onAcceptError: error =>
      limited.warn('accept', 'a connection could not be taken', { error: error.message }),
  });
  const limited = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), ACCEPT_LOG_PERIOD_MS);
  lateFrees.filesMax = lateFreesMax(descriptorLimit(runtime.disk));
  return runtime;
}

/** Formats new storage if `formatIfNew` is set. Otherwise it throws an error that explains how to format. */
async function prepareStorage(
  context: ToolContext,
  config: KafkaConfig,
  logger: Logger,
  { formatIfNew, file }: StartOptions,
): Promise<void> {
  const directories = directoriesOf(config);
  if (directories.some(directory => readMetaProperties(context.runtime.disk, directory) !== undefined))
    return;
  refuseUnownedData(context.runtime, config, directories, false);
  if (file !== undefined) {
    const { refuseLostDirectories, refuseSecondCluster } = await import(
      '../../../nodes/format/format-guard.ts'
    );
    refuseLostDirectories(context, [{ ...file, config }]);
    refuseSecondCluster(context, [{ ...file, config }]);
  }
  refuseDefaultLogDir(context.runtime.disk, config);
  if (!formatIfNew) throw notFormattedError(config);
  const clusterId = randomUuid(size => context.runtime.random.bytes(size));
  formatStorage(context.runtime, config, {
    clusterId,
    initialVoters: { kind: config.quorumVoters.length > 0 ? 'fixed' : 'standalone' },
    ignoreFormatted: true,
  });
  logger.info('formatted new storage', { directories, clusterId });
}

/** Warns if this is the first broker of a host, and replicas of the others stay offline. */
async function warnOfHost(context: ToolContext, logger: Logger, first: SupervisedNode): Promise<void> {
  if (!first.config.processRoles.has('broker')) return;
  if (context.runtime.disk.statSync(metadataDirectoryOf(first.config, 1)) === undefined) return;
  const { formattedNodes, hasReplicas } = await import('../../../nodes/host/host-nodes.ts');
  const { isInUse } = await import('../../../nodes/lock-holders.ts');
  const brokers = formattedNodes(context, { config: first.path, override: first.overrides })
    .filter(node => node.config.nodeId !== first.config.nodeId)
    .filter(node => hasReplicas(context, node) && !isInUse(context, node.config.metadataLogDir))
    .map(({ config }) => config.nodeId);
  if (brokers.length === 0) return;
  logger.warn('other brokers of this host are not started, and their replicas are offline', {
    brokers,
    advice: `to move the replicas here, run once: odradek host start -c ${first.path} --brokers 1 --resize`,
  });
}

/**
 * The first signal stops cleanly; a second one ends the process at once. The end of the supervisor stops cleanly too.
 * Returns a function that tells whether the server is stopping.
 */
function stopOnSignals(
  server: KafkaRaftServer,
  logger: Logger,
  isSupervised: boolean,
  done: Done,
): () => boolean {
  let stopping = false;
  let isSignalled = false;
  const stop = (cause: LogFields): void => {
    if (stopping) return;
    stopping = true;
    logger.info('stopping', cause);
    server.stop().then(
      () => done(0),
      (error: unknown) => {
        logger.error('the stop failed', { error });
        done(1, 'the stop failed');
      },
    );
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (isSignalled) {
      logger.warn('ended in the middle of the stop', { signal });
      done(1, 'ended in the middle of the stop');
    }
    isSignalled = true;
    stop({ signal });
  };
  process.on('SIGTERM', onSignal);
  process.on('SIGINT', onSignal);
  if (isSupervised) {
    const onEnd = (): void => stop({ reason: 'the supervisor has ended' });
    process.stdin.on('end', onEnd).on('error', onEnd).resume();
  } else {
    // A terminal that closes sends SIGHUP, and so does the restart that turns the service into a host.
    process.on('SIGHUP', signal => stop({ signal }));
  }
  return () => stopping;
}
