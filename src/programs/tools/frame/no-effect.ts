import type { ToolContext } from './tool-context.ts';

/** Warns that options or properties which the user has given have no effect. */
export function warnOfNoEffect(context: ToolContext, names: readonly string[]): void {
  if (names.length === 0) return;
  context.complain(
    `Warning: ${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} no effect in this tool.`,
  );
}
