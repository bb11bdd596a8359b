import { expect, test } from 'vitest';
import { FaultSequence } from '../../../../src/programs/local-cluster/random-faults.ts';

/** The faults of the first `requests` requests, each with the number of its request. */
function faultsOf(seed: number, api: string, requests: number) {
  const sequence = new FaultSequence(seed, api);
  return Array.from({ length: requests }, () => sequence.next()).flatMap((drawn, index) =>
    drawn === undefined ? [] : [{ request: index + 1, ...drawn }],
  );
}

const SEEDS = Array.from({ length: 200 }, (_, seed) => seed);

test('a seed strikes the same requests in the same way, and another seed does not', () => {
  expect(faultsOf(1, 'Produce', 500)).toEqual(faultsOf(1, 'Produce', 500));
  expect(faultsOf(2, 'Produce', 500)).not.toEqual(faultsOf(1, 'Produce', 500));
});

test('every seed loses two answers in the first 45 Produce requests, and strikes a group by its third heartbeat', () => {
  for (const seed of SEEDS) {
    const lost = faultsOf(seed, 'Produce', 45).filter(({ fault }) => fault === 'lost answer');
    expect(lost.length).toBeGreaterThanOrEqual(2);
    expect(faultsOf(seed, 'Heartbeat', 3)).not.toEqual([]);
  }
});

test('faults grow rarer, and never strike the retry of a request', () => {
  expect(faultsOf(1, 'Produce', 10_000).length).toBeLessThan(120);
  for (const seed of SEEDS) {
    const requests = faultsOf(seed, 'Fetch', 50).map(({ request }) => request);
    expect(requests.filter(request => requests.includes(request - 1))).toEqual([]);
  }
});

test.each(['CreateTopics', 'Metadata', 'ListOffsets', 'JoinGroup'])('%s is never struck', api => {
  expect(faultsOf(1, api, 100)).toEqual([]);
});
