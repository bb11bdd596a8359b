import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecentTraffic, type TrafficSource } from '../../../../../src/broker/server/quotas/recent-traffic.ts';
import { TrafficTable } from '../../../../../src/broker/server/quotas/traffic-table.ts';

const source = (clientId: string | null, principal = 'User:a'): TrafficSource => ({
  principal,
  clientId,
  connection: {},
});

test('a table never counts too much, and lacks no more than it says', () => {
  const counts = fc.array(fc.tuple(fc.nat(40), fc.nat(1_000)), { size: 'large' });
  fc.assert(
    fc.property(counts, all => {
      const table = new TrafficTable(8);
      for (const [key, bytes] of all) table.rowOf(`${key}`).bytesIn += bytes;
      const sum = (some: typeof all) => some.reduce((total, [, bytes]) => total + bytes, 0);
      expect(table.rows.size).toBeLessThanOrEqual(8);
      expect(table.missedBytes).toBeLessThanOrEqual(sum(all) / 4);
      for (const [key, own] of Map.groupBy(all, ([key]) => `${key}`)) {
        const lacking = sum(own) - (table.rows.get(key)?.bytesIn ?? 0);
        expect(lacking).toBeGreaterThanOrEqual(0);
        expect(lacking).toBeLessThanOrEqual(table.missedBytes);
      }
    }),
  );
});

test('a heavy client that begins during a flood of ids is found, and the flood adds up for its user', () => {
  const traffic = new RecentTraffic(0);
  const heavy = source('heavy', 'User:b');
  for (let index = 0; index < 100_000; index++) {
    traffic.countRequest(source(`once-${index}`), 1_000, 0, 1);
    // Each of its requests is smaller than those of the flood.
    if (index >= 50_000 && index % 20 === 0) traffic.countRequest(heavy, 500, 0, 1);
  }
  const { clients, users } = traffic.report(2);
  expect(clients.rows.length).toBeLessThanOrEqual(1_000);
  const [first] = clients.rows.toSorted((a, b) => b.bytesIn - a.bytesIn);
  expect(first).toEqual({
    principal: 'User:b',
    clientId: 'heavy',
    bytesIn: 1_250_000,
    bytesOut: 0,
    requests: 2_500,
  });
  expect(users).toMatchObject({ missedBytes: 0, rows: [{ bytesIn: 100_000_000 }, { bytesIn: 1_250_000 }] });
});

test('a connection whose row was dropped gets a new one', () => {
  const traffic = new RecentTraffic(0);
  const quiet = source('quiet');
  traffic.countRequest(quiet, 1, 0, 1);
  for (let index = 0; index < 2_000; index++) traffic.countRequest(source(`${index}`), 1_000, 0, 1);
  traffic.countRequest(quiet, 0, 5_000_000, 1);
  expect(traffic.report(2).clients.rows.find(row => row.clientId === 'quiet')?.bytesOut).toBe(5_000_000);
});

test('the ids of one connection are told apart, and long ones are cut', () => {
  const traffic = new RecentTraffic(0);
  const shared = source(null, 'User:1:x');
  for (const clientId of ['a', null, 'a', 'x'.repeat(30_000)])
    traffic.countRequest({ ...shared, clientId }, 1, 0, 1);
  expect(traffic.report(2).clients.rows.map(row => [row.principal, row.clientId, row.requests])).toEqual([
    ['User:1:x', 'a', 2],
    ['User:1:x', '', 1],
    ['User:1:x', `${'x'.repeat(255)}…`, 1],
  ]);
  expect(shared.connection?.trafficRows?.clientId).toBe('a');
});

test('a report covers the last 30 to 60 seconds, or the time since the start', () => {
  const traffic = new RecentTraffic(1_000);
  const client = source('a');
  const at = (nowMs: number) => {
    const { windowMs, clients } = traffic.report(nowMs);
    return [windowMs, clients.rows[0]?.bytesIn];
  };
  traffic.countRequest(client, 1, 0, 2_000);
  expect(at(6_000)).toEqual([5_000, 1]);
  traffic.countRequest(client, 10, 0, 41_000);
  expect(at(51_000)).toEqual([50_000, 11]);
  expect(at(66_000)).toEqual([35_000, 10]);
  traffic.countRequest(client, 100, 0, 67_000);
  expect(at(601_000)).toEqual([30_000, undefined]);
});
