/* The headers of dead letters, with the names and the bytes that Spring Kafka and Kafka Connect give them. */

const FAILURE = 'java.lang.IllegalStateException';

/** It is longer than the part of a header that a list of records has. */
export const STACK_TRACE = [
  `${FAILURE}: no stock`,
  ...Array.from(
    { length: 12 },
    (_, n) => `\tat com.example.shop.OrderListener.step${n}(OrderListener.java:${40 + n})`,
  ),
  'Caused by: java.net.SocketTimeoutException: Read timed out',
].join('\n');

export const FAILED_AT = Date.UTC(2026, 0, 31, 8);

export function bigEndian(size: number, value: number | bigint): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * size, '0'), 'hex');
}

/** Spring's DeadLetterPublishingRecoverer has the prefix `kafka_dlt-`, and its retry topics have `kafka_`. */
export function springHeaders(
  topic: string,
  partition: number,
  offset: number | bigint,
  prefix = 'kafka_dlt-',
) {
  return {
    [`${prefix}exception-fqcn`]: Buffer.from(FAILURE),
    [`${prefix}exception-message`]: Buffer.from('no stock'),
    [`${prefix}exception-stacktrace`]: Buffer.from(STACK_TRACE),
    [`${prefix}original-topic`]: Buffer.from(topic),
    [`${prefix}original-partition`]: bigEndian(4, partition),
    [`${prefix}original-offset`]: bigEndian(8, offset),
    [`${prefix}original-timestamp`]: bigEndian(8, FAILED_AT),
    [`${prefix}original-timestamp-type`]: Buffer.from('CreateTime'),
    'kafka_dlt-original-consumer-group': Buffer.from('packing'),
  };
}

export function springRetryHeaders(topic: string, partition: number, offset: number) {
  return {
    ...springHeaders(topic, partition, offset, 'kafka_'),
    'retry_topic-original-timestamp': bigEndian(6, FAILED_AT),
    'retry_topic-attempts': bigEndian(4, 4),
    'retry_topic-backoff-timestamp': bigEndian(6, FAILED_AT + 1000),
  };
}

export function connectHeaders(topic: string, partition: number, offset: number) {
  const facts = { topic, partition, offset, stage: 'VALUE_CONVERTER', 'exception.stacktrace': STACK_TRACE };
  return Object.fromEntries(
    Object.entries(facts).map(([name, value]) => [`__connect.errors.${name}`, Buffer.from(`${value}`)]),
  );
}
