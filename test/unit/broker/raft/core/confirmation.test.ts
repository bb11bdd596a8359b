import { describe, expect, it } from 'vitest';
import { RaftCore } from '../../../../../src/broker/raft/core/raft-core.ts';
import { RaftSimulation } from '../support/raft-simulation.ts';

const LIMIT_MS = 20_000;

/** A quorum of three whose voters start without a confirmation. No request reaches the voter `copy`. */
function rebooted(seed: number, running: readonly number[], copy?: number): RaftSimulation {
  const simulation = new RaftSimulation({
    nodes: 3,
    dynamic: seed % 2 === 0,
    seed,
    makeCore: (options, init, nowMs) => {
      const core = new RaftCore({ ...options, isUnconfirmed: true }, init, nowMs);
      if (options.self.id !== copy) return core;
      const step = core.step.bind(core);
      core.step = (event, atMs) => {
        const isRequest = event.type === 'receive' && !event.message.type.endsWith('Response');
        return step(isRequest ? { type: 'tick' } : event, atMs);
      };
      return core;
    },
  });
  for (const id of running) simulation.start(id);
  return simulation;
}

const hasCommitted = (simulation: RaftSimulation): boolean =>
  simulation.leader?.core?.highWatermark !== undefined;

describe.each([1, 2, 3, 4, 5, 6])('unconfirmed voters, with seed %i', seed => {
  it.each([[[1, 2]], [[1, 2, 3]]])('confirm each other and elect a leader: %j', running => {
    const simulation = rebooted(seed, running);
    simulation.settle(
      () => hasCommitted(simulation) && simulation.running.every(({ core }) => core!.isConfirmed),
      LIMIT_MS,
    );
    expect(hasCommitted(simulation)).toBe(true);
  });

  it('have no majority with a process that no request reaches', () => {
    const simulation = rebooted(seed, [1, 2], 2);
    simulation.settle(() => simulation.nowMs > LIMIT_MS / 2, LIMIT_MS);
    expect(simulation.running.map(({ core }) => [core!.isConfirmed, core!.epoch])).toEqual([
      [true, 0],
      [false, 0],
    ]);
  });

  it("do not count for the leader's high watermark until a request reaches them", () => {
    const simulation = rebooted(seed, [1, 2, 3], 3);
    const copy = simulation.node(3).core!;
    simulation.settle(() => copy.highWatermark !== undefined, LIMIT_MS);
    const { id, core } = simulation.leader!;
    simulation.crash(3 - id, 0);
    const committed = core!.highWatermark;
    simulation.propose(id);
    simulation.settle(() => !core!.isLeader, LIMIT_MS);
    expect([copy.log.endOffset, core!.highWatermark]).toEqual([core!.log.endOffset, committed]);
  });
});
