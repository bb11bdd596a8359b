import { afterAll, describe, expect, test } from 'vitest';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTopic } from '../../support/clients/client-records.ts';
import { type StartedTarget, startTarget, targetName } from '../../support/processes/broker-target.ts';
import { compileJava, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import type { Entry, Write } from '../../support/ledger/entries.ts';
import { Ledger } from '../../support/ledger/ledger.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { clientOf } from '../../support/stored-data/fill-broker.ts';

const PARTITIONS = 3;
/** Apache Kafka starts slowly; a few rounds prove the check. `KILLS` overrides. */
const KILLS = Number(process.env['KILLS'] ?? (targetName() === 'odradek' ? 20 : 3));

/** Pseudo-random pauses from a fixed seed: the same schedule in every run. */
function* pauses(): Generator<number, never> {
  let state = 12345;
  for (;;) {
    state = (state * 1103515245 + 12345) % 2147483648;
    yield 150 + (state % 700);
  }
}

const started: StartedTarget[] = [];

afterAll(async () => {
  for (const target of started) await target.dispose();
});

/** Kills and restarts the broker again and again, each time in the middle of the load. */
async function killRepeatedly(target: StartedTarget, progress: () => number): Promise<void> {
  const pause = pauses();
  for (let kill = 0; kill < KILLS; kill++) {
    const before = progress();
    const deadline = performance.now() + 90_000;
    while (progress() === before && performance.now() < deadline) await sleep(5);
    expect(progress(), `acknowledgements before kill ${kill}`).toBeGreaterThan(before);
    await sleep(pause.next().value);
    await target.broker.kill();
    await target.broker.start();
  }
}

/** Reads all records from the start. Rejects at a gap in the offsets. */
async function readAll(target: StartedTarget, topic: string): Promise<Entry[]> {
  const kafka = clientOf(target.broker);
  const admin = kafka.admin();
  await admin.connect();
  const ends = new Map<number, number>();
  for (const { partition, high } of await admin.fetchTopicOffsets(topic)) ends.set(partition, Number(high));
  await admin.disconnect();
  const total = [...ends.values()].reduce((sum, end) => sum + end, 0);
  const records: Entry[] = [];
  const nextOffsets = Array.from({ length: PARTITIONS }, () => 0);
  const consumer = kafka.consumer({ groupId: `reader-of-${topic}`, maxWaitTimeInMs: 200 });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`read ${records.length} of ${total} records`)), 180_000);
    consumer
      .run({
        eachBatch: async ({ batch, resolveOffset }) => {
          for (const message of batch.messages) {
            const offset = nextOffsets[batch.partition]!++;
            if (Number(message.offset) !== offset)
              reject(new Error(`offset ${message.offset} where ${offset} was due`));
            records.push({ partition: batch.partition, offset, value: String(message.value) });
          }
          resolveOffset(batch.lastOffset());
          if (records.length < total) return;
          clearTimeout(timer);
          resolve();
        },
      })
      .catch(reject);
  });
  await consumer.disconnect();
  return records;
}

describe(`kill -9 in the middle of a producer, ${KILLS} times`, () => {
  test.concurrent('an idempotent Java producer loses nothing, doubles nothing and keeps the order', {
    timeout: 400_000,
  }, async () => {
    const target = await startTarget('crash-java');
    started.push(target);
    await createTopic(target.broker.bootstrap, 'crash', PARTITIONS);
    const classPath = await compileJava('acked-producer', '4.4.0');
    const acked: Write[] = [];
    let sent = 0;
    const args = [
      ...JAVA_FLAGS,
      '-cp',
      classPath,
      'Main',
      target.broker.bootstrap,
      'crash',
      `${PARTITIONS}`,
      '5000',
    ];
    const producer = startCommand('java', [...args, 'enable.idempotence=true'], {
      timeoutMs: 380_000,
      keepInputOpen: true,
      onLine: line => {
        const [kind, first, second, value = ''] = line.split('\t');
        if (kind === 'acked') acked.push({ partition: Number(first), offset: Number(second), value });
        if (kind === 'sent') sent = Number(first);
      },
    });
    await killRepeatedly(target, () => acked.length);
    producer.child.stdin?.end();
    await producer.result;
    expect(acked).toHaveLength(sent);
    const written = acked.toSorted((a, b) => Number(a.value) - Number(b.value));
    const read = await readAll(target, 'crash');
    expect(problemsOf(written, read)).toEqual([]);
    expect(read.length).toBe(sent);
  });

  test.concurrent('a kafkajs producer loses nothing that was acknowledged', {
    timeout: 400_000,
  }, async () => {
    const target = await startTarget('crash-kafkajs');
    started.push(target);
    await createTopic(target.broker.bootstrap, 'crash', PARTITIONS);
    const producer = clientOf(target.broker).producer({ maxInFlightRequests: 1 });
    await producer.connect();
    // kafkajs sends a batch again, and a send that has failed may be in the log.
    const ledger = new Ledger({ mayRepeat: true, mayHaveOthers: true });
    let stopped = false;
    const load = (async () => {
      for (let number = 0; !stopped; number += 10) {
        const partition = (number / 10) % PARTITIONS;
        const batch = Array.from({ length: 10 }, (_, i) => number + i);
        const messages = batch.map(value => ({ value: `${value}`, partition }));
        try {
          const [answer] = await producer.send({ topic: 'crash', messages, acks: -1 });
          ledger.takeBatch(Number(answer?.baseOffset), messages);
        } catch {
          // Not acknowledged within kafkajs's own retries: it may be there or not, and nobody was told.
          await sleep(20);
        }
      }
    })();
    await killRepeatedly(target, () => ledger.written.length);
    stopped = true;
    await load;
    await producer.disconnect();
    expect(ledger.problems(await readAll(target, 'crash'))).toEqual([]);
  });
});
