import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { NodeExecutor } from '../../../../../src/common/runtime/node/workers/node-executor.ts';
import { IDLE_MS } from '../../../../../src/common/runtime/node/workers/worker-pool.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { builtUrl } from '../../../../support/checkout/built-program.ts';

const runtime = new NodeRuntime();

describe('NodeRuntime', () => {
  test('never fires a timer early', async () => {
    for (const delayMs of [0, 0.4, 1, 1.7, 3, 100]) {
      const start = runtime.clock.monotonicMs();
      await new Promise<void>(resolve => runtime.timers.after(delayMs, resolve));
      expect(runtime.clock.monotonicMs() - start).toBeGreaterThanOrEqual(delayMs);
    }
  });

  test('keeps a timer that is years away from firing now, and cancels timers', async () => {
    let fired = 0;
    const far = runtime.timers.after(2 ** 40, () => fired++);
    const never = runtime.timers.after(Number.POSITIVE_INFINITY, () => fired++);
    const near = runtime.timers.after(0, () => fired++);
    near.cancel();
    await new Promise<void>(resolve => runtime.timers.after(5, resolve));
    far.cancel();
    never.cancel();
    expect(fired).toBe(0);
  });

  test('gives random bytes and numbers below a bound', () => {
    expect(runtime.random.bytes(16)).toHaveLength(16);
    expect(runtime.random.bytes(16)).not.toEqual(runtime.random.bytes(16));
    const seen = new Set(Array.from({ length: 200 }, () => runtime.random.below(3)));
    expect([...seen].sort()).toEqual([0, 1, 2]);
  });

  test('reports the waits for a core that the system has counted, or none', () => {
    const path = '/proc/thread-self/schedstat';
    const countedMs = () => (existsSync(path) ? Number(readFileSync(path, 'latin1').split(' ')[1]) / 1e6 : 0);
    const beforeMs = countedMs();
    const reportedMs = runtime.clock.coreWaitMs!();
    expect(reportedMs).toBeGreaterThanOrEqual(beforeMs);
    expect(reportedMs).toBeLessThanOrEqual(countedMs());
  });

  test('has a wall clock in whole ms', () => {
    expect(Number.isInteger(runtime.clock.wallMs())).toBe(true);
    expect(Math.abs(runtime.clock.wallMs() - Date.now())).toBeLessThan(10_000);
  });
});

/** What the workers of a built broker run; it is not part of the sources of the test. */
const BUILT = builtUrl('common/runtime/node/workers/node-executor.js');

describe('NodeExecutor', () => {
  const module = new URL('./executor-tasks.mjs', import.meta.url).href;
  const tasks = new Map(
    ['double', 'thread', 'fail', 'leave', 'missing'].map(name => [name, { module, export: name }]),
  );

  const counts = () => ({ urgent: 1, background: 2 });

  async function built(): Promise<NodeExecutor> {
    const { NodeExecutor: Built } = (await import(BUILT.href)) as { NodeExecutor: typeof NodeExecutor };
    return new Built(tasks, counts);
  }

  /** An executor whose idle time passes only in `pass`. Its workers have real timers. */
  async function withManualTime() {
    const executor = await built();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(async () => {
      await executor.close();
      vi.useRealTimers();
    });
    return { executor, pass: (periods: number) => vi.advanceTimersByTime(periods * IDLE_MS) };
  }

  test('ends the workers that a small load leaves idle', async () => {
    const { executor, pass } = await withManualTime();
    const both = () => Promise.all([executor.run('thread', 0), executor.run('thread', 0)]);
    const [first, second] = await both();
    for (let period = 0; period < 3; period++) {
      expect(await executor.run('thread', 0)).toBe(first);
      pass(1);
    }
    const later = await both();
    expect(later[0]).toBe(first);
    expect(later).not.toContain(second);
  });

  test('ends no worker that has a task, and gives no task to a worker that is ending', async () => {
    const { executor, pass } = await withManualTime();
    const running = executor.run('thread', 0);
    pass(5);
    const threads = new Set([await running]);
    for (let round = 0; round < 3; round++) {
      pass(2);
      threads.add(await executor.run('thread', 0));
    }
    expect(threads.size).toBe(4);
    pass(2);
    expect(vi.getTimerCount()).toBe(0);
  });

  test('knows registered tasks only', async () => {
    const executor = new NodeExecutor(tasks, counts);
    expect(await executor.run('double', 21)).toBe(42);
    await expect(executor.run('../../etc/passwd', 1)).rejects.toThrow(
      "no task '../../etc/passwd' is registered",
    );
    await executor.close();
    await expect(executor.run('double', 1)).rejects.toThrow('the executor is closed');
  });

  test('runs tasks in as many threads as it may start', async () => {
    const executor = await built();
    const threads = await Promise.all(Array.from({ length: 8 }, () => executor.run('thread', 0)));
    expect(new Set(threads).size).toBe(2);
    expect(threads).not.toContain(0);
    expect(await Promise.all([1, 2, 3].map(each => executor.run('double', each)))).toEqual([2, 4, 6]);
    await expect(executor.run('fail', 'why')).rejects.toThrow('why');
    await expect(executor.run('missing', 0)).rejects.toThrow("exports no function 'missing'");
    await expect(executor.run('leave', 3)).rejects.toThrow('a worker ended with code 3');
    expect(await executor.run('double', 4)).toBe(8);
    const unfinished = executor.run('thread', 60_000);
    unfinished.catch(() => {});
    await executor.close();
    await expect(unfinished).rejects.toThrow('a worker ended');
  });
});
