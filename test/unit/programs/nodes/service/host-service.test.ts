import { expect, test, vi } from 'vitest';
import { HostService } from '../../../../../src/programs/nodes/service/host-service.ts';
import { isPermanent } from '../../../../../src/programs/nodes/service/start-failures.ts';

const SERVING = { phase: 'up', text: 'serving' } as const;

function startedHost(...serving: number[]) {
  const onFailure = vi.fn();
  const host = new HostService([1, 2, 3], onFailure);
  for (const id of [1, 2, 3]) host.onStart(id);
  for (const id of serving) host.onStatus(id, SERVING);
  return { host, onFailure };
}

test('a host is up when its last broker is, and stays up while a broker restarts', () => {
  const { host, onFailure } = startedHost(1, 2);
  expect(host.status().phase).toBe('starting');
  host.onStatus(3, SERVING);
  expect(host.status()).toEqual({ phase: 'up', text: 'brokers 1, 2, 3: serving' });
  host.onStatus(1, { phase: 'ended', text: 'an unknown key' });
  host.onEnd(1, 78, 'ended with exit code 78');
  expect(host.status()).toEqual({ phase: 'up', text: 'broker 1: an unknown key | brokers 2, 3: serving' });
  expect(onFailure).not.toHaveBeenCalled();
});

test('a host that was up fails when none of its brokers can ever start', () => {
  const { host } = startedHost(1, 2, 3);
  for (const id of [1, 2, 3]) host.onEnd(id, 78, 'of another cluster');
  expect(isPermanent(host.failure)).toBe(true);
});

test('a further broker with a busy port does not keep the others from serving', () => {
  const { host } = startedHost(1, 2);
  host.onEnd(3, 1, 'ended with exit code 1');
  expect(host.status()).toEqual({
    phase: 'up',
    text: 'brokers 1, 2: serving | broker 3: ended with exit code 1',
  });
});

test.each([
  { id: 1, code: 1, permanent: false },
  { id: 3, code: 78, permanent: true },
])('the start fails if broker $id ends with $code', ({ id, code, permanent }) => {
  const { host, onFailure } = startedHost(2);
  host.onEnd(id, code, 'ended');
  expect(onFailure).toHaveBeenCalledOnce();
  expect(isPermanent(host.failure)).toBe(permanent);
});
