import { parseArgs } from 'node:util';
import { CONFIGURATION_PATH } from '../layout.ts';
import { BROKERS_MAX } from './host-plan.ts';

/* Reads host.conf, the drop-in with which the service runs `odradek host start`. */

const withValue = 'override command-config timeout brokers log-level log-format throttle concurrency'.split(
  ' ',
);
const switches = 'resize divide-quotas format console registry'.split(' ');

/** The options of that command, which lies in a higher layer. A test compares the two lists. */
export const HOST_START_OPTIONS: Record<string, { type: 'string' | 'boolean'; short?: string }> =
  Object.fromEntries([
    ['config', { type: 'string', short: 'c' }],
    ...withValue.map(name => [name, { type: 'string' }]),
    ...switches.flatMap(name => [name, `no-${name}`]).map(name => [name, { type: 'boolean' }]),
  ]);

/** The values of the drop-in's lines `ExecStart=`. */
export function startCommandsIn(dropIn: string): string[] {
  return Array.from(dropIn.replace(/\\\r?\n/g, ' ').matchAll(/^\s*ExecStart *=(.*)/gm), ([, value]) =>
    value!.trim(),
  );
}

/** The number of brokers that a command line names; `undefined` if it depends on the machine's cores. */
export function brokerCountIn(command: string): number | undefined {
  const [, digits] = / --brokers[ =]+(\d+)/.exec(command) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

/** Why the service would not start with a drop-in, as the rest of a sentence; `undefined` if no reason is known. */
export function whyNoHostStarts(dropIn: string): string | undefined {
  const commands = startCommandsIn(dropIn);
  const [, line] = commands.at(-1)?.split(' host start ') ?? [];
  if (line === undefined) return "has no line ExecStart= that runs 'odradek host start'";
  if (commands.at(-2) !== '' || !dropIn.includes('[Service]'))
    return 'needs the lines [Service] and ExecStart= before its command';
  const args = line.match(/(?:"[^"]*"|'[^']*'|\S)+/g)!.map(word => word.replace(/["']/g, ''));
  let values: Record<string, unknown>;
  try {
    ({ values } = parseArgs({ args, options: HOST_START_OPTIONS }));
  } catch (error) {
    return `has a wrong command line: ${(error as Error).message}`;
  }
  const { config, brokers = 'auto' } = values;
  if (config !== CONFIGURATION_PATH) return `must name the node's file, with -c ${CONFIGURATION_PATH}`;
  if (values['no-format'] !== true)
    return 'needs --no-format, or a disk that is not mounted would be taken for a new one';
  const isCount = brokers === 'auto' || (/^[1-9]\d*$/.test(`${brokers}`) && Number(brokers) <= BROKERS_MAX);
  return isCount ? undefined : `needs auto or a number from 1 to ${BROKERS_MAX} after --brokers`;
}
