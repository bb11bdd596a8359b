import { type ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import { type ClusterState, readClusterState } from '../cluster-state.ts';
import type { DesiredState } from '../desired-state.ts';
import type { Place } from '../file-problem.ts';
import { Plan } from './change.ts';
import { markLockouts } from './lockout.ts';
import { planAcls, planQuotas, planUsers } from './plan-access.ts';
import { ownsTopic, planTopics } from './plan-topics.ts';

export interface PlanOptions {
  readonly prune: boolean;
  /** Patterns for the existing users whose passwords are to be replaced. */
  readonly setPasswords: readonly string[];
}

/** Compares the files with the cluster. It only reads, and only the kinds that the files list or own. */
export async function makePlan(
  client: ClusterClient,
  desired: DesiredState,
  { prune, setPasswords }: PlanOptions,
): Promise<{ plan: Plan; state: ClusterState }> {
  const concerns = (kind: 'users' | 'acls' | 'quotas'): boolean =>
    desired[kind].size + desired.owns[kind].length > 0;
  const state = await readClusterState(client, {
    topic: name => desired.topics.has(name) || ownsTopic(desired, name),
    users: concerns('users'),
    acls: concerns('acls'),
    quotas: concerns('quotas'),
  });
  const plan = new Plan(prune);
  const compare = <T>(
    list: T | RefusedError,
    wanted: ReadonlyMap<string, { readonly place: Place }>,
    run: (list: T) => void,
  ): void => {
    if (list instanceof RefusedError)
      plan.problems.push({ place: wanted.values().next().value?.place, message: list.message });
    else run(list);
  };
  await planTopics(client, desired, state, plan);
  compare(state.users, desired.users, users => planUsers(desired, users, setPasswords, plan));
  compare(state.acls, desired.acls, acls => planAcls(desired, acls, plan));
  compare(state.quotas, desired.quotas, quotas => planQuotas(desired, quotas, plan));
  await markLockouts(client, desired, state, plan);
  return { plan, state };
}
