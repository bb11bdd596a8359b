// Connects with TLS, logs in with SCRAM, and writes one record to the topic `events`.
// Usage: KAFKA_USER=alice KAFKA_PASSWORD=secret node secured-client.mjs HOST:PORT secure/authority.pem
import { readFileSync } from 'node:fs';
import { Kafka, logLevel, Partitioners } from 'kafkajs';

const [brokers, authority] = process.argv.slice(2);
const { KAFKA_USER: username, KAFKA_PASSWORD: password } = process.env;

const kafka = new Kafka({
  brokers: brokers.split(','),
  // Trust only the cluster's own certificate authority. Node also checks the broker's host name.
  ssl: { ca: [readFileSync(authority, 'utf8')] },
  sasl: { mechanism: 'scram-sha-512', username, password },
  logLevel: logLevel.NOTHING,
});

const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
try {
  await producer.connect();
  const [{ partition, baseOffset }] = await producer.send({
    topic: 'events',
    messages: [{ value: `hello from ${username}` }],
  });
  console.log(`written to events-${partition} at offset ${baseOffset}`);
} catch (error) {
  // A wrong password fails in connect(). A missing ACL fails in send().
  console.error(error.message);
  process.exitCode = 1;
} finally {
  await producer.disconnect();
}
