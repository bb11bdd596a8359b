import { afterAll, beforeAll, expect, test } from 'vitest';
import { heartbeatRefusals } from '../../../../support/groups/heartbeat-refusals.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';

let broker: TestBroker;

beforeAll(async () => {
  broker = await TestBroker.start({ properties: heartbeatRefusals.properties });
});

afterAll(() => broker.close());

test('a refused heartbeat of a consumer, share or streams group says why', async () => {
  const client = await WireClient.open(broker.port);
  const refusals = await heartbeatRefusals.run(client);
  client.close();
  const said = (code: string, reason: RegExp) => ({ code, message: expect.stringMatching(reason) });
  expect(refusals).toEqual({
    'a bad pattern': said('INVALID_REGULAR_EXPRESSION', /\(unclosed/),
    'a very long bad pattern': said('INVALID_REGULAR_EXPRESSION', / /),
    'a full consumer group': said('GROUP_MAX_SIZE_REACHED', /maximum capacity of 1 members/),
    'a wrong epoch': said('FENCED_MEMBER_EPOCH', /epoch/),
    'an unknown member': said('UNKNOWN_MEMBER_ID', /nobody/),
    'a group of another type': said('GROUP_ID_NOT_FOUND', /not a share group/),
    'a full share group': said('GROUP_MAX_SIZE_REACHED', /maximum capacity of 1 members/),
    'a changed topology': said('INVALID_REQUEST', /topology/i),
    'a full streams group': said('GROUP_MAX_SIZE_REACHED', /maximum capacity of 1 members/),
  });
});
