// Writes one invoice for each order, exactly once, even if the program fails and is started again.
// Usage: node exactly-once.mjs HOST:PORT    (the topics `orders` and `invoices` must exist)
import { Kafka, logLevel, Partitioners } from 'kafkajs';

const GROUP = 'billing';
const kafka = new Kafka({ brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING });

// A new producer with this transactional id fences the previous one, and aborts its open transaction.
// So run one instance of this program. Several instances need a transactional id for each input partition.
const producer = kafka.producer({
  transactionalId: 'billing',
  idempotent: true,
  maxInFlightRequests: 1,
  createPartitioner: Partitioners.DefaultPartitioner,
});
const consumer = kafka.consumer({ groupId: GROUP, readUncommitted: false, maxWaitTimeInMs: 500 });

async function bill({ topic, partition, message }) {
  const transaction = await producer.transaction();
  try {
    const invoice = { key: message.key, value: `invoice for ${message.value}` };
    await transaction.send({ topic: 'invoices', messages: [invoice] });
    // The consumer's offset is part of the transaction: both are committed, or neither.
    const offset = String(BigInt(message.offset) + 1n);
    await transaction.sendOffsets({
      consumerGroupId: GROUP,
      topics: [{ topic, partitions: [{ partition, offset }] }],
    });
    await transaction.commit();
    console.log(invoice.value);
  } catch (error) {
    await transaction.abort();
    throw error;
  }
}

async function stop() {
  await consumer.disconnect();
  await producer.disconnect();
}

process.once('SIGINT', stop);
consumer.on(consumer.events.CRASH, ({ payload }) => {
  if (payload.restart) return;
  console.error(payload.error.message);
  process.exitCode = 1;
  stop();
});

await producer.connect();
await consumer.connect();
await consumer.subscribe({ topic: 'orders', fromBeginning: true });
await consumer.run({ autoCommit: false, eachMessage: bill });
