import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { ApiKeys } from '../../../src/common/protocol/api-keys.ts';
import { Bank, bankTimeoutMs } from '../../support/transactions/bank.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';
import { targetName } from '../../support/processes/broker-target.ts';
import { LateBytesProxy } from '../../support/faults/late-bytes-proxy.ts';

/*
 * The feature transaction.version is moved to 1 and back to 2 by Apache Kafka's own tool while the bank of
 * `test/support/transactions/bank.ts` works. A client learns of the level when it connects: each time a broker is killed,
 * and the clients go on in the other protocol, with the producer id and the epoch that they have. Connections that were
 * not cut go on in the protocol before.
 */

/** How long it goes on at least, for so many moves. */
const SECONDS = 30;
const MOVES_MIN = 4;
/** The first version of EndTxn that belongs to the second transaction protocol. */
const SECOND_PROTOCOL_END_TXN = 5;
/** How many transactions end before a broker is killed, and after the last one. */
const STAY_TRANSACTIONS = 10;
const PATIENCE_MS = 60_000;

/** Of each of the transaction protocols. */
interface Counts {
  readonly first: number;
  readonly second: number;
}

/** In the client ids that Java producers give themselves. */
const PRODUCER = 'producer';

describe.each([1, 3])(`transaction.version on ${targetName()}, brokers: %i`, brokers => {
  test('moves to and fro under the transactions of Java clients, which stay exact', {
    timeout: bankTimeoutMs(SECONDS),
  }, async () => {
    const proxy = await LateBytesProxy.open(brokers);
    const bank = await Bank.open({ brokers, seconds: SECONDS, proxy });
    const tools = await KafkaToolDriver.start();
    try {
      const features = async (...args: string[]): Promise<string> => {
        const where = ['--bootstrap-server', bank.cluster.bootstrap];
        const command = [...where, ...args];
        const { exitCode, stdout, stderr } = await tools.run(
          'org.apache.kafka.tools.FeatureCommand',
          command,
        );
        if (exitCode !== 0) throw new Error(`kafka-features ${args.join(' ')}: ${stdout}${stderr}`);
        return stdout;
      };
      const moves: (Counts & { level: number })[] = [];
      await bank.run(async end => {
        for (let level = 1; moves.length < MOVES_MIN || Date.now() < end; level = level === 1 ? 2 : 1) {
          const direction = level === 1 ? 'downgrade' : 'upgrade';
          await features(direction, '--feature', `transaction.version=${level}`);
          const moved = new RegExp(`transaction\\.version.*FinalizedVersionLevel: ${level}\\b`);
          await expect.poll(() => features('describe'), { timeout: 60_000 }).toMatch(moved);
          for (let killed = 0; killed < brokers; killed++) {
            await transactionsEnd(proxy);
            await bank.killNext();
          }
          moves.push({ level, ...(await transactionsEnd(proxy, level === 1 ? 'first' : 'second')) });
        }
      });
      console.log(`transaction.version with ${brokers} brokers, EndTxn of each protocol:`, moves);
      bank.expectSound();
    } finally {
      await tools.close();
      await bank.close();
    }
  });
});

/** Waits until some transactions have ended, in a protocol if it is given. Returns how many in each. */
async function transactionsEnd(proxy: LateBytesProxy, protocol?: 'first' | 'second'): Promise<Counts> {
  const before = protocolsOf(proxy);
  for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(50)) {
    const now = protocolsOf(proxy);
    const ended = { first: now.first - before.first, second: now.second - before.second };
    const wanted = protocol === undefined ? ended.first + ended.second : ended[protocol];
    if (wanted >= STAY_TRANSACTIONS) return ended;
    if (Date.now() > deadline) {
      throw new Error(`transactions that ended in ${PATIENCE_MS} ms: ${JSON.stringify(ended)}`);
    }
  }
}

/** How many EndTxn requests of each of the transaction protocols have come. */
function protocolsOf(proxy: LateBytesProxy): Counts {
  const counts = { first: 0, second: 0 };
  for (const [version, count] of proxy.countsOf(ApiKeys.END_TXN, PRODUCER)) {
    counts[version < SECOND_PROTOCOL_END_TXN ? 'first' : 'second'] += count;
  }
  return counts;
}
