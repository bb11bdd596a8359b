import { expect, test } from 'vitest';
import { Errors, errorName } from '../../../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../../../src/common/protocol/messages/10-find-coordinator.ts';
import { WRITE_SHARE_GROUP_STATE } from '../../../../../src/common/protocol/messages/85-write-share-group-state.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { findCoordinator } from '../../../../../src/broker/server/handlers/10-find-coordinator.ts';
import { writeShareGroupState } from '../../../../../src/broker/server/handlers/85-write-share-group-state.ts';
import { ShareHarness, TOPIC_ID } from '../../coordinator/share-state/share-state-harness.ts';
import { broker, partition, topic } from './cluster-image.ts';
import { ask, imageOf } from './handler-harness.ts';

const STATE_ID = 'c3RhdGVzdGF0ZXN0YXRlcw';

test('FindCoordinator has the topic of share groups made, and then finds the coordinator of a partition', async () => {
  const { coordinator: shareCoordinator } = await ShareHarness.started();
  const created: string[] = [];
  let image = imageOf(broker(1), broker(2));
  const services = {
    shareCoordinator,
    metadata: () => image,
    autoCreateTopics: (names: readonly string[]) => void created.push(...names),
    topicCreationFailure: () => undefined,
  } as unknown as BrokerServices;
  const find = async (key: string, version = 6) => {
    const answer = await ask(findCoordinator, services, FIND_COORDINATOR, version, {
      keyType: 2,
      coordinatorKeys: [key],
    });
    const { errorCode, nodeId } = answer!.coordinators[0]!;
    return errorCode === Errors.NONE ? nodeId : errorName(errorCode);
  };
  const key = `g:${TOPIC_ID}:0`;
  expect([await find(key), created]).toEqual(['COORDINATOR_NOT_AVAILABLE', ['__share_group_state']]);
  image = imageOf(
    broker(1),
    broker(2),
    topic('__share_group_state', STATE_ID),
    partition(STATE_ID, 0, { replicas: [2, 1] }),
  );
  expect([await find(key), await find(`with:colons:${TOPIC_ID}:1`)]).toEqual([2, 2]);
  for (const wrong of ['g', `:${TOPIC_ID}:0`, `g:${TOPIC_ID}:x`, 'g:x:0', `g:${TOPIC_ID}:99999999999`])
    expect(await find(wrong), wrong).toBe('INVALID_REQUEST');
  expect(await find(key, 5)).toBe('INVALID_REQUEST');
});

test('a write has a result for each partition, and none where the request says nothing', async () => {
  const harness = await ShareHarness.started();
  await harness.ask('initialize', { stateEpoch: 0, startOffset: 0 });
  const services = { shareCoordinator: harness.coordinator } as unknown as BrokerServices;
  const write = async (version: number, groupId: string, ids: readonly number[]) => {
    const data = { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches: [] };
    const partitions = ids.map(id => ({ partition: id, ...data }));
    const body = { groupId, topics: [{ topicId: TOPIC_ID, partitions }] };
    const [answer] = await Promise.all([
      ask(writeShareGroupState, services, WRITE_SHARE_GROUP_STATE, version, body),
      harness.clock.settle(),
    ]);
    return answer!.results.flatMap(each => each.partitions.map(({ errorCode }) => errorName(errorCode)));
  };
  for (const version of [0, 1]) {
    expect(await write(version, 'g', [0, 1, -1])).toEqual(['NONE', 'INVALID_REQUEST', 'INVALID_REQUEST']);
    expect(await write(version, '', [0])).toEqual([]);
    expect(await write(version, 'g', [])).toEqual([]);
  }
});
