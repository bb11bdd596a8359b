import { describe, expect, test } from 'vitest';
import { describeTopicConfigs } from '../../../../../src/broker/controller/configs/config-describer.ts';
import { ConfigResourceType } from '../../../../../src/broker/metadata/config-resource.ts';
import { awaitsBrokers } from '../../../../../src/broker/metadata/growing-topics.ts';
import { reassignmentRequest } from '../../../../support/wire/reassignment-request.ts';
import { ControllerHarness, heartbeat } from '../support/controller-harness.ts';
import { epochOf, partitionOf, withReplicas } from '../support/topics.ts';

const MIN_ISR = 'min.insync.replicas';
const DEFAULT_SOURCE = 5;

const isGrowing = ({ controller }: ControllerHarness): boolean =>
  awaitsBrokers(controller.image(), controller.image().topics.topic('t')!);

describe('the replication factor of a topic that names none', () => {
  test.each([
    [[1], {}, 1, true],
    [[1, 2], {}, 2, true],
    [[1, 2, 3], {}, 3, false],
    [[1, 2, 3, 4], {}, 3, false],
    [[1, 2, 3], { 'default.replication.factor': '1' }, 1, false],
  ])('on the brokers %j with %j is %i', async (brokers, config, factor, grows) => {
    const harness = await ControllerHarness.started(brokers, { config });
    await harness.createTopics('t');
    expect([partitionOf(harness, 't').replicas.length, isGrowing(harness)]).toEqual([factor, grows]);
  });

  test.each([
    ['a move', [[2, 3]], true],
    ['a lower factor', [[1]], false],
    ['a growth that is cancelled', [[1, 2, 3], null], false],
  ])('goes on growing, or not, after %s', async (_, targets, grows) => {
    const harness = await ControllerHarness.started([1, 2]);
    await harness.createTopics('t');
    await harness.join(3);
    for (const target of targets)
      await harness.controller.alterPartitionReassignments(reassignmentRequest('t', 0, target));
    expect(isGrowing(harness)).toBe(grows);
  });

  test('is not lowered by a broker that is down', async () => {
    const harness = await ControllerHarness.started([1, 2, 3]);
    await harness.controller.processBrokerHeartbeat(heartbeat(3, epochOf(harness, 3), { wantFence: true }));
    await harness.createTopics('t');
    expect(partitionOf(harness, 't').replicas.toSorted()).toEqual([1, 2, 3]);
  });

  test('is not lowered if the key is set', async () => {
    const harness = await ControllerHarness.started([1, 2], {
      config: { 'default.replication.factor': '3' },
    });
    await harness.createTopics('t');
    expect(harness.controller.image().topics.topic('t')).toBeUndefined();
  });
});

describe('min.insync.replicas where nobody has set it', () => {
  /** The value as Apache Kafka reads it from the metadata. */
  const inForce = ({ controller }: ControllerHarness, topic = 't'): number => {
    const { configs } = controller.image();
    return Number(
      configs.topic(topic).get(MIN_ISR) ?? configs.values(ConfigResourceType.BROKER, '').get(MIN_ISR),
    );
  };
  const alter = async ({ controller }: ControllerHarness, topic: string, value: string | null) => {
    const resourceType = topic === '' ? ConfigResourceType.BROKER : ConfigResourceType.TOPIC;
    const configs = [{ name: MIN_ISR, configOperation: value === null ? 1 : 0, value }];
    const resources = [{ resourceType, resourceName: topic, configs }];
    expect(await controller.incrementalAlterConfigs({ resources, validateOnly: false })).toMatchObject([
      { errorCode: 0 },
    ]);
  };
  const withThree = async (config = {}) => {
    const harness = await ControllerHarness.started([1, 2, 3, 4], { config });
    await withReplicas(harness, 't', [[1, 2, 3]]);
    return harness;
  };

  test('is 2 from three replicas on, and is described as a default', async () => {
    const harness = await withThree();
    await withReplicas(harness, 'one', [[1]]);
    await withReplicas(harness, 'two', [[1, 2]]);
    expect(['one', 'two', 't'].map(topic => inForce(harness, topic))).toEqual([1, 1, 2]);
    const described = describeTopicConfigs(harness.config, harness.controller.image().configs.topic('t'));
    expect(described.find(({ name }) => name === MIN_ISR)).toMatchObject({
      value: '2',
      source: DEFAULT_SOURCE,
    });
  });

  test('gives way to a value in the file, for the cluster or for the topic', async () => {
    expect(inForce(await withThree({ [MIN_ISR]: '1' }))).toBe(1);
    for (const resource of ['', 't']) {
      const harness = await withThree();
      await alter(harness, resource, '1');
      await withReplicas(harness, 'later', [[1, 2, 3]]);
      await harness.clock.pass(1_000);
      expect([inForce(harness), inForce(harness, 'later')]).toEqual([1, resource === '' ? 1 : 2]);
    }
  });

  test("returns in the very batch that removes the topic's own value, or all of its values", async () => {
    const harness = await withThree();
    await alter(harness, 't', '3');
    await alter(harness, 't', null);
    expect(inForce(harness)).toBe(2);
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: 't', configs: [] }];
    await harness.controller.legacyAlterConfigs({ resources, validateOnly: false });
    expect(inForce(harness)).toBe(2);
  });

  test("returns when the cluster's value is deleted", async () => {
    const harness = await withThree();
    await alter(harness, '', '1');
    await alter(harness, '', null);
    expect(inForce(harness)).toBe(2);
  });

  test('stays while any partition has three replicas', async () => {
    const harness = await ControllerHarness.started([1, 2, 3]);
    await withReplicas(harness, 't', [
      [1, 2, 3],
      [1, 2, 3],
    ]);
    await harness.controller.alterPartitionReassignments(reassignmentRequest('t', 0, [1, 2]));
    await harness.clock.pass(1_000);
    expect([partitionOf(harness, 't').replicas, inForce(harness)]).toEqual([[1, 2], 2]);
  });

  test('follows a change of the replication factor, but not a move', async () => {
    const harness = await withThree();
    const moveTo = async (replicas: number[] | null): Promise<number> => {
      await harness.controller.alterPartitionReassignments(reassignmentRequest('t', 0, replicas));
      await harness.clock.pass(1_000);
      return inForce(harness);
    };
    expect([await moveTo([1, 2, 4]), await moveTo(null), await moveTo([1, 2])]).toEqual([2, 2, 1]);
    expect([await moveTo([1, 4]), await moveTo(null), await moveTo([1, 2, 3])]).toEqual([1, 1, 1]);
    const { leaderEpoch, partitionEpoch } = partitionOf(harness, 't');
    const newIsr = [1, 2, 3];
    const newIsrWithEpochs = newIsr.map(brokerId => ({ brokerId, brokerEpoch: epochOf(harness, brokerId) }));
    const change = { leaderEpoch, partitionEpoch, newIsr, newIsrWithEpochs, leaderRecoveryState: 0 };
    const topicId = harness.controller.image().topics.topic('t')!.id;
    const topics = [{ topicName: '', topicId, partitions: [{ partitionIndex: 0, ...change }] }];
    await harness.controller.alterPartition({ brokerId: 1, brokerEpoch: epochOf(harness, 1), topics }, 3);
    await harness.clock.pass(1_000);
    expect(inForce(harness)).toBe(2);
  });
});
