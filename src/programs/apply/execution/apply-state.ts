import { awaitPropagation } from '../../../common/client/admin/metadata-propagation.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { NodeContext } from '../../nodes/node-context.ts';
import type { DesiredState } from '../desired-state.ts';
import { type FileProblem, refuseFor } from '../file-problem.ts';
import type { Change, Plan, Risk } from '../plan/change.ts';
import { makePlan, type PlanOptions } from '../plan/make-plan.ts';
import { readPasswords, validatePlan } from './check-plan.ts';
import { executePlan } from './execute-plan.ts';

export interface ApplyOptions extends PlanOptions {
  readonly accepts: Readonly<Record<Risk['kind'], boolean>>;
  readonly dryRun: boolean;
  /** Called for a plan that the cluster has validated, before its risks are judged. */
  onPlan(plan: Plan): void;
  onProgress(line: string): void;
}

const PLANS_MAX = 3;
/** A broker creates the directories of new topics before it applies later changes. */
const WAIT_MS_PER_CHANGE = 100;
const WAIT_MS_MAX = 120_000;
const INCOMPLETE =
  "Only a part of the changes may have been made. 'odradek diff' shows the rest, and the command can be repeated.";

/**
 * Checks all changes and then makes them. Returns the last plan, and the changes of all plans. Throws a `ToolError`
 * that lists the problems.
 *
 * A plan can be out of date: the broker may lag, or a request of an interrupted run may arrive late. The cluster is
 * then read and checked anew, because a topic that has appeared may have other settings than the files.
 */
export async function applyState(
  context: NodeContext,
  client: ClusterClient,
  desired: DesiredState,
  options: ApplyOptions,
): Promise<{ plan: Plan; changes: Change[] }> {
  const sent = new Map<string, Change>();
  const refuse = (problems: readonly FileProblem[]): void =>
    refuseFor(problems, sent.size > 0 ? INCOMPLETE : undefined);
  for (let plans = 1; ; plans++) {
    const { plan, state } = await makePlan(client, desired, options);
    const { passwords, problems: withoutPassword } = readPasswords(context, plan);
    const local = [...plan.problems, ...plan.conflicts, ...withoutPassword];
    // The cluster would report an invalid value once more, in other words.
    let refusals = plan.problems.length > 0 ? [] : await validatePlan(client, plan, state);
    if (local.length + refusals.length === 0) {
      options.onPlan(plan);
      refuse(unacceptedRisks(plan, options));
      if (options.dryRun) {
        // The client counts a request with `validateOnly` as a change, for which it would wait.
        client.hasChangedMetadata = false;
        return { plan, changes: plan.changes };
      }
      refusals = await executePlan(client, plan, passwords, (line, changes = []) => {
        for (const change of changes) sent.set(`${change.type} ${change.name}`, change);
        options.onProgress(line);
      });
    }
    if (local.length > 0 || plans === PLANS_MAX || !refusals.every(({ isStale }) => isStale))
      refuse([...local, ...refusals]);
    await awaitPropagation(client, Math.min(WAIT_MS_MAX, WAIT_MS_PER_CHANGE * plan.changes.length));
    if (refusals.length === 0) return { plan, changes: [...sent.values()] };
    options.onProgress('The cluster has changed meanwhile, and is compared again.');
  }
}

function unacceptedRisks({ changes }: Plan, { accepts }: ApplyOptions): FileProblem[] {
  return changes.flatMap(({ kind, name, place, risks }) =>
    risks
      .filter(risk => !accepts[risk.kind])
      .map(risk => ({ place, message: `${kind} ${name} needs --allow-${risk.kind}: ${risk.message}` })),
  );
}
