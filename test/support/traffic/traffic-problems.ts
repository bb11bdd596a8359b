import type { Entry, Policy } from '../ledger/entries.ts';
import { findingsOf } from '../ledger/findings.ts';
import { describeFindings, emptinessOf } from '../ledger/problems.ts';
import type { LogContents } from '../logs/replicas.ts';
import { type ClientHistory, IDEMPOTENT } from './client-history.ts';

/** Such a producer sends records again, and its failed sends may be in the log. */
const WITHOUT_IDEMPOTENCE: Policy = { mayRepeat: true, mayReorder: true, mayHaveOthers: true };

/** Compares the logs of one client's topic with the acknowledgements of its producer and the reads of its consumer. */
export function problemsIn(history: ClientHistory, logs: readonly LogContents[]): string[] {
  const isIdempotent = IDEMPOTENT.has(history.client);
  const written = history.acked
    .toSorted((a, b) => a.number - b.number)
    // librdkafka knows no offset when the broker says that a retried batch was there already.
    .map(({ partition, offset, number }) => ({
      partition,
      offset: offset < 0 ? undefined : offset,
      value: `${number}`,
    }));
  const stored = entriesOf(logs.map(({ values }) => values));
  const batchOf = ({ partition, offset }: Entry): string =>
    offset === undefined ? '' : (logs[Number(partition)]?.batchOf(offset) ?? '');
  const ofProducer = findingsOf(written, stored, isIdempotent ? {} : WITHOUT_IDEMPOTENCE);
  const ofConsumer = findingsOf(stored, entriesOf(history.values));
  const problems = [
    ...describeFindings(ofProducer, batchOf).map(problem => `in the logs, ${problem}`),
    ...describeFindings(ofConsumer).map(problem => `the consumer differs from the logs, ${problem}`),
    ...emptinessOf(written),
    ...(isIdempotent ? wrongCounts(history, logs) : []),
  ];
  if (problems.length > 0) problems.push(`the client said: ${history.notes.slice(-5).join('; ')}`);
  return problems;
}

/** `partitions` has the values of each partition by offset. Holes are left out. */
function entriesOf(partitions: readonly (readonly string[])[]): Entry[] {
  return partitions.flatMap((values, partition) =>
    values.flatMap((value, offset) => ({ partition, offset, value })),
  );
}

/** Each send of an idempotent producer is acknowledged, and takes one offset. */
function wrongCounts({ acked, sent }: ClientHistory, logs: readonly LogContents[]): string[] {
  const problems: string[] = [];
  const held = logs.reduce((sum, { values }) => sum + values.length, 0);
  if (held !== sent) problems.push(`the logs hold ${held} records, ${sent} were sent`);
  if (acked.length !== sent) problems.push(`${acked.length} of ${sent} sends were acknowledged`);
  return problems;
}
