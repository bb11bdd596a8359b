import { MetaPropertiesError } from '../../../../broker/log/directories/meta-properties.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import { NodeRuntime } from '../../../../common/runtime/node/node-runtime.ts';
import { READ_TLS_TASK, READ_TLS_TASK_LOCATION } from '../../../../common/security/tls/read-tls-task.ts';
import { NodeAdministration } from '../../../../common/runtime/node/platform/node-administration.ts';
import { LockedError } from '../../../../common/runtime/runtime.ts';
import { type LogFields, silentLogger } from '../../../../common/base/logger.ts';
import { inUseError } from '../../../nodes/format/storage-errors.ts';
import { FormatError } from '../../../nodes/format/storage-formatter.ts';
import { type InstallResult, installNode } from '../../../nodes/install/install-node.ts';
import { SERVICE } from '../../../nodes/layout.ts';
import { IGNORABLE_CHECKS } from '../../../nodes/install/machine-checks.ts';
import { WAITING_UNIT, WAITING_VARIABLE } from '../../../nodes/install/waiting-unit.ts';
import { type Command, command } from '../../frame/command.ts';
import { printJson, printLines } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { machineLimits } from '../../../../common/runtime/node/machine-limits.ts';

const install = command({
  usage: 'install [bundle]',
  summary: 'check this machine, and run the node of a bundle as a service; a second run changes nothing',
  positionals: {
    bundle: { type: 'string', describe: "A file of 'odradek cluster init'; the last one if left out" },
  },
  options: {
    start: {
      type: 'boolean',
      default: true,
      describe: 'With --no-start the machine is prepared for a restore, and nothing is formatted or started',
    },
    'dry-run': {
      type: 'boolean',
      default: false,
      describe: 'Only check the bundle, and print what it would change',
    },
    ignore: {
      type: 'string',
      array: true,
      nargs: 1,
      choices: IGNORABLE_CHECKS,
      default: [] as string[],
      describe: 'A check whose problems are only warnings',
    },
    timeout: { type: 'number', default: 600, describe: 'Seconds to wait until the node is ready' },
    json: { type: 'boolean', default: false, describe: 'Print JSON' },
  },
  async run(context, args) {
    if (!(args.timeout >= 0)) throw new ToolError('--timeout: it must be a number of seconds');
    const waitingLog = {
      ...silentLogger,
      warn: (_: string, { waitsFor }: LogFields = {}) =>
        context.print(`Waiting: ${[waitsFor].flat().join('; ')}`),
    };
    const runtime = new NodeRuntime({ tasks: new Map([[READ_TLS_TASK, READ_TLS_TASK_LOCATION]]) });
    const result = await installNode(
      { ...context, runtime, print: args.json ? context.complain : context.print },
      new NodeAdministration(),
      {
        bundle: args.bundle,
        ignored: args.ignore,
        starts: args.start,
        isDryRun: args.dryRun,
        cores: machineLimits().cores,
        timeoutMs: args.timeout * 1_000,
        waitingLog: context.environment[WAITING_VARIABLE] === undefined ? undefined : waitingLog,
      },
    ).catch((error: unknown) => {
      if (error instanceof LockedError) throw inUseError(error);
      const isAnswer = [FormatError, MetaPropertiesError, KafkaError].some(kind => error instanceof kind);
      throw isAnswer ? new ToolError((error as Error).message) : error;
    });
    if (args.json)
      printJson(context, { ...result, changed: result.changes.length + result.files.length > 0 });
    else printLines(context, summaryOf(result));
    return 0;
  },
});

function summaryOf({ nodeId, state, waitsFor, changes, files, needsRestart }: InstallResult): string[] {
  const lines = {
    checked: [
      `This was a dry run, so nothing was changed.${files.length === 0 ? ` Node ${nodeId} has the files of this bundle.` : ''}`,
    ],
    placed: [`The files of node ${nodeId} are in place. To start it: sudo odradek node install`],
    waiting: [
      `Node ${nodeId} waits for other controllers:`,
      ...waitsFor.map(obstacle => `  ${obstacle}`),
      `Install or start them. This node then goes on by itself; see 'systemctl status ${WAITING_UNIT} ${SERVICE}'.`,
    ],
    started: [`Node ${nodeId} ${needsRestart ? 'runs with its old settings' : 'has started'}.`],
    ready: [`Node ${nodeId} is ready.${changes.length === 0 ? ' Nothing was changed.' : ''}`],
  }[state];
  const restart =
    'The new settings apply after a restart, on one machine at a time: sudo odradek node restart';
  if (needsRestart) return [...lines, restart];
  return files.some(({ kind }) => kind !== 'new') ? [...lines, 'No restart is needed.'] : lines;
}

export const NODE_COMMANDS: readonly Command[] = [install];
