import { expect, test } from 'vitest';
import { FailedLogins } from '../../../../../src/broker/server/network/failed-logins.ts';

const FIRST_MS = 100;

test('a longer or shorter first delay grows too, within bounds', () => {
  const logins = new FailedLogins();
  for (let i = 0; i < 100; i++) logins.failed('10.0.0.1', 0);
  expect([0, 1, 100, 1000, 8000].map(firstMs => logins.delayMs('10.0.0.1', firstMs, 0))).toEqual([
    0, 50, 5000, 5000, 8000,
  ]);
});

test('an IPv6 client fails for all addresses of its network', () => {
  const logins = new FailedLogins();
  logins.failed('2001:db8:0:1::1', 0);
  logins.failed('2001:db8:0:1:ffff::2%eth0', 0);
  expect(logins.delayMs('2001:db8:0:1::3', FIRST_MS, 0)).toBe(2 * FIRST_MS);
  expect(logins.delayMs('2001:db8:0:2::1', FIRST_MS, 0)).toBe(FIRST_MS);
  expect(logins.delayMs('::1', FIRST_MS, 0)).toBe(FIRST_MS);
});

test('ten quiet minutes end the growth', () => {
  const logins = new FailedLogins();
  for (let i = 0; i < 4; i++) logins.failed('10.0.0.1', 0);
  expect(logins.delayMs('10.0.0.1', FIRST_MS, 600_000)).toBe(8 * FIRST_MS);
  logins.failed('10.0.0.1', 600_001);
  expect(logins.delayMs('10.0.0.1', FIRST_MS, 600_001)).toBe(FIRST_MS);
});

test('so many addresses are remembered and no more, those that failed last', () => {
  const logins = new FailedLogins();
  const address = (i: number): string => `10.${i >> 16}.${(i >> 8) & 0xff}.${i & 0xff}`;
  for (let i = 0; i < 20_000; i++) {
    logins.failed(address(i), i);
    logins.failed('192.0.2.1', i);
  }
  expect(logins.size).toBe(10_000);
  logins.failed(address(0), 20_000);
  logins.failed(address(19_999), 20_000);
  expect(['192.0.2.1', address(0), address(19_999)].map(each => logins.delayMs(each, 1, 20_000))).toEqual([
    50, 1, 2,
  ]);
});
