/** A pod of a StatefulSet of the Helm chart. */
export interface RolloutPod {
  readonly name: string;
  /** Whether the pod exists, is not being deleted, and was made from an earlier template. */
  readonly isOutdated: boolean;
  /** Whether the node's process runs. */
  readonly isRunning: boolean;
  /** Why the cluster cannot rely on this pod; `undefined` if its node is ready and in sync. */
  readonly problem: string | undefined;
}

/**
 * The next step of a rollout. `evict` is subject to the disruption budget. `delete` is for a pod that has a problem,
 * which the budget may count as disrupted already.
 */
export type RolloutStep<Pod> =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reasons: readonly string[] }
  | { readonly kind: 'delete' | 'evict'; readonly pod: Pod };

/** Returns the reasons of the stop rule against stopping a pod's node. */
export type PodJudge<Pod> = (pod: Pod) => readonly string[];

/**
 * Chooses the next step for `pods`, which are in the order of their replacement. No running node is stopped until the
 * pods of the new template are in sync, so a wrong template costs one node. An outdated pod with a problem goes first,
 * because the new template may be its repair.
 *
 * `survey` resolves to `undefined` if the cluster cannot be asked. A node can then be spared only if all others are in
 * sync, because the stop rule never objects to that.
 */
export async function nextRolloutStep<Pod extends RolloutPod>(
  pods: readonly Pod[],
  survey: () => Promise<PodJudge<Pod> | undefined>,
): Promise<RolloutStep<Pod>> {
  const troubled = pods.filter(pod => pod.problem !== undefined);
  const problems = troubled.map(pod => `${pod.name}: ${pod.problem}`);
  const stopped = troubled.find(pod => pod.isOutdated && !pod.isRunning);
  if (stopped !== undefined) return { kind: 'delete', pod: stopped };
  if (troubled.some(pod => !pod.isOutdated)) return { kind: 'wait', reasons: problems };
  const candidates = troubled.length > 0 ? troubled : pods.filter(pod => pod.isOutdated).slice(0, 1);
  if (candidates.length === 0) return { kind: 'done' };
  const judge = await survey();
  if (judge === undefined)
    return candidates.length === 1
      ? { kind: 'evict', pod: candidates[0]! }
      : { kind: 'wait', reasons: problems };
  const pod = candidates.find(each => judge(each).length === 0);
  if (pod !== undefined) return { kind: pod.problem === undefined ? 'evict' : 'delete', pod };
  return { kind: 'wait', reasons: candidates.map(each => `${each.name}: ${judge(each).join(', ')}`) };
}
