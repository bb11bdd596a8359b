import { timeText } from '../../../../common/base/text/time-text.ts';
import { missingJournals, type ToldCause } from '../../../diagnosis/why/causes.ts';
import type { Explanation } from '../../../diagnosis/why/explanation.ts';
import { heading, printJson, printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/** Prints the answers, their tables, the advice and a table of the brokers' history, or all of them as JSON. */
export function printExplanation(
  context: ToolContext,
  isJson: boolean,
  { answers, advice, tables = [], figures, open, history }: Explanation,
): void {
  if (isJson) {
    printJson(context, { answers, advice, ...figures, open, ...history });
    return;
  }
  for (const answer of answers) context.print(answer);
  for (const { title, head, rows } of tables) {
    printLines(context, ['', heading(context, title)]);
    printTable(context, head, rows);
  }
  if (advice.length > 0) {
    printLines(context, ['', heading(context, 'What to do')]);
    for (const each of advice) context.print(`- ${each}`);
  }
  if (history === undefined) return;
  const { causes, journals } = history;
  if (causes.length > 0) {
    context.print('');
    const controllers = journals.filter(({ isController }) => isController).map(({ broker }) => broker);
    const teller = causes.some(({ broker }) => controllers.includes(broker)) ? 'node' : 'broker';
    printTable(context, ['time', teller, 'what happened', 'details'], causes.map(rowOf));
  }
  for (const line of missingJournals(journals)) printLines(context, ['', line]);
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
