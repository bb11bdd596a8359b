import type { ResetTarget } from '../../../../common/client/admin/reset-offsets.ts';
import { EARLIEST, LATEST } from '../../../../common/client/cluster/list-offsets.ts';
import { parseDuration, parseTime } from '../../../../common/base/text/time-text.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type OptionSpec, type ParsedOptions, UsageError } from '../common/option-parser.ts';

/** The options of `--reset-offsets`, which the tools for groups have in common. */
export const RESET_OPTIONS = {
  'to-earliest': { describe: 'Reset to the first record.' },
  'to-latest': { describe: 'Reset to the end.' },
  'to-current': { describe: 'Reset to what is committed.' },
  'to-offset': { argument: 'offset', describe: 'Reset to this offset.' },
  'to-datetime': {
    argument: 'time',
    describe: 'Reset to the first record from a time on: 2026-01-31T08:00:00.000.',
  },
  'by-duration': { argument: 'duration', describe: 'Reset to the first record of the last PnDTnHnMnS.' },
  'shift-by': { argument: 'number', describe: 'Reset by so many records, back if the number is negative.' },
  'from-file': { argument: 'file', describe: 'Reset to the offsets that --export has written.' },
  'dry-run': { describe: 'Only show what --reset-offsets would do. This is the default.' },
  execute: { describe: 'Carry out --reset-offsets.' },
  export: { describe: 'Print what --reset-offsets does as CSV.' },
} as const satisfies Readonly<Record<string, OptionSpec>>;

/** The options of which exactly one must be given. */
export const RESET_SCENARIOS: readonly (keyof typeof RESET_OPTIONS)[] = [
  'to-offset',
  'shift-by',
  'to-datetime',
  'by-duration',
  'to-earliest',
  'to-latest',
  'to-current',
  'from-file',
];

/** Throws {@link UsageError} if more than one of the options `names` is given. */
export function refuseSeveral<Name extends string>(
  options: ParsedOptions<Name>,
  names: readonly Name[],
): void {
  for (const [index, name] of names.entries()) options.refuse(name, names.slice(index + 1));
}

/** The state of a described group. A group that does not exist is `Dead`: its offsets can be reset too. */
export async function stateOf(described: Promise<{ readonly state: string }>): Promise<string> {
  try {
    return (await described).state;
  } catch (error) {
    if (error instanceof KafkaError && error.code === Errors.GROUP_ID_NOT_FOUND) return 'Dead';
    throw error;
  }
}

/** Returns the reset target of the given scenario option. Throws {@link UsageError}. */
export function resetTargetOf(
  context: ToolContext,
  options: ParsedOptions<keyof typeof RESET_OPTIONS>,
): ResetTarget {
  if (options.has('to-earliest')) return { kind: 'time', timestamp: EARLIEST };
  if (options.has('to-latest')) return { kind: 'time', timestamp: LATEST };
  if (options.has('to-current')) return { kind: 'current' };
  const offset = options.integer('to-offset', Number.MAX_SAFE_INTEGER);
  if (offset !== undefined) return { kind: 'offset', offset };
  const by = options.integer('shift-by', Number.MAX_SAFE_INTEGER);
  if (by !== undefined) return { kind: 'shift', by };
  const time = options.value('to-datetime');
  const duration = options.value('by-duration');
  if (time === undefined && duration === undefined) {
    const scenarios = RESET_SCENARIOS.map(name => `[${name}]`).join(', ');
    throw new UsageError(`Option '[reset-offsets]' requires one of the following scenarios: [${scenarios}]`);
  }
  const timestamp =
    time === undefined
      ? context.runtime.clock.wallMs() - (parseDuration(duration!) ?? Number.NaN)
      : parseTime(time);
  if (timestamp === undefined || Number.isNaN(timestamp)) {
    throw new UsageError(`'${time ?? duration}' is no ${time === undefined ? 'duration' : 'time'}`);
  }
  return { kind: 'time', timestamp };
}
