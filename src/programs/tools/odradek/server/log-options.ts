import type { LoggerLevel } from '../../../../common/base/logging-controller.ts';
import { isJournal } from '../../../../common/runtime/node/journal.ts';
import type { LogFormat } from '../../../nodes/supervised-node.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/* The log options of the commands that start nodes. */

/** The values of `--log-level`, each with the level that the root logger begins with. */
export const LOG_LEVELS: ReadonlyMap<string, LoggerLevel> = new Map([
  ['debug', 'DEBUG'],
  ['info', 'INFO'],
  ['warn', 'WARN'],
  ['error', 'ERROR'],
  ['silent', 'OFF'],
]);

export const LOG_LEVEL_OPTION = {
  type: 'string',
  choices: [...LOG_LEVELS.keys()],
  default: 'info',
  describe: 'The log level, until it is changed in the running node',
} as const;

export const LOG_FORMAT_OPTION = {
  type: 'string',
  choices: ['text', 'json'],
  describe: 'Lines for people, or one JSON object a line',
} as const;

/** `--log-format` of the commands that systemd runs. Its default is {@link defaultLogFormat}. */
export const SERVICE_LOG_FORMAT_OPTION = {
  ...LOG_FORMAT_OPTION,
  defaultDescription: "text on a terminal, text with priorities in systemd's journal, else json",
} as const;

export function defaultLogFormat({ terminal, environment }: ToolContext): LogFormat | 'journal' {
  if (terminal) return 'text';
  return isJournal(1, environment) ? 'journal' : 'json';
}
