import type { AdminArguments } from '../../frame/with-cluster.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import type { ParsedOptions } from '../common/option-parser.ts';

export const VERIFIABLE_OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', isRequired: true, describe: 'Brokers to connect to.' },
  topic: { argument: 'name', isRequired: true, describe: 'The topic.' },
  'command-config': { argument: 'file', describe: 'A properties file for the client.' },
} as const;

type EventFields = Readonly<Record<string, unknown>>;

/** An event as a line of JSON, as the verifiable tools of Apache Kafka print it. */
export function eventLine(context: ToolContext, name: string, fields: EventFields = {}): string {
  return JSON.stringify({ timestamp: context.runtime.clock.wallMs(), name, ...fields });
}

export function eventPrinter(context: ToolContext): (name: string, fields?: EventFields) => void {
  return (name, fields) => context.print(eventLine(context, name, fields));
}

/** Where the tool connects to. `old` is the former name of `--command-config`, with its value. */
export function verifiableConnection(
  context: ToolContext,
  options: ParsedOptions<keyof typeof VERIFIABLE_OPTIONS>,
  old: string,
  oldFile: string | undefined,
): AdminArguments {
  if (oldFile !== undefined) {
    if (options.has('command-config')) {
      throw new ToolError(`Options --${old} and --command-config are mutually exclusive.`);
    }
    context.complain(
      `Option --${old} has been deprecated and will be removed in a future version. Use --command-config instead.`,
    );
  }
  return {
    bootstrapServer: options.value('bootstrap-server')!,
    commandConfig: options.value('command-config') ?? oldFile,
  };
}
