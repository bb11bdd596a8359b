import type { ToolContext } from '../../frame/tool-context.ts';
import { propertiesIn } from '../common/common-options.ts';
import { type MessageFormatter, messageFormatter } from './message-formatter.ts';
import type { ParsedOptions } from '../common/option-parser.ts';

/** The message of Kafka's console consumers when the output fails. */
export const OUTPUT_FAILED = 'Unable to write to standard out, closing consumer.';

type FormatterOption =
  | 'formatter'
  | 'formatter-config'
  | 'formatter-property'
  | 'key-deserializer'
  | 'property'
  | 'value-deserializer';

/** Options that both console consumers have. */
export const CONSUMER_OUTPUT_OPTIONS = {
  formatter: {
    argument: 'class',
    describe: "One of Kafka's formatters, such as org.apache.kafka.tools.consumer.OffsetsMessageFormatter.",
  },
  'enable-systest-events': { describe: 'Print shutdown_complete at the end.' },
} as const;

/** Returns the formatter that the options ask for. Throws {@link UsageError}. */
export async function formatterOf(
  context: ToolContext,
  options: ParsedOptions<FormatterOption>,
): Promise<MessageFormatter> {
  const properties = await formatterProperties(context, options);
  const className = options.value('formatter');
  if (className === undefined) return messageFormatter(properties);
  return (await import('./named-formatters.ts')).namedFormatter(className, properties);
}

/** Collects the formatter's properties from all options that can give them. */
async function formatterProperties(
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
