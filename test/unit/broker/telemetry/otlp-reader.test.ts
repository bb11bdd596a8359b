import { expect, test } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { readPushedMetrics } from '../../../../src/broker/telemetry/otlp-reader.ts';
import { attribute, deltaSum, field, gauge, push } from './otlp-writer.ts';

test('gauges and sums are read with their attributes', () => {
  const payload = push(
    [gauge('a.gauge', 1.5, attribute(7, 'node_id', '3')), deltaSum('a.sum', 7)],
    attribute(1, 'client_rack', 'r1'),
  );
  expect(readPushedMetrics(payload, 10)).toEqual([
    {
      name: 'a.gauge',
      value: 1.5,
      isDelta: false,
      attributes: [
        ['client_rack', 'r1'],
        ['node_id', '3'],
      ],
    },
    { name: 'a.sum', value: 7, isDelta: true, attributes: [['client_rack', 'r1']] },
  ]);
  expect(readPushedMetrics(payload, 1)).toHaveLength(1);
  expect(readPushedMetrics(Buffer.alloc(0), 10)).toEqual([]);
});

test('a payload that is cut anywhere is an error or shorter, and nothing else', () => {
  const payload = push([gauge('a', 1), deltaSum('b', 2)], attribute(1, 'c', 'd'));
  for (let size = 0; size < payload.length; size++) {
    expect(() => readPushedMetrics(payload.subarray(0, size), 10), `${size} bytes`).not.toThrow(TypeError);
  }
  expect(() => readPushedMetrics(payload.subarray(0, 20), 10)).toThrow(MalformedError);
  for (const bytes of [[0xff], [0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f], Array(20).fill(0x80), [0x0b]]) {
    expect(() => readPushedMetrics(Buffer.from(bytes), 10)).toThrow(MalformedError);
  }
});

test('a megabyte of empty messages is refused before it takes long', () => {
  const bomb = Buffer.concat(Array(500_000).fill(field(1)));
  expect(() => readPushedMetrics(bomb, 10)).toThrow('fields');
});
