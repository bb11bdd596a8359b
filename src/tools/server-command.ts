import type { Argv } from 'yargs';
import { memoryPool } from '../base/counted-memory.ts';
import { LimitedLogger, type Logger } from '../base/logger.ts';
import { type LoggerLevel, LoggingController } from '../base/logging-controller.ts';
import { randomUuid } from '../base/uuid.ts';
import { formatConfigMessage } from '../config/config-message.ts';
import type { KafkaConfig } from '../config/kafka-config.ts';
import { MetaPropertiesError, readMetaProperties } from '../log/directories/meta-properties.ts';
import { KafkaError } from '../protocol/errors.ts';
import { NodeRuntime, type NodeRuntimeOptions } from '../runtime/node/node-runtime.ts';
import { createPinoLogger } from '../runtime/node/pino-logger.ts';
import { LockedError } from '../runtime/runtime.ts';
import type { KafkaRaftServer } from '../server/kafka-raft-server.ts';
import { quickArguments } from './command/command.ts';
import { loadPolicies } from './policy-loader.ts';
import { formatStorage, refuseUnownedData } from './storage-formatter.ts';
import { loadConfig, OVERRIDE_OPTION } from './configuration-files.ts';
import { hasColors, type ToolContext, ToolError } from './tool-context.ts';

const LOG_FORMATS = ['text', 'json'] as const;

/** What `--log-level` takes, with the level that the root logger begins with. */
const LOG_LEVELS: ReadonlyMap<string, LoggerLevel> = new Map([
  ['debug', 'DEBUG'],
  ['info', 'INFO'],
  ['warn', 'WARN'],
  ['error', 'ERROR'],
  ['silent', 'OFF'],
]);

const startSyntax = ({ terminal }: ToolContext) =>
  ({
    usage: 'start <config>',
    positionals: { config: { type: 'string', demandOption: true, describe: 'The configuration file' } },
    options: {
      override: OVERRIDE_OPTION,
      'format-if-new': {
        type: 'boolean',
        default: false,
        describe: 'Format the storage if none of it is formatted',
      },
      'log-level': {
        type: 'string',
        choices: [...LOG_LEVELS.keys()],
        default: 'info',
        describe: 'The least that is logged, until it is changed in the running node',
      },
      'log-format': {
        type: 'string',
        choices: LOG_FORMATS,
        default: terminal ? 'text' : 'json',
        describe: 'Lines for people, or one JSON object a line',
      },
    },
  }) as const;

/** `odradek server start` without yargs, which is slow to load. Resolves to false if yargs has to look at `words`. */
export async function startQuickly(
  context: ToolContext,
  words: readonly string[],
  done: (exitCode: number) => void,
): Promise<boolean> {
  const args = quickArguments(startSyntax(context), words);
  if (args !== undefined) await startFromFile(context, args as never, done);
  return args !== undefined;
}

async function startFromFile(
  context: ToolContext,
  args: StartOptions & { readonly config: string; readonly override: readonly string[] },
  done: (exitCode: number) => void,
): Promise<void> {
  await startServer(context, loadConfig(context, args.config, args.override), args, done);
}

/** `odradek server start|stop`. A server that runs ends the process by itself; other ends go to `done`. */
export function serverCommand(yargs: Argv, context: ToolContext, done: (exitCode: number) => void): Argv {
  const start = startSyntax(context);
  return yargs
    .command(
      start.usage,
      'start a node',
      args => args.positional('config', start.positionals.config).options(start.options),
      args => startFromFile(context, args, done),
    )
    .command(
      'stop [node]',
      'stop the node of a configuration or data directory',
      args =>
        args
          .positional('node', {
            type: 'string',
            describe: 'Its configuration file, or one of its directories',
          })
          .option('all', {
            type: 'boolean',
            default: false,
            describe: 'Stop all nodes of this user on this machine',
          })
          .option('node-id', { type: 'number', describe: 'Stop those of them that have this node.id' })
          .option('process-role', {
            type: 'string',
            describe: 'Stop those of them that have these process.roles',
          })
          .option('signal', { type: 'string', default: 'TERM', describe: 'The signal to send' })
          .option('timeout', { type: 'number', default: 60, describe: 'Seconds to wait for the end of it' }),
      async args => {
        // It needs yargs, which a start does not load.
        const { stopServers } = await import('./server-stop.ts');
        done(await stopServers(context, args));
      },
    )
    .demandCommand(1, 'a subcommand is needed: start or stop')
    .strict();
}

export interface StartOptions {
  readonly formatIfNew: boolean;
  /** A key of {@link LOG_LEVELS}. */
  readonly logLevel: string;
  readonly logFormat: (typeof LOG_FORMATS)[number];
}

