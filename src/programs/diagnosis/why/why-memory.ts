import { bytesText } from '../../../common/base/text/bytes-text.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { nearConnectionLimits } from '../connection-limits.ts';
import { healthAt } from '../full-directories.ts';
import { budgetsOf, budgetText, isFull, MORE_MEMORY, remedyOf, shortBudgets } from '../memory-budgets.ts';
import type { Suggest } from '../suggest.ts';
import { distinct, type Explanation } from './explanation.ts';

/** Explains what takes the memory of the nodes, and which budgets refuse new state. */
export async function whyMemory(client: ClusterClient, suggest: Suggest): Promise<Explanation> {
  const brokers = (await describeCluster(client)).brokers.filter(({ fenced }) => !fenced);
  const asked = await Promise.all(
    brokers.map(async each => [each.id, await healthAt(client, each, true)] as const),
  );
  const answered = asked.flatMap(([id, health]) =>
    health instanceof KafkaError ? [] : [[id, health] as const],
  );
  if (answered.length === 0 && asked[0] !== undefined) throw asked[0][1];
  const budgets = budgetsOf(answered);
  const short = shortBudgets(budgets);
  const answers = short.map(each =>
    isFull(each)
      ? `The budget ${budgetText(each)} is full. ${remedyOf(each).effect}`
      : `The budget ${budgetText(each)} is nearly full.`,
  );
  if (short.length === 0 && budgets.length > 0)
    answers.push('No budget that refuses new state is nearly full.');
  for (const { id } of brokers)
    if (!budgets.some(({ node }) => node === id)) answers.push(`Broker ${id} has not told its budgets.`);
  const near = nearConnectionLimits(answered, suggest);
  answers.push(...near.map(({ message }) => message));
  const rows = budgets
    .filter(({ usedBytes, refusals }) => usedBytes > 0 || refusals > 0)
    .map(each => [
      each.node,
      each.budget,
      bytesText(each.usedBytes),
      bytesText(each.limitBytes),
      each.isLasting ? each.refusals : '-',
    ]);
  return {
    answers,
    advice: distinct([
      ...short.flatMap(each => remedyOf(each).advice(suggest)),
      ...(short.length > 0 ? [MORE_MEMORY] : []),
      ...near.map(({ advice }) => advice),
    ]),
    tables: [{ title: 'Budgets in use', head: ['node', 'budget', 'used', 'limit', 'refusals'], rows }],
    figures: { budgets },
  };
}
