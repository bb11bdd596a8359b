import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { HttpAnswer, HttpRequest } from '../../../../../src/common/runtime/runtime.ts';
import { KeySet } from '../../../../../src/common/security/oauth/key-set.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { TokenIssuer } from '../../../../support/security/token-issuer.ts';

const KEYS = new TokenIssuer().keySet();
const OPTIONS = {
  url: 'https://issuer.example/keys',
  timeoutMs: 1_000,
  tlsValues: new Map<string, string>(),
  refreshMs: 60_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
};

let runtime: ManualRuntime;
let logger: MemoryLogger;
let asked: HttpRequest[];
/** What the server does with a question. */
let answer: () => Promise<HttpAnswer>;

beforeEach(() => {
  logger = new MemoryLogger();
  asked = [];
  answer = async () => ({ status: 200, body: Buffer.from(KEYS) });
  runtime = Object.assign(new ManualRuntime(), {
    http: {
      ask: (request: HttpRequest) => {
        asked.push(request);
        return answer();
      },
    },
  });
});

function warnings(): unknown[] {
  return logger.entries.filter(({ level }) => level === 'warn').map(({ fields }) => fields.reason);
}

describe('the keys of a server', () => {
  test('are read at the start and then in intervals, until the set is closed', async () => {
    const keys = new KeySet(runtime, logger, OPTIONS);
    expect(await keys.current()).toBeTypeOf('function');
    expect(asked).toHaveLength(1);
    expect(asked[0]).toMatchObject({ method: 'GET', timeoutMs: 1_000, maxBytes: 1024 * 1024 });
    await runtime.pass(59_999);
    expect(asked).toHaveLength(1);
    await runtime.pass(1);
    expect(asked).toHaveLength(2);
    keys.close();
    await runtime.pass(600_000);
    expect([asked.length, runtime.pendingTimers]).toEqual([2, 0]);
  });

  test.each([
    ['is down', async () => Promise.reject(new Error('ECONNREFUSED')), /ECONNREFUSED/],
    ['has an error', async () => ({ status: 503, body: Buffer.from(KEYS) }), /status 503, not with keys/],
    ['has no JSON', async () => ({ status: 200, body: Buffer.from('<html>') }), /it is not JSON/],
    ['has no keys', async () => ({ status: 200, body: Buffer.from('{}') }), /JSON Web Key Set/],
  ])(
    'that %s are asked for again with a backoff, and the reason is logged once',
    async (_what, broken, reason) => {
      const whole = answer;
      answer = broken;
      const keys = new KeySet(runtime, logger, OPTIONS);
      await expect(keys.current()).rejects.toThrow(reason);
      const times: number[] = [];
      for (let step = 0; step < 40; step++) {
        const before = asked.length;
        await runtime.pass(100);
        if (asked.length > before) times.push(runtime.nowMs);
      }
      expect(times).toEqual([100, 300, 700, 1_500, 2_500, 3_500]);
      expect(warnings()).toEqual([expect.stringMatching(reason)]);
      answer = whole;
      await runtime.pass(1_000);
      expect(await keys.current()).toBeTypeOf('function');
      keys.close();
    },
  );

  test('stay in use while the server cannot be reached, or says nothing', async () => {
    const keys = new KeySet(runtime, logger, OPTIONS);
    const known = await keys.current();
    answer = () => new Promise(() => {});
    await runtime.pass(60_000);
    expect(asked).toHaveLength(2);
    expect(await keys.current()).toBe(known);
    keys.close();
  });

  test('are read for an unknown key at once, and not again for 10 s', async () => {
    const keys = new KeySet(runtime, logger, OPTIONS);
    await keys.current();
    expect(await Promise.all([keys.renewed(), keys.renewed(), keys.renewed()])).toEqual([true, true, true]);
    expect(asked).toHaveLength(2);
    await runtime.pass(9_999);
    expect(await keys.renewed()).toBe(false);
    await runtime.pass(1);
    expect(await keys.renewed()).toBe(true);
    expect(asked).toHaveLength(3);
    keys.close();
  });
});

test('the keys of a file are read again when it has changed', async () => {
  const write = (text: string): void => runtime.disk.replaceFileSync('/keys.json', Buffer.from(text));
  write(KEYS);
  const keys = new KeySet(runtime, logger, { ...OPTIONS, url: 'file:///keys.json' });
  const known = await keys.current();
  expect(await keys.current()).toBe(known);
  await runtime.pass(1_000);
  write(new TokenIssuer().keySet());
  expect(await keys.current()).not.toBe(known);
  keys.close();
  const missing = new KeySet(runtime, logger, { ...OPTIONS, url: 'file:///other.json' });
  await expect(missing.current()).rejects.toThrow(
    /file:\/\/\/other.json cannot be read: there is no such file/,
  );
  missing.close();
});
