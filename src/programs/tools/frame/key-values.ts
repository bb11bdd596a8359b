import { ToolError } from './tool-context.ts';

/** The option of commands that read a configuration: `--override key=value`, any number of times. */
export const OVERRIDE_OPTION = {
  type: 'string',
  array: true,
  nargs: 1,
  default: [] as string[],
  describe: 'key=value that overrides the file',
} as const;

/** Parses the `key=value` words that an option was given. */
export function keyValues(option: string, words: readonly string[]): Map<string, string> {
  return new Map(
    words.map(word => {
      const equals = word.indexOf('=');
      if (equals <= 0) throw new ToolError(`${option} ${word}: it must be key=value`);
      return [word.slice(0, equals).trim(), word.slice(equals + 1).trim()];
    }),
  );
}
