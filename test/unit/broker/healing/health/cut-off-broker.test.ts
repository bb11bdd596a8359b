import { expect, test } from 'vitest';
import { Replica } from '../../../../../src/broker/replication/partition/replica.ts';
import { CutOffBroker } from '../../../../../src/broker/healing/health/cut-off-broker.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const SESSION_MS = 9_000;

/** The leader of one partition, whose followers 2 and 3 have just fetched. */
function leader({ isr = [2, 3], isEnabled = true } = {}) {
  const runtime = new ManualRuntime();
  const remoteReplicas = [new Replica(2), new Replica(3)];
  const fetch = (replica: Replica) => replica.reset(runtime.clock.monotonicMs(), false, true, 0);
  remoteReplicas.forEach(fetch);
  const closed: string[] = [];
  const startMs = runtime.clock.monotonicMs();
  const connection = (name: string, peerRole: 'client' | 'node', openedMs: number) => ({
    peerRole,
    openedMs,
    destroy: () => void closed.push(name),
  });
  const broker = new CutOffBroker(runtime.clock, silentLogger, {
    brokerId: 1,
    sessionTimeoutMs: SESSION_MS,
    isEnabled: () => isEnabled,
    partitions: () => [{ remoteReplicas, isInSync: id => isr.includes(id) }],
    connections: () => [
      connection('client', 'client', startMs),
      connection('node', 'node', startMs),
      connection('command', 'client', runtime.clock.monotonicMs() - 100),
    ],
  });
  const loseSessionAfter = async (ms: number): Promise<string[]> => {
    await runtime.pass(ms);
    broker.onSessionLost();
    return closed.splice(0);
  };
  return { loseSessionAfter, fetch: () => fetch(remoteReplicas[0]!) };
}

test('a leader without controller and followers sends its clients away, once in each session', async () => {
  const { loseSessionAfter } = leader();
  expect(await loseSessionAfter(SESSION_MS + 1)).toEqual(['client']);
  expect(await loseSessionAfter(SESSION_MS - 1)).toEqual([]);
  expect(await loseSessionAfter(1)).toEqual(['client']);
});

test('clients stay while a follower fetches, as when only the controllers are down', async () => {
  const { loseSessionAfter, fetch } = leader();
  expect(await loseSessionAfter(SESSION_MS)).toEqual([]);
  fetch();
  expect(await loseSessionAfter(SESSION_MS)).toEqual([]);
});

test.each([
  ['nobody could take over', { isr: [] }],
  ['hand-overs are switched off', { isEnabled: false }],
])('clients stay if %s', async (_, options) => {
  expect(await leader(options).loseSessionAfter(2 * SESSION_MS)).toEqual([]);
});
