import { Kafka, logLevel } from 'kafkajs';
import { join } from 'node:path';
import { afterAll, beforeAll, test } from 'vitest';
import { fetchNestjs } from '../../../support/clients/client-tools.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { walkKafkajs } from './kafkajs-walk.ts';
import { type ShippedBrokers, startShipped } from './shipped-broker.ts';
import { expectOutcomes, runWalk } from './walk.ts';

let brokers: ShippedBrokers;

beforeAll(async () => {
  brokers = await startShipped('server.properties');
});

afterAll(async () => {
  await brokers?.dispose();
});

test('every public method of kafkajs works on the shipped configuration', async () => {
  const kafka = new Kafka({ brokers: brokers.bootstrap.split(','), logLevel: logLevel.NOTHING });
  expectOutcomes(await walkKafkajs(kafka, brokers.count), {
    'Admin.fetchTopicMetadata (unknown topic)': 'UNKNOWN_TOPIC_OR_PARTITION',
    'Admin.createAcls': 'SECURITY_DISABLED',
    'Admin.describeAcls': 'SECURITY_DISABLED',
    'Admin.deleteAcls': 'SECURITY_DISABLED',
    'Admin.setOffsets (with a member)': 'KafkaJSNonRetriableError',
    'Admin.deleteGroups (with a member)': 'NON_EMPTY_GROUP',
    'Admin.deleteGroups (again)': 'GROUP_ID_NOT_FOUND',
  });
});

test.each(['newest', 'older'] as const)(
  'the %s NestJS handles events and answers requests on the shipped configuration',
  async age => {
    const program = join(projectRoot, 'test/interop/clients/surface/nestjs.cjs');
    const env = { NODE_PATH: await fetchNestjs(age) };
    expectOutcomes(await runWalk('node', [program, brokers.bootstrap], env), {});
  },
);
