import { placeText } from '../../../apply/file-problem.ts';
import type { Change, Detail, Plan } from '../../../apply/plan/change.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { someOf } from '../../../diagnosis/some-of.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

const SIGNS = { create: '+', change: '~', delete: '-' } as const;

/** Prints one line for each change, with its risks and warnings below it. */
export function printPlan(context: ToolContext, { changes, kept, conflicts, notes }: Plan): void {
  for (const { action, kind, name, details, risks, warnings } of changes) {
    const values = details.map(detail => detailText(action, detail)).join(', ');
    context.print(`${SIGNS[action]} ${kind} ${name}${values && `: ${values}`}`);
    for (const risk of risks) context.print(`    Needs --allow-${risk.kind}: ${risk.message}`);
    for (const warning of warnings) context.print(`    Warning: ${warning}`);
  }
  for (const { place, message } of conflicts) context.print(`! ${placeText(place!)}: ${message}`);
  if (kept.length > 0)
    context.print(
      `Not in the files, and kept without --prune: ${someOf(kept.map(({ kind, name }) => `${kind} ${name}`))}.`,
    );
  for (const note of notes) context.print(note);
}

function detailText(action: Change['action'], { key, from, to }: Detail): string {
  const shown = (value: string | null): string => (value === null ? '(not set)' : value || "''");
  return action === 'change' ? `${key} ${shown(from)} -> ${shown(to)}` : `${key} ${shown(to ?? from)}`;
}

/** `Plan: 3 to create, 1 to change, 2 to delete with --prune.` */
export function summaryOf({ changes, conflicts }: Plan): string {
  const count = (action: Change['action']): number =>
    changes.filter(change => change.action === action).length;
  const byHand =
    conflicts.length === 0 ? '' : `, and ${counted(conflicts.length, 'difference')} that apply cannot mend`;
  return `Plan: ${count('create')} to create, ${count('change')} to change, ${count('delete')} to delete with --prune${byHand}.`;
}

/** The plan for `--json`. */
export function planJson({
  changes,
  kept,
  conflicts,
  notes,
}: Pick<Plan, 'changes' | 'kept' | 'conflicts' | 'notes'>) {
  const changeJson = ({ action, kind, name, details, risks, warnings, place }: Change) => ({
    ...{ action, kind, name, details, risks, warnings },
    ...place,
  });
  return {
    changes: changes.map(changeJson),
    kept: kept.map(changeJson),
    conflicts: conflicts.map(({ place, message }) => ({ ...place, message })),
    notes,
  };
}
