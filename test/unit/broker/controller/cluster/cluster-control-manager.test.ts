import { describe, expect, it } from 'vitest';
import { defaultBootstrapRecords } from '../../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { Errors, errorName } from '../../../../../src/common/protocol/errors.ts';
import {
  ControllerHarness,
  errorOf,
  heartbeat,
  OWN_INCARNATION_ID,
  partitionOf,
  withTopic,
} from '../support/controller-harness.ts';

describe('registration', () => {
  it('gives the offset of the registration as epoch, and keeps the broker fenced until it has read it', async () => {
    const { controller, quorum, ...harness } = await ControllerHarness.started([]);
    const whole = Object.assign(Object.create(ControllerHarness.prototype), {
      controller,
      quorum,
      ...harness,
    });
    const offset = quorum.logEndOffset();
    const epoch = Number(await controller.registerBroker(whole.registration(1)));
    expect(epoch).toBe(offset);
    expect(controller.image().cluster.broker(1)).toMatchObject({
      epoch,
      fenced: true,
      inControlledShutdown: false,
    });
    const early = await controller.processBrokerHeartbeat(
      heartbeat(1, epoch, { currentMetadataOffset: epoch - 1 }),
    );
    expect(early).toMatchObject({ isCaughtUp: false, isFenced: true });
    const reply = await controller.processBrokerHeartbeat(
      heartbeat(1, epoch, { currentMetadataOffset: epoch }),
    );
    expect(reply).toEqual({
      isCaughtUp: true,
      isFenced: false,
      inControlledShutdown: false,
      shouldShutDown: false,
    });
    expect(controller.image().cluster.isActive(1)).toBe(true);
  });

  it('refuses another cluster, a second process, features it cannot live with, and directories of others', async () => {
    const harness = await ControllerHarness.started([1, 2]);
    const { controller, clock } = harness;
    const register = (id: number, changes = {}) =>
      errorOf(controller.registerBroker(harness.registration(id, changes)));
    expect(await register(3, { clusterId: 'other' })).toBe('INCONSISTENT_CLUSTER_ID');
    expect(await register(2)).toBe('DUPLICATE_BROKER_REGISTRATION');
    expect(await register(3, { features: [] })).toBe('UNSUPPORTED_VERSION');
    expect(await register(3, { logDirs: [] })).toBe('INVALID_REGISTRATION');
    const taken = controller.image().cluster.broker(2)!.directories[0]!;
    expect(await register(3, { logDirs: [taken] })).toBe('INVALID_REGISTRATION');
    expect(await register(3, { logDirs: ['zzzzzzzzQzzzzzzzzzzzzA', 'zzzzzzzzQzzzzzzzzzzzzA'] })).toBe(
      'INVALID_REGISTRATION',
    );
    expect(await register(3, { isMigratingZkBroker: true })).toBe('INVALID_REGISTRATION');
    clock.advance(20_000);
    expect(await register(2)).toBe('NONE');
  });

  it('lets its own node come back at once after a kill, as one whose disk may have lost records', async () => {
    const harness = await ControllerHarness.started([1]);
    await withTopic(harness, [1]);
    expect(await errorOf(harness.controller.registerBroker(harness.registration(1)))).toBe(
      'DUPLICATE_BROKER_REGISTRATION',
    );
    harness.restartController();
    // The new controller has not heard from the broker yet, but a copy of the node must still wait for the session.
    expect(await errorOf(harness.controller.registerBroker(harness.registration(1)))).toBe(
      'DUPLICATE_BROKER_REGISTRATION',
    );
    const own = harness.registration(1, { incarnationId: OWN_INCARNATION_ID });
    const epoch = Number(await harness.controller.registerBroker(own));
    expect(partitionOf(harness)).toMatchObject({
      isr: [],
      leader: -1,
      elr: [],
      lastKnownElr: [1],
      leaderEpoch: 1,
    });
    await harness.controller.processBrokerHeartbeat(heartbeat(1, epoch));
    expect(partitionOf(harness)).toMatchObject({
      isr: [1],
      leader: 1,
      elr: [],
      lastKnownElr: [],
      leaderEpoch: 2,
      leaderRecoveryState: 1,
    });
  });

  it('elects it cleanly after a clean stop', async () => {
    const harness = await ControllerHarness.started([1]);
    const { controller } = harness;
    await withTopic(harness, [1]);
    const epoch = Number(controller.image().cluster.broker(1)!.epoch);
    const first = await controller.processBrokerHeartbeat(heartbeat(1, epoch, { wantShutDown: true }));
    expect(first).toMatchObject({ inControlledShutdown: true, shouldShutDown: false, isFenced: false });
    expect(partitionOf(harness)).toMatchObject({ isr: [], leader: -1, elr: [1], lastKnownElr: [1] });
    const second = await controller.processBrokerHeartbeat(heartbeat(1, epoch, { wantShutDown: true }));
    expect(second).toMatchObject({ shouldShutDown: true, isFenced: true });
    await harness.join(1, { previousBrokerEpoch: epoch });
    expect(partitionOf(harness)).toMatchObject({
      isr: [1],
      leader: 1,
      elr: [],
      lastKnownElr: [],
      leaderEpoch: 2,
      leaderRecoveryState: 0,
    });
  });

  it('keeps the last member in the ISR where eligible leader replicas are not in use', async () => {
    const harness = await ControllerHarness.started([1], { bootstrap: defaultBootstrapRecords(21) });
    await withTopic(harness, [1]);
    harness.restartController();
    const own = harness.registration(1, { incarnationId: OWN_INCARNATION_ID });
    const epoch = Number(await harness.controller.registerBroker(own));
    expect(partitionOf(harness)).toMatchObject({ isr: [1], leader: -1 });
    await harness.controller.processBrokerHeartbeat(heartbeat(1, epoch));
    expect(partitionOf(harness)).toMatchObject({ isr: [1], leader: 1, leaderRecoveryState: 0 });
  });

  it('keeps the epoch of a process that registers again', async () => {
    const harness = await ControllerHarness.started([]);
    const request = harness.registration(2);
    const first = await harness.controller.registerBroker(request);
    expect(await harness.controller.registerBroker(request)).toBe(first);
  });

  it('unregisters brokers', async () => {
    const { controller } = await ControllerHarness.started([1, 2]);
    await controller.unregisterBroker(2);
    expect(controller.image().cluster.broker(2)).toBeUndefined();
    expect(await errorOf(controller.unregisterBroker(2))).toBe('BROKER_ID_NOT_REGISTERED');
  });

  it('registers controllers', async () => {
    const harness = await ControllerHarness.started([]);
    const { incarnationId, listeners, features } = harness.registration(1);
    const request = { controllerId: 1, incarnationId, zkMigrationReady: false, listeners, features };
    await harness.controller.registerController(request);
    expect(harness.controller.image().cluster.controllers.get(1)).toMatchObject({ id: 1, incarnationId });
    const incompatible = { ...request, features: [] };
    expect(await errorOf(harness.controller.registerController(incompatible))).toBe(
      errorName(Errors.UNSUPPORTED_VERSION),
    );
  });

  it.each([
    ['takes a controller out of the cluster, but not itself', 33],
    ['unregisters no controller while metadata.version has no record for it', 32],
  ])('%s', async (_, metadataVersion) => {
    const harness = await ControllerHarness.started([], {
      bootstrap: defaultBootstrapRecords(metadataVersion),
    });
    const { controller } = harness;
    const { incarnationId, listeners, features } = harness.registration(3);
    const request = { controllerId: 3, incarnationId, zkMigrationReady: false, listeners, features };
    await controller.registerController(request);
    const unregister = (id: number) => errorOf(controller.unregisterController(id));
    expect(await unregister(1)).toBe('INVALID_REQUEST');
    if (metadataVersion < 33) {
      expect(await unregister(3)).toBe('UNSUPPORTED_VERSION');
      expect(await unregister(4)).toBe('UNSUPPORTED_VERSION');
    } else {
      expect(await unregister(4)).toBe('CONTROLLER_ID_NOT_REGISTERED');
      await controller.unregisterController(3);
    }
    expect(controller.image().cluster.controllers.get(3) === undefined).toBe(metadataVersion === 33);
  });
});
