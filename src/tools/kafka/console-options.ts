import type { ToolContext } from '../tool-context.ts';
import { type ParsedOptions, UsageError } from './option-parser.ts';

/** An option that has an old name and a new one is given by one of them; the old one gets a warning. */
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
  return (await import('../admin/command-config.ts')).readClientProperties(context, path);
}

type FormatterOption =
  | 'formatter-config'
  | 'formatter-property'
  | 'key-deserializer'
  | 'property'
  | 'value-deserializer';

/** The properties that say how records are printed, from wherever they are given. */
export async function formatterProperties(
  context: ToolContext,
  options: ParsedOptions<FormatterOption>,
): Promise<Map<string, string>> {
  const properties = await propertiesIn(context, options.value('formatter-config'));
  for (const name of ['key', 'value'] as const) {
    const className = options.value(`${name}-deserializer`);
    if (className !== undefined) properties.set(`${name}.deserializer`, className);
  }
  return new Map([...properties, ...options.properties('property', 'formatter-property')]);
}
