// A producer with a defect: when an answer is lost, its retry writes the order a second time.
// Usage: odradek dev --topic orders --faults 1 -- node retry-without-idempotence.mjs [--repaired]
import { Kafka, logLevel, Partitioners } from 'kafkajs';

const isRepaired = process.argv.includes('--repaired');
const ORDERS = 60;

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  logLevel: logLevel.NOTHING,
  retry: { retries: 100, initialRetryTime: 50, maxRetryTime: 500 },
});
// The repair: an idempotent producer numbers its batches, so the broker recognizes a retry.
const producer = kafka.producer({
  idempotent: isRepaired,
  createPartitioner: Partitioners.DefaultPartitioner,
});
await producer.connect();

let written = 0;
for (let order = 1; order <= ORDERS; order++) {
  const [{ baseOffset }] = await producer.send({ topic: 'orders', messages: [{ value: `order ${order}` }] });
  written = Number(baseOffset) + 1;
}
await producer.disconnect();

console.log(`${ORDERS} orders were sent, and ${written} were written`);
process.exitCode = written === ORDERS ? 0 : 1;
