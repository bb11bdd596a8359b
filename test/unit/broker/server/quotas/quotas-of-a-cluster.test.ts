import { afterAll, beforeAll, expect, it } from 'vitest';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import { DESCRIBE_CLIENT_QUOTAS } from '../../../../../src/common/protocol/messages/48-describe-client-quotas.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ roles: ['controller', 'broker', 'broker'] });
});

afterAll(async () => {
  await cluster?.close();
});

function create(client: WireClient, version: number, name: string) {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1 }];
  return client.send(CREATE_TOPICS, version, { topics, timeoutMs: 5_000 }, 'maker');
}

it('a controller elsewhere counts a client by its name, and the broker it asks mutes it', async () => {
  const [, first, second] = cluster.nodes;
  const admin = await WireClient.open(first!.port);
  const entity = [{ entityType: 'client-id', entityName: 'maker' }];
  const ops = [{ key: 'controller_mutation_rate', value: 0.01, remove: false }];
  const altered = await admin.send(ALTER_CLIENT_QUOTAS, 1, {
    entries: [{ entity, ops }],
    validateOnly: false,
  });
  expect(altered.entries[0]!.errorCode).toBe(0);
  // Both brokers come to know of it.
  for (const { port } of [first!, second!]) {
    const client = await WireClient.open(port);
    const shown = async () => {
      const body = { components: [], strict: false };
      const answer = await client.send(DESCRIBE_CLIENT_QUOTAS, 1, body);
      return answer.entries!.map(({ values }) => values);
    };
    await expect
      .poll(shown, { timeout: 10_000 })
      .toEqual([[{ key: 'controller_mutation_rate', value: 0.01 }]]);
    client.close();
  }
  // What one broker passes on counts for what the other does.
  const one = await WireClient.open(first!.port);
  expect(await create(one, 7, 'a')).toMatchObject({ throttleTimeMs: 0, topics: [{ errorCode: 0 }] });
  const other = await WireClient.open(second!.port);
  const refused = await create(other, 7, 'b');
  expect(refused.topics[0]!.errorCode).toBe(Errors.THROTTLING_QUOTA_EXCEEDED);
  expect(refused.throttleTimeMs).toBeGreaterThan(50_000);
  const old = await WireClient.open(second!.port);
  const taken = await create(old, 5, 'c');
  expect(taken.topics[0]!.errorCode).toBe(0);
  expect(taken.throttleTimeMs).toBeGreaterThan(refused.throttleTimeMs);
  // Both clients are muted, and nobody else behind the same connection to the controller.
  let isAnswered = false;
  for (const client of [other, old])
    void Promise.allSettled([create(client, 7, 'd')]).then(() => (isAnswered = true));
  const topics = [{ name: 'e', numPartitions: 1, replicationFactor: 1 }];
  const others = await WireClient.open(second!.port);
  const free = await others.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5_000 }, 'somebody else');
  expect(free).toMatchObject({ throttleTimeMs: 0, topics: [{ errorCode: 0 }] });
  expect(isAnswered).toBe(false);
  for (const client of [admin, one, other, old, others]) client.close();
});
