import { heading, printJson, printLines, printTable } from '../../tools/frame/output.ts';
import { timeText } from '../../base/time-text.ts';
import type { ToolContext } from '../../tools/frame/tool-context.ts';
import type { History, ToldCause } from './causes.ts';

/** What a command of `odradek why` has found. */
export interface Explanation {
  /** The reasons, the most important one first. */
  readonly answers: readonly string[];
  /** What to do. */
  readonly advice: readonly string[];
  /** What the brokers have noted; left out if the cluster's state says all. */
  readonly history?: History;
}

export function printExplanation(
  context: ToolContext,
  isJson: boolean,
  { answers, advice, history }: Explanation,
): void {
  if (isJson) {
    printJson(context, { answers, advice, ...history });
    return;
  }
  for (const answer of answers) context.print(answer);
  if (advice.length > 0) {
    printLines(context, ['', heading(context, 'What to do')]);
    for (const each of advice) context.print(`- ${each}`);
  }
  if (history === undefined) return;
  const { causes, journals } = history;
  if (causes.length > 0) {
    context.print('');
    printTable(context, ['time', 'broker', 'what happened', 'details'], causes.map(rowOf));
  }
  for (const { broker, problem } of journals) {
    if (problem !== undefined) printLines(context, ['', `Broker ${broker} ${problem}.`]);
  }
  const since = Math.max(...journals.map(journal => journal.since ?? Number.NEGATIVE_INFINITY));
  if (causes.length === 0 && Number.isFinite(since)) {
    printLines(context, [
      '',
      `The brokers have noted nothing about it since ${timeText(since)}, when the last one started.`,
    ]);
  }
}

function rowOf({ timestamp, broker, message, details }: ToldCause): (string | number)[] {
  const text = Object.entries(details).map(([name, value]) => `${name}: ${value}`);
  return [timeText(timestamp), broker, message, text.join('; ')];
}

/** Without those that are there already. */
export function distinct(texts: Iterable<string | undefined>): string[] {
  return [...new Set(texts)].filter(text => text !== undefined);
}
