import { expect, test } from 'vitest';
import { distanceNote } from '../../../../src/broker/mirror/source/source-distance.ts';

test('names the send buffer only if it limits a partition', () => {
  expect(distanceNote(80, 102_400).text).toContain(
    'socket.send.buffer.bytes=102400, Apache Kafka then sends at most 2.6 MB/s',
  );
  expect(distanceNote(80, undefined).text).toContain('With the default of socket.send.buffer.bytes');
  for (const bytes of [-1, 4_194_304])
    expect(distanceNote(80, bytes).text).toBe('a round trip to the source takes 80 ms');
});
