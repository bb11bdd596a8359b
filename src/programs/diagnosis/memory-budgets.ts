import { bytesText } from '../../common/base/text/bytes-text.ts';
import type { DescribeHealthResponse } from '../../common/protocol/messages/30005-describe-health.ts';
import { NEARLY_FULL } from '../../common/runtime/memory-part.ts';
import type { Suggest } from './suggest.ts';

/** One budget of one node's memory. */
export interface NodeBudget {
  readonly node: number;
  readonly budget: string;
  readonly usedBytes: number;
  readonly limitBytes: number;
  readonly isLasting: boolean;
  readonly refusals: number;
}

/** A budget counts as full a little early, because the state that it refuses would have filled the rest. */
const FULL = 0.98;

/** The budgets of brokers, given by their ids, and of the controllers that they have asked. */
export function budgetsOf(answers: readonly (readonly [number, DescribeHealthResponse])[]): NodeBudget[] {
  const nodes = new Map([
    ...answers
      .flatMap(([, { voters }]) => voters.map(({ nodeId, memory }) => [nodeId, memory] as const))
      .filter(([, memory]) => memory.length > 0),
    ...answers.map(([id, { memory }]) => [id, memory] as const),
  ]);
  return [...nodes]
    .sort(([a], [b]) => a - b)
    .flatMap(([node, budgets]) =>
      budgets.map(({ name, usedBytes, limitBytes, isLasting, refusals }) => ({
        node,
        budget: name,
        usedBytes: Number(usedBytes),
        limitBytes: Number(limitBytes),
        isLasting,
        refusals: Number(refusals),
      })),
    );
}

/** The budgets that refuse new state or soon will, the largest first. */
export function shortBudgets(budgets: readonly NodeBudget[]): NodeBudget[] {
  return budgets
    .filter(({ isLasting, usedBytes, limitBytes }) => isLasting && usedBytes >= NEARLY_FULL * limitBytes)
    .sort((a, b) => b.usedBytes - a.usedBytes);
}

export function isFull({ usedBytes, limitBytes }: NodeBudget): boolean {
  return usedBytes >= FULL * limitBytes;
}

/** As in `groups of node 1 (90 MB of 100 MB)`. */
export function budgetText({ budget, node, usedBytes, limitBytes }: NodeBudget): string {
  return `${budget} of node ${node} (${bytesText(usedBytes)} of ${bytesText(limitBytes)})`;
}

interface Remedy {
  /** The effect of the full budget on clients. */
  readonly effect: string;
  readonly advice: (suggest: Suggest) => string;
}

const REMEDIES: Readonly<Record<string, Remedy>> = {
  producers: {
    effect: 'New idempotent producers get NOT_ENOUGH_REPLICAS, and retry.',
    advice: suggest =>
      'Let applications reuse their producers. To forget producers after 10 idle minutes, which is safe if no ' +
      `delivery.timeout.ms is longer, run: ${suggest('odradek config set', ['broker', 'all', 'producer.id.expiration.ms=600000'])}`,
  },
  groups: {
    effect: 'New groups get COORDINATOR_NOT_AVAILABLE, and retry.',
    advice: suggest =>
      `Let applications reuse their group ids. Delete each unused group, with its offsets: ${suggest('odradek group delete', ['GROUP'])}`,
  },
  transactions: {
    effect: 'New transactional ids get COORDINATOR_NOT_AVAILABLE, and retry.',
    advice: () =>
      'Let applications reuse their transactional ids. To forget idle ids after an hour, set ' +
      'transactional.id.expiration.ms=3600000 in the files of the brokers, and restart them one by one.',
  },
  share_state: {
    effect: 'Share groups get no partitions that they have not read before.',
    advice: suggest => `Delete each unused share group: ${suggest('odradek group delete', ['GROUP'])}`,
  },
  share_sessions: {
    effect: 'New share consumers get SHARE_SESSION_LIMIT_REACHED, and retry.',
    advice: () => 'Stop the share consumers that are not needed.',
  },
  metadata: {
    effect: 'New topics, partitions, ACLs, quotas, users and tokens get POLICY_VIOLATION.',
    advice: suggest =>
      `Delete unused ACLs, quotas and users, and each unused topic with its records: ${suggest('odradek topic delete', ['TOPIC'])}`,
  },
  connections: {
    effect: 'New clients cannot connect, unless another has been idle for 30 s.',
    advice: () => 'Let applications share and close their clients, or add brokers.',
  },
  schemas: {
    effect: 'The broker keeps all schemas to check records, and has less room for other state.',
    advice: () => 'Delete unused subjects of the schema registry permanently.',
  },
};

/** A later release may have budgets that this one does not know. */
export function remedyOf({ budget }: NodeBudget): Remedy {
  return REMEDIES[budget] ?? { effect: 'New state is refused.', advice: () => 'Delete what is unused.' };
}

export const MORE_MEMORY = 'A node that restarts with more memory has larger budgets.';
