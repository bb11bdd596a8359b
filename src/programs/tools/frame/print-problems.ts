import { counted } from '../../diagnosis/counted.ts';
import type { Problem } from '../../diagnosis/health/problem.ts';
import { statusOf } from '../../diagnosis/health/verdict.ts';
import { heading, printLines } from './output.ts';
import type { ToolContext } from './tool-context.ts';

/** Prints the verdict on a cluster's health. The first line stands alone, because monitoring systems show only that. */
export function printProblems(context: ToolContext, problems: readonly Problem[]): void {
  const status = statusOf(problems);

  if (status === 'ok') {
    context.print(heading(context, 'OK: no problem was found.'));
    return;
  }
  const kinds = [...new Set(problems.map(({ kind }) => kind))].join(', ');
  context.print(
    heading(context, `${status.toUpperCase()}: ${counted(problems.length, 'problem')} (${kinds})`),
  );
  for (const { severity, message, effect, next } of problems)
    printLines(context, ['', `${severity}: ${message}`, `  Effect: ${effect}`, `  Next: ${next}`]);
}
