import type { ToolContext } from '../../frame/tool-context.ts';
import type { AdminArguments } from '../../frame/with-cluster.ts';
import { type OptionSpec, type ParsedOptions, UsageError } from './option-parser.ts';

/** The options that name the cluster and the client's settings. */
export const CONNECTION_OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', describe: 'REQUIRED: brokers to connect to.' },
  'command-config': {
    argument: 'file',
    describe: 'A properties file for the client: security.protocol, ssl.*, sasl.*.',
  },
} as const satisfies Readonly<Record<string, OptionSpec>>;

/** As {@link CONNECTION_OPTIONS}, for tools that may ask controllers too. */
export const NODE_OPTIONS = {
  ...CONNECTION_OPTIONS,
  'bootstrap-server': { argument: 'host:port,...', describe: 'Brokers to connect to.' },
  'bootstrap-controller': {
    argument: 'host:port,...',
    describe: 'Controllers to connect to, in place of brokers.',
  },
} as const satisfies Readonly<Record<string, OptionSpec>>;

/** Converts the values of {@link CONNECTION_OPTIONS} to the arguments of `withClient`. */
export function connectionOf(options: ParsedOptions<keyof typeof CONNECTION_OPTIONS>): AdminArguments {
  return {
    bootstrapServer: options.value('bootstrap-server')!,
    commandConfig: options.value('command-config'),
  };
}

/** The values of {@link NODE_OPTIONS}. */
export function nodeConnectionOf(options: ParsedOptions<keyof typeof NODE_OPTIONS>): AdminArguments {
  const controllers = options.value('bootstrap-controller');
  if (controllers === undefined) return connectionOf(options);
  return { ...connectionOf(options), bootstrapServer: controllers, asksControllers: true };
}

/** Refuses an option that is given under both its old and its new name. The old name alone gets a warning. */
export function refuseBoth<Name extends string>(
  context: ToolContext,
  options: ParsedOptions<Name>,
  [first, second]: readonly [Name, Name],
  old: Name,
): void {
  if (options.has(first) && options.has(second)) {
    throw new UsageError(`Options --${first} and --${second} cannot be specified together.`);
  }
  const current = old === first ? second : first;
  if (options.has(old)) context.complain(`Warning: --${old} is deprecated. Use --${current} instead.`);
}

/** The properties in a file; none without a path. */
export async function propertiesIn(
  context: ToolContext,
  path: string | undefined,
): Promise<Map<string, string>> {
  if (path === undefined) return new Map();
  return (await import('../../frame/command-config.ts')).readProperties(context, path);
}

/** The properties of a client: those in a file, if there is one, and `words`, which override them. */
export async function clientPropertiesIn(
  context: ToolContext,
  path: string | undefined,
  words: ReadonlyMap<string, string>,
): Promise<Map<string, string>> {
  const written = new Map([...(await propertiesIn(context, path)), ...words]);
  if (written.size === 0) return written;
  const { resolvedProperties } = await import('../../frame/command-config.ts');
  return resolvedProperties(context, path ?? 'the properties', written);
}
