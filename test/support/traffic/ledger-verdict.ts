/** `unknown`: the commit was requested and not confirmed, so either result is right. */
export type TransactionOutcome = 'committed' | 'aborted' | 'unknown';

/**
 * Compares the outcomes of numbered transactions with the numbers that a reader of committed records got from each
 * partition. Each transaction wrote its number once to every partition.
 */
export function ledgerProblems(
  outcomes: ReadonlyMap<number, TransactionOutcome>,
  partitions: readonly (readonly number[])[],
): string[] {
  const problems: string[] = [];
  const report = (what: string, numbers: readonly number[]) => {
    if (numbers.length > 0) problems.push(`${what}: ${numbers.length} (${numbers.slice(0, 5).join(', ')})`);
  };
  const shown = partitions.map(numbers => new Set(numbers));
  const anywhere = [...new Set(partitions.flat())];
  const committed = [...outcomes.keys()].filter(number => outcomes.get(number) === 'committed');
  report(
    'committed transactions that are lost',
    committed.filter(number => !anywhere.includes(number)),
  );
  report(
    'transactions that are shown in some partitions only',
    anywhere.filter(number => !shown.every(numbers => numbers.has(number))),
  );
  report(
    'aborted transactions that are shown',
    anywhere.filter(number => outcomes.get(number) === 'aborted'),
  );
  report(
    'records that nobody wrote',
    anywhere.filter(number => !outcomes.has(number)),
  );
  report(
    'transactions that are doubled or out of order',
    partitions.flatMap(numbers => numbers.filter((number, index) => number <= (numbers[index - 1] ?? -1))),
  );
  return problems;
}
