import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { randomUuid } from '../../../../common/base/uuid.ts';
import { ConfigError, loadKafkaConfig } from '../../../../common/config/loader/config-loader.ts';
import { formatConfigMessage } from '../../../../common/config/config-message.ts';
import { META_PROPERTIES_FILE } from '../../../../broker/log/directories/meta-properties.ts';
import { command, quickArguments, type Exit } from '../../frame/command.ts';
import { heading } from '../../frame/output.ts';
import { BESIDE_OPTIONS, runBeside } from './beside-options.ts';
import { startServer } from './start-server.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const DATA = 'data';
const PORT = 9092;

const OPTIONS = {
  port: {
    alias: 'p',
    type: 'number',
    default: PORT,
    describe: 'Where clients connect; the next one is used too',
  },
  'data-dir': { alias: 'd', type: 'string', describe: `Where the data is kept; ./${DATA} if left out` },
  memory: { type: 'boolean', default: false, describe: 'Discard all data on exit' },
  'no-console': { type: 'boolean', default: false, describe: 'Do not start the web console' },
  registry: BESIDE_OPTIONS.registry,
} as const;

const startHere = command({
  usage: 'here',
  summary: 'start a broker',
  options: OPTIONS,
  async run(context, { port, memory, dataDir, noConsole, registry }, exit) {
    if (!Number.isInteger(port) || port < 1 || port > 65_534) {
      throw new ToolError('--port: it must be a number from 1 to 65534');
    }
    if (memory && dataDir !== undefined) throw new ToolError('give --data-dir or --memory, not both');
    const { runtime, workingDirectory } = context;
    const directory = memory
      ? join(tmpdir(), `odradek-${randomUuid(size => runtime.random.bytes(size))}`)
      : resolve(workingDirectory, dataDir ?? DATA);
    const end = (exitCode: number): void => {
      if (memory) runtime.disk.removeTreeSync(directory);
      exit(exitCode);
    };
    const logFormat = context.terminal ? 'text' : 'json';
    const loaded = configOf(context, port, directory, memory);
    let isRunning = false;
    try {
      const options = { formatIfNew: true, logLevel: 'warn', logFormat } as const;
      isRunning = await startServer(context, loaded, options, end);
    } catch (error) {
      if (memory) runtime.disk.removeTreeSync(directory);
      throw error;
    }
    if (isRunning) greet(context, port, memory ? undefined : directory);
    if (isRunning) runBeside(context, [loaded.config], { console: !noConsole, registry });
    return 'running';
  },
});

/**
 * `odradek` without a command: a broker for a first try, with its data in `./data`. Without any option it starts only
 * in an empty directory, because the user may have forgotten the command.
 */
export async function runHere(context: ToolContext, args: readonly string[], exit: Exit): Promise<void> {
  const given = quickArguments(startHere, args);
  if (given === undefined) {
    throw new ToolError(
      'wrong options: odradek takes --port NUMBER, --data-dir DIRECTORY, --memory, --registry and --no-console',
    );
  }
  if (args.length === 0) checkEmpty(context);
  await startHere.run(context, given as never, exit);
}

function checkEmpty({ runtime: { disk }, workingDirectory }: ToolContext): void {
  const isUsed = disk.statSync(join(workingDirectory, DATA, META_PROPERTIES_FILE)) !== undefined;
  const others = disk.readDirectorySync(workingDirectory).filter(({ name }) => !name.startsWith('.'));
  if (isUsed || others.length === 0) return;
  throw new ToolError(
    'a command is needed; --help lists them.\n' +
      `To start a broker although this directory is not empty: odradek --data-dir ${DATA}`,
  );
}

function configOf(context: ToolContext, port: number, directory: string, isTemporary: boolean) {
  const clients = `PLAINTEXT://localhost:${port}`;
  const controller = `localhost:${port + 1}`;
  try {
    const overrides = Object.entries({
      'process.roles': 'broker,controller',
      'node.id': '1',
      listeners: `${clients},CONTROLLER://${controller}`,
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'controller.quorum.bootstrap.servers': controller,
      'log.dirs': directory,
      ...(isTemporary && { 'log.durability': 'page-cache' }),
    });
    const { workingDirectory, hostName } = context;
    return loadKafkaConfig({ file: undefined, overrides, workingDirectory, hostName });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ToolError(error.problems.map(formatConfigMessage).join('\n'));
  }
}

function greet(context: ToolContext, port: number, directory: string | undefined): void {
  const address = `localhost:${port}`;
  const where =
    directory === undefined
      ? 'Nothing is kept when it ends.'
      : `Its data is in ${relative(context.workingDirectory, directory) || '.'}.`;
  const more = port === PORT ? '' : ` -b ${address}`;
  const title = `The broker listens at ${address}.`;
  context.print(`${heading(context, title)} ${where} Ctrl-C ends it.

In another terminal:
  odradek produce hello 'first record'${more}
  odradek consume hello${more}

In a program, with the package kafkajs:
  import { Kafka } from 'kafkajs';
  const kafka = new Kafka({ brokers: ['${address}'] });
`);
}
