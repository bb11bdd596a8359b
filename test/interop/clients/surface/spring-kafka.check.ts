import { afterAll, beforeAll, test } from 'vitest';
import { compileSpring, JAVA_FLAGS } from '../../../support/clients/client-tools.ts';
import { type ShippedBrokers, startShipped } from './shipped-broker.ts';
import { expectOutcomes, runWalk } from './walk.ts';

let brokers: ShippedBrokers;

beforeAll(async () => {
  brokers = await startShipped('cluster');
});

afterAll(async () => {
  await brokers?.dispose();
});

test.each(['newest', 'older'] as const)(
  'the %s spring-kafka makes topics, sends, listens and commits transactions on the shipped cluster',
  async age => {
    const classPath = await compileSpring(age);
    expectOutcomes(await runWalk('java', [...JAVA_FLAGS, '-cp', classPath, 'Main', brokers.bootstrap]), {});
  },
);
