// A consumer with a defect: it commits a batch first, so a rebalance makes it skip the rest of the batch.
// Usage: odradek dev --topic orders --faults 1 -- node commit-before-processing.mjs [--repaired]
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';

const isRepaired = process.argv.includes('--repaired');
const ORDERS = 20;
const topic = 'orders';
const groupId = 'billing';

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  logLevel: logLevel.NOTHING,
  retry: { retries: 100, initialRetryTime: 50, maxRetryTime: 500 },
});
const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
await producer.connect();
await producer.send({ topic, messages: Array.from({ length: ORDERS }, (_, n) => ({ value: `order ${n}` })) });
await producer.disconnect();

const billed = new Set();
const consumer = kafka.consumer({ groupId, heartbeatInterval: 10, maxWaitTimeInMs: 100 });
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  autoCommit: false,
  async eachBatch({ batch: { partition, messages }, commitOffsetsIfNecessary, heartbeat }) {
    // Not `consumer.commitOffsets`: called here after an expired session, it stops the consumer for good.
    const commit = ({ offset }) =>
      commitOffsetsIfNecessary({
        topics: [{ topic, partitions: [{ partition, offset: `${Number(offset) + 1}` }] }],
      });
    if (!isRepaired) await commit(messages.at(-1));
    for (const message of messages) {
      await sleep(20);
      billed.add(String(message.value));
      // The repair: commit an order after it is billed. It may then be billed twice, so billing must tolerate that.
      if (isRepaired) await commit(message);
      // This throws when the group rebalances. The consumer then continues at the committed offset.
      await heartbeat();
    }
  },
});

// Wait until the group has no lag. `disconnect` lets a batch in progress finish.
const admin = kafka.admin();
for (let committed = 0; committed < ORDERS; await sleep(100)) {
  try {
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic] });
    committed = Number(partitions[0].offset);
  } catch (error) {
    // The coordinator may be moving, and kafkajs does not repeat this request.
    if (!error.retriable) throw error;
  }
}
await Promise.all([admin.disconnect(), consumer.disconnect()]);

console.log(`${ORDERS} orders were committed, and ${billed.size} were billed`);
// A kafkajs consumer that is just restarting after an error misses `disconnect`, and would run on.
process.exit(billed.size === ORDERS ? 0 : 1);
