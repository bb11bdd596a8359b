import { applyState } from '../../../apply/execution/apply-state.ts';
import { refuseFor } from '../../../apply/file-problem.ts';
import { loadDesiredState } from '../../../apply/files/load-desired-state.ts';
import { makePlan } from '../../../apply/plan/make-plan.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { printJson } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { withCluster } from '../../frame/with-cluster.ts';
import { planJson, printPlan, summaryOf } from './print-plan.ts';

type DiffArguments = Parameters<typeof withCluster>[1] & {
  readonly paths: readonly string[];
  readonly json: boolean;
};

type ApplyArguments = DiffArguments & {
  readonly prune: boolean;
  readonly allowDataLoss: boolean;
  readonly allowLockout: boolean;
  readonly setPassword: readonly string[];
  readonly dryRun: boolean;
};

/** The exit code of `diff` if the cluster differs from the files. */
const DRIFT = 2;
const IN_SYNC = 'The cluster agrees with the files.';
const UNCHANGED = 'Nothing has been changed.';

export async function runDiff(context: ToolContext, args: DiffArguments): Promise<number> {
  const desired = loadDesiredState(context, args.paths);
  const { plan } = await withCluster(context, args, client =>
    makePlan(client, desired, { prune: true, setPasswords: [] }),
  );
  refuseFor(plan.problems, 'The cluster could not be compared with the files.');
  const hasDrift = plan.changes.length + plan.conflicts.length > 0;
  if (args.json) printJson(context, planJson(plan));
  else {
    printPlan(context, plan);
    context.print(hasDrift ? summaryOf(plan) : IN_SYNC);
  }
  return hasDrift ? DRIFT : 0;
}

export async function runApply(context: ToolContext, args: ApplyArguments): Promise<number> {
  const desired = loadDesiredState(context, args.paths);
  if (args.prune && Object.values(desired.owns).every(names => names.length === 0))
    throw new ToolError(
      "--prune deletes only the names that the files list under 'owns', and they list none.",
    );
  const { plan, changes } = await withCluster(context, args, client =>
    applyState(context, client, desired, {
      prune: args.prune,
      setPasswords: args.setPassword,
      accepts: { 'data-loss': args.allowDataLoss, lockout: args.allowLockout },
      dryRun: args.dryRun,
      onPlan: each => args.json || printPlan(context, each),
      onProgress: line => args.json || context.print(line),
    }),
  );
  if (args.json) printJson(context, { ...planJson({ ...plan, changes }), isApplied: !args.dryRun });
  else if (changes.length === 0)
    context.print(plan.kept.length === 0 ? `${IN_SYNC} ${UNCHANGED}` : UNCHANGED);
  else if (args.dryRun) context.print(`${summaryOf(plan)} ${UNCHANGED}`);
  else context.print(`Made ${counted(changes.length, 'change')}.`);
  return 0;
}
