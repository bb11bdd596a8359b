import { ToolError } from '../../frame/tool-context.ts';

/**
 * The names that an option of Kafka's tools stands for: a regular expression for the whole name, where a comma separates
 * alternatives.
 */
export function nameFilter(text: string): (name: string) => boolean {
  const pattern = text
    .trim()
    .replaceAll(',', '|')
    .replaceAll(' ', '')
    .replace(/^["']+/, '')
    .replace(/["']+$/, '');
  try {
    const expression = new RegExp(`^(?:${pattern})$`, 's');
    return name => expression.test(name);
  } catch {
    throw new ToolError(`${pattern} is an invalid regex.`);
  }
}
