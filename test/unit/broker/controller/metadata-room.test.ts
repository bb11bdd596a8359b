import { beforeEach, expect, test } from 'vitest';
import { metadataBytesOf, REPLICA_BYTES } from '../../../../src/broker/metadata/metadata-bytes.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { ControllerHarness, errorOf } from './support/controller-harness.ts';

const ACL = {
  resourceType: 2,
  patternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3,
};
const BROKER = 5;

let harness: ControllerHarness;

beforeEach(async () => {
  harness = await ControllerHarness.started([BROKER]);
});

function leave(bytes: number): void {
  const image = harness.controller.image();
  harness.controller.room.takeLimit(
    image,
    BROKER,
    metadataBytesOf(image, image.topics.partitionCount) + bytes,
  );
}

async function create(names: string[], validateOnly = false): Promise<number[]> {
  const topics = names.map(name => ({
    name,
    numPartitions: 10,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }));
  const results = await harness.controller.createTopics({ topics, timeoutMs: 1000, validateOnly });
  return results.map(({ errorCode }) => errorCode);
}

test('the topics of a request are created as far as the broker has memory, and a deletion makes room', async () => {
  leave(15 * REPLICA_BYTES);
  expect(await create(['a', 'b'], true)).toEqual([Errors.NONE, Errors.POLICY_VIOLATION]);
  expect(await create(['a', 'b'])).toEqual([Errors.NONE, Errors.POLICY_VIOLATION]);
  await harness.controller.deleteTopics({ topicNames: ['a'], topics: [], timeoutMs: 1000 });
  expect(await create(['b'])).toEqual([Errors.NONE]);
});

test('a full broker stops new ACLs, but neither the settings of a topic nor an internal topic', async () => {
  await create(['a']);
  leave(0);
  expect(await errorOf(harness.controller.createAcls([{ ...ACL, resourceName: 'a' }]))).toContain(
    'POLICY_VIOLATION',
  );
  const configs = [{ name: 'retention.ms', configOperation: 0, value: '1000' }];
  const resources = [{ resourceType: 2, resourceName: 'a', configs }];
  await harness.controller.incrementalAlterConfigs({ resources, validateOnly: false });
  expect(harness.controller.image().configs.topic('a').get('retention.ms')).toBe('1000');
  expect(await create(['__consumer_offsets'])).toEqual([Errors.NONE]);
});

test('the memory of rows goes with them', async () => {
  const { controller } = harness;
  const { rowBytes } = controller.image();
  await controller.createAcls([{ ...ACL, resourceName: 'a' }]);
  expect(controller.image().rowBytes).toBeGreaterThan(rowBytes);
  await controller.deleteAcls([
    {
      resourceTypeFilter: 2,
      resourceNameFilter: 'a',
      patternTypeFilter: 3,
      principalFilter: null,
      hostFilter: null,
      operation: 3,
      permissionType: 3,
    },
  ]);
  expect(controller.image().rowBytes).toBe(rowBytes);
});
