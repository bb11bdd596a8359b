import { describe, expect, it } from 'vitest';
import {
  ControllerHarness,
  errorOf,
  heartbeat,
  partitionOf,
  withTopic,
} from '../support/controller-harness.ts';

describe('the state of a broker', () => {
  it('refuses heartbeats of unknown brokers and of earlier lives', async () => {
    const { controller } = await ControllerHarness.started([2]);
    expect(await errorOf(controller.processBrokerHeartbeat(heartbeat(9, 1)))).toBe('STALE_BROKER_EPOCH');
    expect(await errorOf(controller.processBrokerHeartbeat(heartbeat(2, 1)))).toBe('STALE_BROKER_EPOCH');
  });

  it('moves leaders away from a broker that is not heard of, and back only by election', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    await withTopic(harness, [2, 1]);
    const own = Number(harness.controller.image().cluster.broker(1)!.epoch);
    harness.clock.advance(5_000);
    await harness.controller.processBrokerHeartbeat(heartbeat(1, own));
    harness.clock.advance(4_000 + 9_000 / 8);
    expect(harness.controller.image().cluster.broker(2)!.fenced).toBe(true);
    expect(harness.controller.image().cluster.broker(1)!.fenced).toBe(false);
    expect(partitionOf(harness)).toMatchObject({ leader: 1, isr: [1], elr: [], leaderEpoch: 1 });
    const epoch = Number(harness.controller.image().cluster.broker(2)!.epoch);
    await harness.controller.processBrokerHeartbeat(heartbeat(2, epoch));
    expect(partitionOf(harness)).toMatchObject({ leader: 1, isr: [1], leaderEpoch: 1 });
  });

  it('takes replicas in a failed directory out, and the directory off the registration', async () => {
    const harness = await ControllerHarness.started([1]);
    const logDirs = ['aaaaaaaaQaaaaaaaaaaaaA', 'bbbbbbbbQbbbbbbbbbbbbA'];
    const epoch = await harness.join(2, { logDirs });
    await harness.controller.processBrokerHeartbeat(
      heartbeat(2, epoch, { offlineLogDirs: ['aaaaaaaaQaaaaaaaaaaaaA'] }),
    );
    expect(harness.controller.image().cluster.broker(2)!.directories).toEqual(['bbbbbbbbQbbbbbbbbbbbbA']);
  });

  it('lets a broker stop when the others have read where its leaders went', async () => {
    const harness = await ControllerHarness.started([1, 2, 3]);
    const { controller } = harness;
    const beat = (id: number, changes: Parameters<typeof heartbeat>[2]) =>
      controller.processBrokerHeartbeat(
        heartbeat(id, Number(controller.image().cluster.broker(id)!.epoch), changes),
      );
    await withTopic(harness, [2, 1, 3]);
    const early = harness.quorum.logEndOffset() - 1;
    const stopping = { wantShutDown: true };
    // Broker 3 was heard of with an offset before anything that follows; broker 1 has read everything.
    harness.restartController();
    await beat(3, { currentMetadataOffset: early });
    await beat(1, {});
    expect(await beat(2, stopping)).toMatchObject({ shouldShutDown: false, inControlledShutdown: true });
    expect(partitionOf(harness)).toMatchObject({ leader: 1, isr: [1, 3] });
    expect(controller.image().cluster.isActive(2)).toBe(false);
    expect(await beat(2, stopping)).toMatchObject({ shouldShutDown: false });
    const lastRecord = harness.quorum.logEndOffset() - 1;
    await beat(3, { currentMetadataOffset: lastRecord - 1 });
    expect(await beat(2, stopping)).toMatchObject({ shouldShutDown: false });
    await beat(3, { currentMetadataOffset: lastRecord });
    expect(await beat(2, stopping)).toMatchObject({ shouldShutDown: true, isFenced: true });
  });

  it('asks again what others must have read when the controller changed meanwhile', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    await withTopic(harness, [2, 1]);
    const epoch = Number(harness.controller.image().cluster.broker(2)!.epoch);
    const stop = () => harness.controller.processBrokerHeartbeat(heartbeat(2, epoch, { wantShutDown: true }));
    await stop();
    harness.restartController();
    expect(await stop()).toMatchObject({ shouldShutDown: false, inControlledShutdown: true });
    const own = Number(harness.controller.image().cluster.broker(1)!.epoch);
    await harness.controller.processBrokerHeartbeat(heartbeat(1, own));
    expect(await stop()).toMatchObject({ shouldShutDown: true });
  });

  it('does not let a broker back that has asked to stop and was fenced, in the same life', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    await withTopic(harness, [2, 1]);
    const epoch = Number(harness.controller.image().cluster.broker(2)!.epoch);
    await harness.controller.processBrokerHeartbeat(heartbeat(2, epoch, { wantShutDown: true }));
    harness.clock.advance(11_000);
    expect(harness.controller.image().cluster.broker(2)!.fenced).toBe(true);
    const reply = await harness.controller.processBrokerHeartbeat(heartbeat(2, epoch));
    expect(reply).toMatchObject({ isFenced: true, shouldShutDown: false });
    harness.clock.advance(11_000);
    await harness.join(2);
    expect(harness.controller.image().cluster.isActive(2)).toBe(true);
  });

  it('fences nobody for the time that this process itself stood still', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    const isFenced = () => harness.controller.image().cluster.broker(2)!.fenced;
    // The clock goes on, and no timer is called meanwhile.
    harness.clock['nowMs'] += 60_000;
    harness.clock.advance(0);
    expect(isFenced()).toBe(false);
    harness.clock.advance(7_000);
    expect(isFenced()).toBe(false);
    harness.clock.advance(4_000);
    expect(isFenced()).toBe(true);
  });

  it('fences a dead broker after a change of the controller, and moves its leaders', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    await withTopic(harness, [2, 1]);
    harness.restartController();
    harness.clock.advance(600);
    await Promise.resolve();
    const own = Number(harness.controller.image().cluster.broker(1)!.epoch);
    harness.clock.advance(6_000);
    await harness.controller.processBrokerHeartbeat(heartbeat(1, own));
    harness.clock.advance(6_000);
    expect(harness.controller.image().cluster.broker(2)!.fenced).toBe(true);
    expect(partitionOf(harness)).toMatchObject({ leader: 1, isr: [1] });
  });

  it('does not elect a broker for what is in a directory that went offline in the same heartbeat', async () => {
    const logDirs = ['aaaaaaaaQaaaaaaaaaaaaA', 'bbbbbbbbQbbbbbbbbbbbbA'];
    const harness = await ControllerHarness.started([1]);
    const epoch = await harness.join(2, { logDirs });
    await withTopic(harness, [2]);
    const topicId = harness.controller.image().topics.topic('t')!.id;
    await harness.controller.assignReplicasToDirs({
      brokerId: 2,
      brokerEpoch: epoch,
      directories: [{ id: logDirs[0]!, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }],
    });
    await harness.controller.processBrokerHeartbeat(heartbeat(2, epoch, { wantFence: true }));
    expect(partitionOf(harness)).toMatchObject({ leader: -1, elr: [2] });
    await harness.controller.processBrokerHeartbeat(heartbeat(2, epoch, { offlineLogDirs: [logDirs[0]!] }));
    expect(harness.controller.image().cluster.isActive(2)).toBe(true);
    expect(partitionOf(harness)).toMatchObject({ leader: -1 });
  });
});
