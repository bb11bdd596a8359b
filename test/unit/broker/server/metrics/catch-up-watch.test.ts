import { expect, test } from 'vitest';
import type { ReplicaManager } from '../../../../../src/broker/replication/replica-manager.ts';
import { CatchUpWatch } from '../../../../../src/broker/server/metrics/catch-up-watch.ts';
import { NodeTimers } from '../../../../../src/common/runtime/node/node-clock.ts';

test('a replica that falls behind after it was in sync counts only for strict readiness', () => {
  let isInSync = false;
  const partition = { leaderId: 2, registration: { addingReplicas: [] }, isInSync: () => isInSync };
  const watch = new CatchUpWatch(new NodeTimers(), 1, {
    partitions: () => [partition],
  } as unknown as ReplicaManager);
  const lacking = () => (['strict', 'usual', 'clients'] as const).map(kind => watch.lacking(kind));
  expect(lacking()).toEqual([1, 1, 1]);
  isInSync = true;
  expect(lacking()).toEqual([0, 0, 0]);
  isInSync = false;
  expect(lacking()).toEqual([1, 0, 0]);
});
