import { expect, test } from 'vitest';
import { MINIMAL_LINES, readConfig } from '../../../../support/config/config-of-text.ts';

test.each([
  ['port=9092', 'Apache Kafka 4 no longer has it: it became listeners'],
  ['advertised.host.name=a', 'Apache Kafka 4 no longer has it: it became advertised.listeners'],
  ['quota.producer.default=9', 'quotas are set with kafka-configs.sh'],
  ['message.format.version=2.8', 'records are stored in format v2'],
  ['max.request.size=1', 'it is a key of clients, not of brokers'],
  ['bootstrap.servers=a:1', 'it is a key of clients, not of brokers'],
  ['confluent.balancer.enable=true', 'it belongs to Confluent Platform'],
  ['cruise.control.metrics.topic=m', 'it belongs to Cruise Control'],
  ['opa.authorizer.url=http://opa', 'Open Policy Agent'],
  ['sasl.mechanism=PLAIN', 'it is a key of clients, not of brokers'],
  ['metadata.log.segment.min.bytes=1', 'Apache Kafka 4 no longer has it'],
  ['queued.max.requests=5', 'requests do not wait for a thread'],
  ['listener.name.plaintext.connections.max.idle.ms=5', 'is read only without the name of a listener'],
  ['listener.name.plaintext.delegation.token.secret.key=hunter2', 'is read only without the name'],
  ['listener.name.plaintext.oauthbearer.oauth.jwks.uri=x', 'it is not a known key'],
  ['prometheus.metrics.reporter.token=hunter2', 'it is not a known key'],
  ['my.reporter.url=${env:NOT_SET}', 'it is not a known key'],
  ['my.reporter.tags=', 'it is not a known key'],
  ['version=3.9', 'it is not a known key'],
  ['log.cleaner.io.buffer.count=1', 'the nearest known one is log.cleaner.io.buffer.size'],
])('a key that Kafka removed or that another product has passes with a warning: %s', (line, reason) => {
  const { errorLines, warningLines } = readConfig(`${MINIMAL_LINES}${line}\n`);
  expect(errorLines).toEqual([]);
  expect(warningLines).toHaveLength(1);
  expect(warningLines[0]).toContain(`f.properties:6: ${line.split('=')[0]}: has no effect: `);
  expect(warningLines[0]).toContain(reason);
  expect(warningLines[0]).not.toContain('hunter2');
});

test.each([
  ['num.partitons', 'num.partitions'],
  ['authoriser.clas.name', 'authorizer.class.name'],
  ['LOG_DIRS', 'log.dirs'],
  ['log.retention.days', 'log.retention.'],
  ['log.retention.gb', 'log.retention.'],
  ['listener.name.a.ssl.client.aut', 'listener.name.a.ssl.client.auth'],
  ['listener.name.a.plain.sasl.jass.config', 'listener.name.a.plain.sasl.jaas.config'],
])('the misspelt key %s does not start', (key, meant) => {
  expect(readConfig(`${MINIMAL_LINES}${key}=1\n`).errorLines).toEqual([
    expect.stringContaining(`${key}: is not a known key; the nearest known one is ${meant}`),
  ]);
});

test('a line that is no setting is ignored with a warning that does not show it', () => {
  const { errorLines, warningLines } = readConfig(`${MINIMAL_LINES}hunter2\n`);
  expect(errorLines).toEqual([]);
  expect(warningLines).toEqual([expect.stringMatching(/^f.properties:6: this line is not key=value/)]);
  expect(warningLines[0]).not.toContain('hunter2');
});
