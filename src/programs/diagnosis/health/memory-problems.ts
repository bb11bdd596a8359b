import { nearConnectionLimits } from '../connection-limits.ts';
import { budgetsOf, budgetText, isFull, MORE_MEMORY, remedyOf, shortBudgets } from '../memory-budgets.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, problem } from './problem.ts';
import { given, type Survey } from './survey.ts';

/** One problem for each kind of state whose budget is full or nearly full on some nodes, and for connections. */
export function* memoryProblems({ reports }: Survey, suggest: Suggest): Iterable<Problem> {
  const answers = reports.flatMap(({ broker, health }) => {
    const answer = given(health);
    return answer === undefined ? [] : [[broker.id, answer] as const];
  });
  for (const { message, advice } of nearConnectionLimits(answers, suggest))
    yield problem('connections-nearly-full', message, 'At the limit, new clients cannot connect.', advice);
  for (const budgets of Map.groupBy(shortBudgets(budgetsOf(answers)), ({ budget }) => budget).values()) {
    const { effect, advice } = remedyOf(budgets[0]!);
    const next = `${MORE_MEMORY} ${advice(suggest)}`;
    const full = budgets.filter(isFull);
    if (full.length > 0) {
      const names = full.map(budgetText);
      yield problem('memory-full', `Memory budgets are full: ${someOf(names)}`, effect, next, restOf(names));
    } else {
      const names = budgets.map(budgetText);
      const message = `Memory budgets are nearly full: ${someOf(names)}`;
      yield problem(
        'memory-nearly-full',
        message,
        `Clients are served until one is full. ${effect.replace(/^\w/, first => `Then ${first.toLowerCase()}`)}`,
        next,
        restOf(names),
      );
    }
  }
}