/** Starts a node, which then ends the process by itself. Resolves to whether it runs. */
export async function startServer(
  context: ToolContext,
  { config, warnings }: ReturnType<typeof loadConfig>,
  options: StartOptions,
  done: (exitCode: number) => void,
): Promise<boolean> {
  // Set by tests of this project.
  if (context.environment['ODRADEK_OVERWRITE_FREED_MEMORY'] === '1') memoryPool.overwritesFreed = true;
  const logging = new LoggingController(
    createPinoLogger({ terminal: options.logFormat === 'text', colors: hasColors(context) }),
    LOG_LEVELS.get(options.logLevel)!,
  );
  const logger = logging.root;
  for (const warning of warnings) logger.warn(formatConfigMessage(warning));
  let isStopping = (): boolean => false;
  try {
    const policies = await loadPolicies(context.runtime, logger, config, context.workingDirectory);
    prepareStorage(context, config, logger, options.formatIfNew);
    // Other commands need not load the server.
    const { KafkaRaftServer } = await import('../server/kafka-raft-server.ts');
    const { WORKER_TASKS } = await import('../server/worker-tasks.ts');
    const { requestSpans } = await import('../server/metrics/request-spans.ts');
    const server = new KafkaRaftServer(serverRuntime(logger, WORKER_TASKS), config, logger, {
      logging,
      policies,
      spans: await requestSpans(context.runtime.clock, logger, config.nodeId),
    });
    isStopping = stopOnSignals(server, logger, done);
    process.on('uncaughtException', error => {
      logger.error('an unexpected error', { error });
      done(1);
    });
    await server.start();
    server.failed.then(() => server.stop()).then(() => done(1));
    return true;
  } catch (error) {
    // A stop ends a start under way, and says itself how it went.
    if (!isStopping()) throw startFailure(error);
    return false;
  }
}

const ACCEPT_LOG_PERIOD_MS = 10_000;

/** The effects of the server; connections that cannot be taken (no descriptors are left) are logged. */
function serverRuntime(logger: Logger, tasks: NonNullable<NodeRuntimeOptions['tasks']>): NodeRuntime {
  const runtime: NodeRuntime = new NodeRuntime({
    tasks,
    onAcceptError: error =>
      limited.warn('accept', 'a connection could not be taken', { error: error.message }),
  });
  const limited = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), ACCEPT_LOG_PERIOD_MS);
  return runtime;
}

/** Formats storage that is new if that is wanted, and otherwise says how to. */
function prepareStorage(
  context: ToolContext,
  config: KafkaConfig,
  logger: Logger,
  formatIfNew: boolean,
): void {
  const directories = [...new Set([config.metadataLogDir, ...config.logDirs])];
  if (directories.some(directory => readMetaProperties(context.runtime.disk, directory) !== undefined))
    return;
  refuseUnownedData(context.runtime, config, directories, false);
  if (!formatIfNew) {
    throw new ToolError(
      `${directories.join(', ')}: not formatted. Format once with 'bin/kafka-storage.sh format --standalone ` +
        "-t ID -c FILE', where 'bin/kafka-storage.sh random-uuid' makes an ID",
    );
  }
  const clusterId = randomUuid(size => context.runtime.random.bytes(size));
  formatStorage(context.runtime, config, {
    clusterId,
    initialVoters: { kind: config.quorumVoters.length > 0 ? 'fixed' : 'standalone' },
    ignoreFormatted: true,
  });
  logger.info('formatted new storage', { directories, clusterId });
}

/** Failures with a cause outside the program get a message without a stack. */
function startFailure(error: unknown): unknown {
  if (error instanceof LockedError) {
    const holder = error.holderPid === undefined ? 'another process' : `process ${error.holderPid}`;
    return new ToolError(`${error.path}: the directory is in use by ${holder}; stop that one first`);
  }
  if (error instanceof MetaPropertiesError || error instanceof KafkaError)
    return new ToolError(error.message);
  const { code, message } = error as { code?: unknown; message: string };
  // The system's errors name what was tried and where.
  if (typeof code === 'string' && /^E[A-Z0-9]+$/.test(code)) return new ToolError(message);
  return error;
}

/** The first signal stops cleanly; a second one ends the process at once. Tells whether there was one. */
function stopOnSignals(
  server: KafkaRaftServer,
  logger: Logger,
  done: (exitCode: number) => void,
): () => boolean {
  let stopping = false;
  const stop = (signal: NodeJS.Signals): void => {
    if (stopping) {
      logger.warn('ended in the middle of the stop', { signal });
      done(1);
      return;
    }
    stopping = true;
    logger.info('stopping', { signal });
    server.stop().then(
      () => done(0),
      (error: unknown) => {
        logger.error('the stop failed', { error });
        done(1);
      },
    );
  };
  process.on('SIGTERM', stop);
  process.on('SIGINT', stop);
  return () => stopping;
}
