import { expect, test } from 'vitest';
import { MINIMAL_LINES, readConfig } from './config-of-text.ts';

test.each([
  ['port=9092', 'Apache Kafka 4 no longer has it: it became listeners'],
  ['advertised.host.name=a', 'Apache Kafka 4 no longer has it: it became advertised.listeners'],
  ['quota.producer.default=9', 'quotas are set with kafka-configs.sh'],
  ['message.format.version=2.8', 'records are stored in format v2'],
  ['max.request.size=1', 'it is a key of clients, not of brokers'],
  ['bootstrap.servers=a:1', 'it is a key of clients, not of brokers'],
  ['confluent.balancer.enable=true', 'it belongs to Confluent Platform'],
  ['cruise.control.metrics.topic=m', 'it belongs to Cruise Control'],
])('a key that Kafka removed or that another product has passes with a warning: %s', (line, reason) => {
  const { errorLines, warningLines } = readConfig(`${MINIMAL_LINES}${line}\n`);
  expect(errorLines).toEqual([]);
  expect(warningLines).toHaveLength(1);
  expect(warningLines[0]).toContain(`f.properties:6: ${line.split('=')[0]}: has no effect: `);
  expect(warningLines[0]).toContain(reason);
});
