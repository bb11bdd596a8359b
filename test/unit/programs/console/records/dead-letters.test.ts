import { expect, test } from 'vitest';
import { originOf } from '../../../../../src/programs/console/records/dead-letters.ts';
import { bigEndian, connectHeaders, springHeaders } from '../../../../support/groups/dead-letter-headers.ts';

const originIn = (...sets: Record<string, Buffer>[]) =>
  originOf({ headers: sets.flatMap(Object.entries<Buffer>).map(([key, value]) => ({ key, value })) });

test('the last failure of a record names its origin, with an exact offset', () => {
  const [first, last] = [springHeaders('a', 1, 1), springHeaders('b', 2, 2n ** 63n - 1n)];
  expect(originIn(first, last)).toMatchObject({ topic: 'b', partition: 2, offset: 2n ** 63n - 1n });
  expect(originIn(connectHeaders('c', 3, 3), first)).toMatchObject({ topic: 'a', partition: 1 });
  expect(originIn(first, connectHeaders('c', 3, 3))).toMatchObject({ topic: 'c', partition: 3 });
});

test.each([
  [Buffer.from('1234'), 1234],
  [bigEndian(4, 49), 49],
  [bigEndian(4, 0xffff_ffff), undefined],
  [bigEndian(3, 1), undefined],
  [Buffer.alloc(0), undefined],
])("Spring's partition %j is %s", (bytes, partition) => {
  const origin = originIn(springHeaders('a', 0, 0), { 'kafka_dlt-original-partition': bytes });
  expect(origin).toMatchObject({ topic: 'a', partition });
});

test('a header that is no name of a topic gives no origin', () => {
  for (const topic of ['', '../a b', 'a'.repeat(250)])
    expect(originIn(springHeaders(topic, 0, 0))).toBeUndefined();
});
