import type { Logger } from '../../../../common/base/logger.ts';
import { MetricsRegistry } from '../../../../common/base/metrics/metrics-registry.ts';
import { formatConfigMessage } from '../../../../common/config/config-message.ts';
import { NodeRuntime } from '../../../../common/runtime/node/node-runtime.ts';
import { within } from '../../../../common/runtime/waits.ts';
import {
  type ContainerSetup,
  propertiesTextOf,
  readContainerSetup,
} from '../../../nodes/container/container-setup.ts';
import { prepareVolume } from '../../../nodes/container/container-volume.ts';
import { createFirstTopics } from '../../../nodes/container/first-topics.ts';
import { type Command, command } from '../../frame/command.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { LOG_FORMAT_OPTION, LOG_LEVEL_OPTION } from '../server/log-options.ts';
import {
  createLogging,
  endOnSignals,
  logReady,
  type StartOptions,
  startFailure,
  startServer,
} from '../server/start-server.ts';

const OVERRIDE = {
  ...OVERRIDE_OPTION,
  describe: 'key=value that overrides variables and files',
} as const;

/** How long the line `ready` waits for the topics of `KAFKA_CREATE_TOPICS`. */
const TOPICS_WAIT_MS = 5_000;

/** Adds advice to the error of a volume that another user has written. */
function explained(error: unknown): unknown {
  if (!(error instanceof Error) || !/\bEACCES\b/.test(error.message)) return error;
  return new ToolError(
    `${error.message}\nThe container runs as user ${process.getuid?.()}. Run it as the owner of that path ` +
      `(user: "1001" for a volume of Bitnami's image), or give the path to this user with chown`,
  );
}

/** Runs `prepareVolume` with workers, which read the key stores of a controller listener with TLS. */
async function prepare(context: ToolContext, logger: Logger, setup: ContainerSetup): Promise<void> {
  const { WORKER_TASKS } = await import('../../../../broker/server/wiring/worker-tasks.ts');
  const runtime = new NodeRuntime({ tasks: WORKER_TASKS });
  try {
    await prepareVolume({ ...context, runtime }, logger, setup);
  } finally {
    await runtime.executor.close();
  }
}

function startCommand(terminal: boolean): Command {
  return command({
    usage: 'start',
    summary:
      'start the node that KAFKA_* variables and mounted files describe; format its volume if it is new',
    options: {
      config: {
        alias: 'c',
        type: 'string',
        describe: 'A file from configure; it overrides variables',
      },
      override: OVERRIDE,
      'log-level': { ...LOG_LEVEL_OPTION, default: undefined },
      'log-format': { ...LOG_FORMAT_OPTION, default: terminal ? 'text' : 'json' },
    },
    async run(context, { config: path, override, logLevel, logFormat }, exit) {
      try {
        const setup = readContainerSetup(context, override, path);
        // Variables without effect and the signal of the start are logged at every level.
        const logger = createLogging(context, { logLevel: 'info', logFormat }).root;
        for (const warning of setup.warnings) logger.warn(formatConfigMessage(warning));
        const { config } = setup;
        const options: StartOptions = {
          formatIfNew: false,
          logLevel: logLevel ?? setup.logLevel ?? 'info',
          logFormat,
          prepareStorage: () => prepare(context, logger, setup),
          afterStart: server =>
            within(
              context.runtime.timers,
              TOPICS_WAIT_MS,
              createFirstTopics(server, logger, setup.firstTopics),
            ),
        };
        if (await startServer(context, { config, warnings: [] }, options, exit))
          logReady(logger, config.nodeId);
        return 'running';
      } catch (error) {
        throw explained(error);
      }
    },
  });
}

const format = command({
  usage: 'format',
  summary: 'format the volume as start does, and end',
  options: { override: OVERRIDE },
  async run(context, { override }, exit) {
    endOnSignals(() => exit(1));
    const logger = createLogging(context, {
      logLevel: 'info',
      logFormat: context.terminal ? 'text' : 'json',
    }).root;
    try {
      await prepare(context, logger, readContainerSetup(context, override));
    } catch (error) {
      throw explained(startFailure(error));
    }
    return 0;
  },
});

const configure = command({
  usage: 'configure <file>',
  summary: 'write the configuration that start would use into a file that only this user can read',
  positionals: { file: { type: 'string', demandOption: true, describe: 'The file, which is replaced' } },
  options: { override: OVERRIDE },
  async run(context, { file: path, override }) {
    const { disk } = context.runtime;
    const text = propertiesTextOf(readContainerSetup(context, override));
    // An existing file may be readable by others.
    disk.removeFileSync(path);
    const file = disk.openSync(path, 'create-private');
    try {
      file.writeSync([Buffer.from(text)], 0);
    } finally {
      file.closeSync();
    }
    return 0;
  },
});

const roll = command({
  usage: 'roll <sets..>',
  summary: "replace the outdated pods of the Helm chart's StatefulSets, each when all others are in sync",
  positionals: {
    sets: { type: 'string', array: true, demandOption: true, describe: 'The StatefulSets, in their order' },
  },
  options: {
    checksum: { type: 'string', demandOption: true, describe: 'Act only on StatefulSets with this checksum' },
    'closed-port': { type: 'number', describe: 'Do not get ready while a controller answers at this port' },
  },
  async run(context, { sets, checksum, closedPort }, exit) {
    const [{ KubernetesApi }, { PROBE_PORT, Rollout }, { MetricsListener }] = await Promise.all([
      import('../../../nodes/container/kubernetes-api.ts'),
      import('../../../nodes/container/rollout.ts'),
      import('../../../../broker/server/metrics/metrics-listener.ts'),
    ]);
    const { runtime } = context;
    const logger = createLogging(context, { logLevel: 'info', logFormat: 'json' }).root;
    const rollout = new Rollout(runtime, logger, new KubernetesApi(context), { sets, checksum, closedPort });
    endOnSignals(() => exit(0));
    const listener = new MetricsListener(runtime, logger, new MetricsRegistry(), () => rollout.problems());
    await listener.listen({ host: '0.0.0.0', port: PROBE_PORT });
    return await rollout.run();
  },
});

/** `odradek container start|format|configure|roll`: the entry of the image. */
export function containerCommands({ terminal }: ToolContext): readonly Command[] {
  return [startCommand(terminal), format, configure, roll];
}
