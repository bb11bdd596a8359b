import type { ToolContext } from '../../frame/tool-context.ts';
import type { AdminArguments } from '../../frame/with-cluster.ts';
import { CONNECTION_OPTIONS, refuseBoth } from '../common/common-options.ts';
import { timeFormat } from '../common/java-text.ts';
import { type ParsedOptions, UsageError, withoutEffect } from '../common/option-parser.ts';

/** The options that the tools which measure consumers have in common. */
export const CONSUMER_PERF_OPTIONS = {
  ...CONNECTION_OPTIONS,
  'num-records': { argument: 'number', describe: 'REQUIRED: how many records to read.' },
  messages: { argument: 'number', describe: 'The old name of --num-records.' },
  'command-property': { argument: 'key=value', describe: 'A property of the client. May be repeated.' },
  'consumer.config': { argument: 'file', describe: 'The old name of --command-config.' },
  timeout: {
    argument: 'ms',
    isOptional: true,
    describe: 'Give up when nothing has come for so long. Default: 10000.',
  },
  'show-detailed-stats': { describe: 'Print a line for each --reporting-interval.' },
  'reporting-interval': { argument: 'ms', describe: 'Default: 5000.' },
  'hide-header': { describe: 'Print no names of columns.' },
  'date-format': {
    argument: 'format',
    describe: 'yyyy, MM, dd, HH, mm, ss and SSS are replaced. Default: yyyy-MM-dd HH:mm:ss:SSS.',
  },
  'fetch-size': withoutEffect('bytes'),
  'socket-buffer-size': withoutEffect('bytes'),
  'print-metrics': withoutEffect(),
} as const;

/** The values of {@link CONSUMER_PERF_OPTIONS}. */
export interface ConsumerPerfSettings {
  readonly connection: AdminArguments;
  /** The number of records to read. */
  readonly count: number;
  readonly periodMs: number;
  readonly timeoutMs: number;
  readonly timeText: (timestamp: number) => string;
}

export const MEGABYTE = 1024 * 1024;

/** Throws {@link UsageError}. */
export function consumerPerfSettings(
  context: ToolContext,
  options: ParsedOptions<keyof typeof CONSUMER_PERF_OPTIONS>,
): ConsumerPerfSettings {
  options.require('bootstrap-server');
  refuseBoth(context, options, ['messages', 'num-records'], 'messages');
  refuseBoth(context, options, ['consumer.config', 'command-config'], 'consumer.config');
  const count = options.integer(
    options.has('messages') ? 'messages' : 'num-records',
    Number.MAX_SAFE_INTEGER,
  );
  if (count === undefined) {
    throw new UsageError('Exactly one of the following arguments is required: [num-records], [messages]');
  }
  const periodMs = options.integer('reporting-interval') ?? 5000;
  if (periodMs <= 0) throw new UsageError('Reporting interval must be greater than 0.');
  return {
    connection: {
      bootstrapServer: options.value('bootstrap-server')!,
      commandConfig: options.value('command-config') ?? options.value('consumer.config'),
      properties: options.properties('command-property'),
    },
    count,
    periodMs,
    timeoutMs: options.integer('timeout') ?? 10_000,
    timeText: timeFormat(options.value('date-format') ?? 'yyyy-MM-dd HH:mm:ss:SSS'),
  };
}

/** Megabytes and records a second. */
export function ratesOf(bytes: number, records: number, ms: number): [string, string] {
  const seconds = Math.max(1, ms) / 1000;
  return [(bytes / MEGABYTE / seconds).toFixed(4), (records / seconds).toFixed(4)];
}

export function timeoutWarning(timeoutMs: number): string {
  return (
    `WARNING: Exiting before consuming the expected number of records: timeout (${timeoutMs} ms) exceeded. You can ` +
    'use the --timeout option to increase the timeout.'
  );
}
