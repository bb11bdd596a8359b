import { expect, test } from 'vitest';
import { LoginLimits } from '../../../../src/programs/console/login-limits.ts';

function limited() {
  const time = { ms: 0 };
  const limits = new LoginLimits({ wallMs: () => time.ms, monotonicMs: () => time.ms });
  const fail = (count: number, user: string): void => {
    for (let done = 0; done < count; done++) limits.begin('10.0.0.1', user)('failed');
  };
  return { time, limits, fail };
}

test('ten failures stop one user at one address for a minute, whatever the others do', () => {
  const { time, limits, fail } = limited();
  fail(10, 'clumsy');
  time.ms = 59_000;
  limits.begin('10.0.0.1', 'other')('accepted');
  limits.begin('10.0.0.2', 'clumsy')('accepted');
  expect(() => fail(1, 'clumsy')).toThrow('10 failed logins of this user from 10.0.0.1');
  time.ms = 61_000;
  fail(10, 'clumsy');
});

test('an accepted login ends the count of its user, but not that of the address', () => {
  const { limits, fail } = limited();
  for (let round = 0; round < 11; round++) {
    fail(9, 'clumsy');
    limits.begin('10.0.0.1', 'clumsy')('accepted');
  }
  fail(1, 'other');
  expect(() => fail(1, 'third')).toThrow('100 failed logins from 10.0.0.1');
});

test('a login counts while it runs, and no longer if it has reached no broker', () => {
  const { limits, fail } = limited();
  const ends = Array.from({ length: 10 }, () => limits.begin('10.0.0.1', 'eager'));
  expect(() => fail(1, 'eager')).toThrow('Too many logins are running');
  for (const end of ends) end('untried');
  fail(10, 'eager');
});
