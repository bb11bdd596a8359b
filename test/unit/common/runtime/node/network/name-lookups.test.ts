import { describe, expect, test } from 'vitest';
import {
  CURRENT_MS,
  KEPT_MS,
  LOOKUP_MAX_MS,
  NameLookups,
  SLOW_MS,
} from '../../../../../../src/common/runtime/node/network/name-lookups.ts';
import { ManualRuntime } from '../../../../../support/runtime/manual-runtime.ts';

/** Look-ups whose resolver is in the hands of the test. */
function setUp() {
  const runtime = new ManualRuntime();
  const running = new Map<string, (outcome: string[] | string) => void>();
  const names = new NameLookups(
    runtime,
    host =>
      new Promise((resolve, reject) =>
        running.set(host, outcome => {
          running.delete(host);
          if (Array.isArray(outcome)) resolve(outcome);
          else reject(Object.assign(new Error(`getaddrinfo ${outcome} ${host}`), { code: outcome }));
        }),
      ),
  );
  const ask = (host: string) => names.addressesOf(host).catch((error: unknown) => error);
  /** Asks for a name, and lets the resolver end with addresses or an error code after `ms`. */
  const lookUp = async (host: string, outcome: string[] | string, ms = 1) => {
    const asked = ask(host);
    await runtime.pass(ms);
    running.get(host)!(outcome);
    await runtime.settle();
    return asked;
  };
  return { runtime, running, ask, lookUp };
}

describe('the addresses of a name', () => {
  test('are not cached while the name server is quick', async () => {
    const { lookUp } = setUp();
    expect(await lookUp('a', ['10.0.0.1', '10.0.0.1'])).toEqual({ addresses: ['10.0.0.1'] });
    expect(await lookUp('a', ['10.0.0.2'])).toEqual({ addresses: ['10.0.0.2'] });
  });

  test('are reused while they are current if their look-up was slow', async () => {
    const { runtime, running, ask, lookUp } = setUp();
    expect(await lookUp('a', ['10.0.0.1'], 5_000)).toEqual({ addresses: ['10.0.0.1'] });
    expect(await ask('a')).toEqual({ addresses: ['10.0.0.1'], isOld: false });
    expect(running.size).toBe(0);
    await runtime.pass(CURRENT_MS);
    expect(await lookUp('a', ['10.0.0.2'])).toEqual({ addresses: ['10.0.0.2'] });
  });

  test('stand in for a look-up that hangs or fails, for a day', async () => {
    const { runtime, ask, lookUp } = setUp();
    await lookUp('a', ['10.0.0.1']);
    await runtime.pass(CURRENT_MS);
    const old = { addresses: ['10.0.0.1'], isOld: true };
    expect(await lookUp('a', 'EAI_AGAIN')).toEqual(old);
    await runtime.pass(KEPT_MS / 2);
    const waiting = ask('a');
    await runtime.pass(SLOW_MS);
    expect(await waiting).toEqual(old);
    await runtime.pass(KEPT_MS / 2);
    expect(await lookUp('a', 'EAI_AGAIN')).toMatchObject({ code: 'EAI_AGAIN' });
  });

  test('are forgotten when the name no longer exists', async () => {
    const { lookUp } = setUp();
    await lookUp('a', ['10.0.0.1']);
    expect(await lookUp('a', 'ENOTFOUND')).toMatchObject({
      code: 'ENOTFOUND',
      message: 'the look-up of a has failed, because the name is not known (getaddrinfo ENOTFOUND a)',
    });
    expect(await lookUp('a', 'EAI_AGAIN')).toMatchObject({ code: 'EAI_AGAIN' });
  });

  test('are not awaited for ever', async () => {
    const { runtime, ask } = setUp();
    const asked = ask('a');
    await runtime.pass(LOOKUP_MAX_MS);
    expect(await asked).toMatchObject({
      code: 'EAI_AGAIN',
      message: expect.stringContaining('no name server gives an answer'),
    });
  });
});

test('names that hang take turns on one thread, and other names do not wait for them', async () => {
  const { runtime, running, ask, lookUp } = setUp();
  for (const host of ['a', 'b', 'c']) await lookUp(host, 'EAI_AGAIN', 10_000);
  for (const host of ['a', 'b', 'c', 'a', 'quick']) void ask(host);
  await runtime.settle();
  expect([...running.keys()].sort()).toEqual(['a', 'quick']);
  running.get('a')!('EAI_AGAIN');
  await runtime.settle();
  expect([...running.keys()].sort()).toEqual(['b', 'quick']);
});
