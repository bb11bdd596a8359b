import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createTopic, tabbedLines } from '../../support/clients/client-records.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { readTopic } from '../../support/clients/kcat-records.ts';

/*
 * The Java client commits without flush(), against our broker and against Apache Kafka as the control. A race in that client
 * can send EndTxn before the records of the transaction; test/interop/clients/java/unflushed-commits describes it. That
 * race, shown by a client that has sent no record, is the only accepted reason for a commit to fail.
 */

const PARTITIONS = 6;
const RECORDS = 30;
const PRODUCERS = 4;
const TRANSACTIONS = 50;
const OVERTAKEN = ['InvalidTxnStateException', '0'];

describe.each(['odradek', 'apache-kafka-4.4.0'] as const)('a commit without flush() on %s', name => {
  let target: StartedTarget;

  beforeAll(async () => {
    const properties = { 'transaction.state.log.num.partitions': '2' };
    target = await startTarget('unflushed-commits', { properties }, name);
  });

  afterAll(() => target?.dispose());

  /** Runs the program on a new topic and checks that exactly the committed records are read. Returns its lines. */
  async function outcomesOf(mode: string, ...sizes: number[]): Promise<string[][]> {
    const { bootstrap } = target.broker;
    await createTopic(bootstrap, mode, PARTITIONS);
    const args = [bootstrap, mode, PARTITIONS, RECORDS, mode, ...sizes].map(String);
    const { stdout } = await runJava('unflushed-commits', NEWEST_JAVA_CLIENT, args, { timeoutMs: 200_000 });
    const outcomes = tabbedLines(stdout);
    const committed = outcomes
      .filter(([, outcome]) => outcome === 'committed')
      .flatMap(([label]) => Array.from({ length: RECORDS }, (_, index) => `${label}/${index}`));
    // The markers of the last commit may follow its answer.
    const read = async () => (await readTopic(bootstrap, mode)).map(({ value }) => value).sort();
    await expect.poll(read).toEqual(committed.sort());
    return outcomes;
  }

  test('takes all records of its transaction', async () => {
    const outcomes = await outcomesOf('plain', PRODUCERS, TRANSACTIONS);
    expect(outcomes).toHaveLength(PRODUCERS * TRANSACTIONS);
    const failures = outcomes.filter(([, outcome]) => outcome !== 'committed').map(line => line.slice(1));
    expect(failures).toEqual(failures.map(() => OVERTAKEN));
    expect(failures.length).toBeLessThan(outcomes.length / 10);
  });

  test('is refused if the client sends it before the records', async () => {
    expect(await outcomesOf('overtaken')).toEqual([
      ['first', 'committed'],
      ['overtaken', ...OVERTAKEN],
    ]);
  });
});
