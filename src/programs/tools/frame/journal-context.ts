import { isJournal, journalLine } from '../../../common/runtime/node/journal.ts';
import type { ToolContext } from './tool-context.ts';

/** A context whose complaints have a priority, if they go to the journal. Other lines have its default, info. */
export function journalContext(context: ToolContext, level: 'warn' | 'error'): ToolContext {
  if (!isJournal(2, context.environment)) return context;
  return { ...context, complain: line => context.complain(journalLine(level, line)) };
}
