import { type Command, command } from '../../frame/command.ts';
import { BESIDE_OPTIONS, runBeside } from './beside-options.ts';
import { defaultLogFormat, LOG_LEVEL_OPTION, SERVICE_LOG_FORMAT_OPTION } from './log-options.ts';
import { loadConfig } from '../../../nodes/configuration-files.ts';
import { statusChannel } from '../../../nodes/service/service-reporter.ts';
import { journalContext } from '../../frame/journal-context.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { startServer } from './start-server.ts';

const start = command({
  usage: 'start <config>',
  summary: 'start a node',
  positionals: { config: { type: 'string', demandOption: true, describe: 'The configuration file' } },
  options: {
    override: OVERRIDE_OPTION,
    'format-if-new': {
      type: 'boolean',
      default: false,
      describe: 'Format the storage if none of it is formatted',
    },
    'log-level': LOG_LEVEL_OPTION,
    'log-format': SERVICE_LOG_FORMAT_OPTION,
    ...BESIDE_OPTIONS,
  },
  async run(context, args, exit) {
    const file = { path: args.config, overrides: args.override };
    const loaded = loadConfig(context, file.path, file.overrides);
    const logFormat = args.logFormat ?? defaultLogFormat(context);
    const options = { ...args, logFormat, file, statusChannel: statusChannel(context) };
    const isRunning = await startServer(context, loaded, options, exit);
    if (isRunning && (args.console || args.registry)) {
      const { jsonContext } = await import('../../frame/json-log.ts');
      const name = args.console ? 'console' : 'registry';
      const ofChild = logFormat === 'json' ? jsonContext(context, name) : journalContext(context, 'warn');
      runBeside(ofChild, [loaded.config], args);
    }
    return 'running';
  },
});

const VALUE = { type: 'string', requiresArg: true } as const;

/** This command stops all nodes if no argument selects any, so an argument that would be ignored must be an error. */
const stop = command({
  usage: 'stop [node]',
  summary: 'stop the node of a configuration or data directory, or all nodes of this user on this machine',
  positionals: {
    node: { type: 'string', alias: 'config', describe: 'Its configuration file, or one of its directories' },
  },
  options: {
    node: VALUE,
    all: { type: 'boolean', describe: 'Stop all nodes of this user on this machine' },
    'node-id': { ...VALUE, describe: 'Stop only the nodes that have this node.id' },
    'process-role': { ...VALUE, describe: 'Stop only the nodes that have these process.roles' },
    signal: { ...VALUE, default: 'TERM', describe: 'The signal to send' },
    timeout: { ...VALUE, default: '60', describe: 'Seconds to wait for the process to exit' },
    'like-kafka': {
      type: 'boolean',
      default: false,
      describe: 'Print nothing on success, and do not fail at the timeout',
    },
  },
  // Only yargs reports the words after `--`, and an option that is given twice.
  parser: {},
  async run(context, args) {
    const [, , ...unread] = args._;
    if (unread.length > 0) throw new ToolError(`Unknown argument: ${unread.join(', ')}`);
    // This module imports yargs, which a start does not load.
    const { stopServers } = await import('./server-stop.ts');
    return await stopServers(context, args);
  },
});

export const SERVER_COMMANDS: readonly Command[] = [start, stop];
