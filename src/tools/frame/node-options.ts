import type { LoggerLevel } from '../../base/logging-controller.ts';

/* What a node is told by the command line, or by the command that runs it. */

export type LogFormat = 'text' | 'json';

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
  describe: 'The least that is logged, until it is changed in the running node',
} as const;

export const LOG_FORMAT_OPTION = {
  type: 'string',
  choices: ['text', 'json'],
  describe: 'Lines for people, or one JSON object a line',
} as const;

/** Set for a node whose standard input is a pipe from its supervisor. The node stops when that pipe closes. */
export const SUPERVISED_VARIABLE = 'ODRADEK_SUPERVISED';
