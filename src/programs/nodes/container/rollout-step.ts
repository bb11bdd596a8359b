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
 * The next step of a rollout. `delete` is for a pod whose node does not run, so it stops nothing. `evict` stops a node,
 * and is subject to the disruption budget.
 */
export type RolloutStep<Pod> =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reasons: readonly string[] }
  | { readonly kind: 'delete' | 'evict'; readonly pod: Pod };

/**
 * Chooses the next step for `pods`, which are in the order of their replacement. A running node is stopped only while
 * no other pod has a problem. A pod with a problem goes first, because the new template may be its repair.
 */
export function nextRolloutStep<Pod extends RolloutPod>(pods: readonly Pod[]): RolloutStep<Pod> {
  const troubled = pods.filter(pod => pod.problem !== undefined);
  const stopped = troubled.find(pod => pod.isOutdated && !pod.isRunning);
  if (stopped !== undefined) return { kind: 'delete', pod: stopped };
  const next = pods.find(pod => pod.isOutdated && troubled.every(other => other === pod));
  if (next !== undefined) return { kind: 'evict', pod: next };
  if (troubled.length === 0) return { kind: 'done' };
  return { kind: 'wait', reasons: troubled.map(pod => `${pod.name}: ${pod.problem}`) };
}
