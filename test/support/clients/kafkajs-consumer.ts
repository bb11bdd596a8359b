import type { Consumer, EachMessageHandler } from 'kafkajs';

/**
 * Runs a consumer through a restart of all brokers. kafkajs stops for good if they shut down while it looks for its
 * coordinator, with Apache Kafka too.
 */
export async function keepConsuming(consumer: Consumer, eachMessage: EachMessageHandler): Promise<void> {
  consumer.on(consumer.events.CRASH, async ({ payload: { restart, error } }) => {
    if (restart) return;
    if (error.message === 'Failed to find group coordinator') await consumer.run({ eachMessage });
    else console.error('kafkajs has stopped', error);
  });
  await consumer.run({ eachMessage });
}
