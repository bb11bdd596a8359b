import { syncBuiltinESMExports } from 'node:module';
import { afterEach, describe, expect, test, vi } from 'vitest';

type RealTime = typeof import('../../../../../src/common/runtime/node/real-time.ts');

function fake(): void {
  vi.useFakeTimers({ now: 0 });
  syncBuiltinESMExports();
}

function load(): Promise<RealTime> {
  vi.resetModules();
  return import('../../../../../src/common/runtime/node/real-time.ts');
}

afterEach(() => {
  vi.useRealTimers();
  syncBuiltinESMExports();
});

describe.each<[string, () => Promise<RealTime>]>([
  [
    'before',
    () => {
      fake();
      return load();
    },
  ],
  ['after', () => load().finally(fake)],
])('with fake timers that are installed %s the import', (_when, prepare) => {
  test('the clocks and timers go on', async () => {
    const realMs = Date.now();
    const time = await prepare();
    const startMs = time.monotonicMs();
    await new Promise<void>(resolve => time.setTimeout(resolve, 5));
    await new Promise<void>(resolve => time.setImmediate(resolve));
    expect(time.monotonicMs()).toBeGreaterThan(startMs);
    expect(time.wallMs()).toBeGreaterThanOrEqual(realMs);
    expect([Date.now(), vi.getTimerCount()]).toEqual([0, 0]);
  });

  test('a cleared timer does not fire, and a refreshed one fires once', async () => {
    const time = await prepare();
    const calls: string[] = [];
    const cleared = time.setTimeout(() => calls.push('timeout'), 1);
    time.clearTimeout(cleared);
    cleared.refresh();
    time.clearImmediate(time.setImmediate(() => calls.push('immediate')));
    time.setTimeout(() => calls.push('refreshed'), 1).refresh();
    await new Promise<void>(resolve => time.setTimeout(() => time.setTimeout(resolve, 5), 5));
    expect(calls).toEqual(['refreshed']);
  });
});
