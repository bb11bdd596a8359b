import { expect, test } from 'vitest';
import { trafficBetween } from './socket-traffic.ts';

test('requests are counted by the segments against the flow of records, also on a new connection', () => {
  const ends = { pid: 1, port: 50_000, peerPort: 9093 };
  const before = [{ ...ends, bytesOut: 500, bytesIn: 900, segmentsOut: 3, segmentsIn: 2 }];
  const after = [
    { ...ends, bytesOut: 90_500, bytesIn: 1_100, segmentsOut: 9, segmentsIn: 4 },
    { ...ends, peerPort: 9094, bytesOut: 300, bytesIn: 80_000, segmentsOut: 3, segmentsIn: 7 },
  ];
  expect(trafficBetween(before, after)).toEqual({
    writes: { requests: 2, bytes: 90_000 },
    reads: { requests: 3, bytes: 80_000 },
  });
});
