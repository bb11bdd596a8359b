import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { TurnBudget } from '../../../../src/common/runtime/turn-budget.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import type { RecordInput } from '../../../../src/common/record/record.ts';
import { RecordBatch } from '../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { FetchScan } from '../../../../src/programs/search/fetch-scan.ts';
import { RecordMatcher } from '../../../../src/programs/search/record-matcher.ts';
import type { SearchQuery } from '../../../../src/programs/search/search-query.ts';
import { Tally } from '../../../../src/programs/search/tally.ts';
import { downConverted } from '../../../support/records/down-converted.ts';

const runtime = new NodeRuntime();
const decoders = new Decoders();

type Part = string | Buffer | null;

function record(value: Part, key: Part = null, headers: Record<string, string> = {}): RecordInput {
  const bytesOf = (part: Part) => (typeof part === 'string' ? Buffer.from(part) : part);
  const list = Object.entries(headers).map(([key, value]) => ({ key, value: Buffer.from(value) }));
  return { timestamp: 1, key: bytesOf(key), value: bytesOf(value), headers: list };
}

function batch(
  records: RecordInput[],
  baseOffset: number | bigint = 0,
  compression: CompressionType = 0,
): Buffer {
  const builder = new RecordBatchBuilder({ baseOffset, compression });
  for (const each of records) builder.append(each);
  return builder.build();
}

async function scan(bytes: Buffer, conditions: Partial<SearchQuery>, turns = runtime.turns.answers) {
  const query = { topic: 't', ...conditions };
  const matcher = await RecordMatcher.of(query, decoders.forTopic('t', query));
  const tally = new Tally();
  const run = new FetchScan(
    { query, matcher, turns, signal: undefined },
    { topic: 't', partition: 0, bytes, abortedTransactions: null },
    { from: 0, to: 2n ** 63n - 1n, tally, hitsMax: 1e9, bytesMax: 1e9, newerKeys: undefined },
  );
  await run.run();
  return { offsets: tally.hits.map(({ offset }) => offset), next: run.next, ...tally.problems };
}

test('text is found in JSON however its characters are escaped, and nowhere else', async () => {
  const letters = fc.constantFrom('a', 'B', 'ä', 'Ä', '😀', '\\', '/', '\n', '.', '"');
  const spelled = fc.array(fc.tuple(letters, fc.nat(2)), { maxLength: 6 });
  const spell = ([letter, way]: [string, number]): string => {
    if (way === 0) return JSON.stringify(letter).slice(1, -1).replace('/', '\\/');
    const digits = letter.split('').map(unit => unit.charCodeAt(0).toString(16).padStart(4, '0'));
    return way === 1 || /["\\\n]/.test(letter)
      ? digits.map(each => `\\u${way === 1 ? each.toUpperCase() : each}`).join('')
      : letter;
  };
  await fc.assert(
    fc.property(
      fc.array(spelled, { minLength: 1, maxLength: 10 }),
      fc.array(letters, { minLength: 1, maxLength: 2 }),
      fc.boolean(),
      async (values, needle, ignoresCase) => {
        const written = values.map(each => `["${each.map(spell).join('')}"]`);
        const text = needle.join('');
        const fold = (each: string) => (ignoresCase ? each.toLowerCase() : each);
        const expected = written.flatMap((json, at) =>
          [json, `["${JSON.parse(json)[0]}"]`].some(each => fold(each).includes(fold(text))) ? [at] : [],
        );
        expect((await scan(batch(written.map(each => record(each))), { text, ignoresCase })).offsets).toEqual(
          expected,
        );
      },
    ),
    { numRuns: 200 },
  );
});

const MIXED = batch([
  record('{"n":1,"s":"needle"}', 'a'),
  record('hay \\u006eeedle', 'needle'),
  record('hay \\u006eeedle', 'ab', { trace: 'x' }),
  record(Buffer.from('\0\xffneedle', 'latin1'), Buffer.from([0, 42])),
  record(null, 'a', { trace: 'a needle' }),
  record('{"n":', ''),
  record(' {"n":2}'),
]);

test.each([
  [{ text: 'needle' }, [0, 1, 3, 4], 0, 0],
  [{ text: 'NEEDLE' }, [], 0, 0],
  [{ text: 'NEEDLE', ignoresCase: true, key: 'a' }, [0, 4], 0, 0],
  [{ key: '' }, [5], 0, 0],
  [{ key: '002a' }, [3], 0, 0],
  [{ key: '42', keyFormat: 'int16' }, [3], 4, 0],
  [{ text: '00ff', valueFormat: 'hex' }, [3], 0, 0],
  [{ headers: [{ key: 'trace' }] }, [2, 4], 0, 0],
  [{ headers: [{ key: 'trace', value: 'x' }] }, [2], 0, 0],
  [{ headers: [{ key: 'trace', value: '' }] }, [], 0, 0],
  [{ where: 'value.n >= 1' }, [0, 6], 2, 3],
  [{ where: 'value.n >= 1', valueFormat: 'json' }, [0, 6], 4, 1],
  [{ where: 'value == null || offset == 1' }, [1, 4], 0, 0],
])(
  '%j has its hits, undecodable and inapplicable records',
  async (query, offsets, undecodable, inapplicable) => {
    expect(await scan(MIXED, query)).toMatchObject({
      offsets,
      undecodable: { count: undecodable },
      inapplicable: { count: inapplicable },
    });
  },
);

const SHOWN = batch([
  record('{"id":7,"state":"FAILED","tags":["a b","Zo\\u00eb"]}', '{"id":1}'),
  record('{ "id" : 7 ,\n\t"state" : "FAILED" }', '{"id":12}'),
  record('{"substate":"FAILED","note":"a,b 12: 30 \\"x\\""}'),
  record('"state":"FAILED"'),
  record(Buffer.from('ff00c0ffee1234', 'hex'), Buffer.from('002a', 'hex'), { trace: '\0\x01\x02\x03' }),
  record('letter', undefined, { 'kafka_dlt-original-offset': '\0\0\0\x01\0\0\x01\x02' }),
]);

test.each([
  [{ text: '"state": "FAILED"' }, [0, 1]],
  [{ text: '"STATE": "failed"', ignoresCase: true }, [0, 1]],
  [{ text: '"state":"FAILED"' }, [0, 1, 3]],
  [{ text: '{\n  "id": 7,\n  "state": "FAI' }, [0, 1]],
  [{ text: 'id: 7, state: "FAILED"' }, [0, 1]],
  [{ text: 'ILED",   "tags": [ "a b", "Zoë" ]' }, [0]],
  [{ text: '"a b", "Zo\\u00eb"' }, [0]],
  [{ text: 'note: "a,b 12: 30 \\"x\\""' }, [2]],
  [{ text: '] }' }, [0]],
  [{ text: 'a, b' }, []],
  [{ text: '12:30' }, []],
  [{ text: '["ab"' }, []],
  [{ key: '{id: 1}' }, [0]],
  [{ key: '{ "id": 12 }' }, [1]],
  [{ text: '0c0ffee12' }, [4]],
  [{ text: '002a' }, [4]],
  [{ text: '00010203' }, [4]],
  [{ text: '1234' }, []],
  [{ headers: [{ key: 'trace', value: '00010203' }] }, [4]],
  [{ text: '4294967554' }, [5]],
  [{ text: '258' }, []],
  [{ headers: [{ key: 'kafka_dlt-original-offset', value: '4294967554' }] }, [5]],
  [{ where: 'headers["kafka_dlt-original-offset"] == "4294967554"' }, [5]],
])('%j finds records as they are shown', async (query, offsets) => {
  expect((await scan(SHOWN, query)).offsets).toEqual(offsets);
});

test('a value that may have the fields, but cannot be parsed, counts as not checked', async () => {
  const deep = `${'['.repeat(101)}${']'.repeat(101)}`;
  const unparsed = [`[{"n":1},${deep}]`, `[1,${deep}]`, `\n {"n":1,"deep":${deep}}`, Buffer.from([0, 1])];
  const bytes = batch([...unparsed, '[INFO] text', '[2026-01-31] text'].map(each => record(each)));
  for (const where of ['value.n == 1', 'value[0].n == 1', 'has(value.n)']) {
    expect(await scan(bytes, { where }), where).toMatchObject({ offsets: [], undecodable: { count: 4 } });
  }
});

test('JSON after a byte order mark has fields', async () => {
  expect((await scan(batch([record('\ufeff{"n":1}')]), { where: 'value.n == 1' })).offsets).toEqual([0]);
});

test('a record with too many headers is reported, and its neighbours are read', async () => {
  const crowded = { ...record('x'), headers: Array(100_001).fill({ key: '', value: null }) };
  expect(await scan(batch([record('x'), crowded, record('x')]), { text: 'x' })).toMatchObject({
    offsets: [0, 2],
    unread: [{ fromOffset: 1, toOffset: 1, reason: 'the record has more than 100000 headers' }],
  });
});

test('offsets beyond 2^53 stay exact', async () => {
  const bytes = batch([record('a'), record('b')], 2n ** 62n);
  expect((await scan(bytes, { where: 'offset == 4611686018427387905' })).offsets).toEqual([2n ** 62n + 1n]);
});

test('a corrupt batch and a batch that expands too far are reported, and the next one is read', async () => {
  const corrupt = batch([record('x'), record('x')]);
  corrupt[corrupt.length - 2]!++;
  const bomb = batch([record('x')], 2, CompressionType.GZIP).subarray(0, 61);
  const grown = Buffer.concat([bomb, ...Array<Buffer>(65).fill(gzipSync(Buffer.alloc(1024 * 1024)))]);
  grown.writeInt32BE(grown.length - 12, 8);
  new RecordBatch(grown).updateCrc();
  const cut = batch([record('x')], 4).subarray(0, 40);
  expect(
    await scan(Buffer.concat([corrupt, grown, batch([record('x')], 3), cut]), { text: 'x' }),
  ).toMatchObject({
    offsets: [3],
    next: 4,
    unread: [
      { fromOffset: 0, toOffset: 1, reason: expect.stringContaining('checksum') },
      { fromOffset: 2, toOffset: 2, reason: expect.stringContaining('limit of 67108864') },
    ],
  });
});

test('batches with any corruption under a right checksum are scanned or reported', async () => {
  // The corruption may name any codec.
  await fc.assert(
    fc.property(fc.integer({ min: 21, max: MIXED.length - 1 }), fc.nat(255), async (at, byte) => {
      const corrupt = Buffer.from(MIXED);
      corrupt[at] = byte;
      new RecordBatch(corrupt).updateCrc();
      const { offsets } = await scan(corrupt, { text: 'e' });
      expect(offsets).toEqual([...new Set(offsets)].sort((a, b) => Number(a) - Number(b)));
    }),
    { numRuns: 200 },
  );
});

test.each([0, 1] as const)('messages of the format v%i are searched', async magic => {
  const records = [record('hay'), record('needle'), record('hay')];
  const bytes = Buffer.concat([batch(records), batch(records, 3, CompressionType.GZIP)]);
  expect(await scan(downConverted(bytes, magic, 0), { text: 'needle' })).toMatchObject({
    offsets: [1, 4],
    next: 6,
  });
});

test('a scan that pauses after every record finds each hit once', async () => {
  let pauses = 0;
  let nowMs = 0;
  const clock = { wallMs: () => 0, monotonicMs: () => (nowMs += 100) };
  const soon = (callback: () => void): void => {
    pauses++;
    callback();
  };
  const turns = new TurnBudget({ clock, timers: { soon } }).answers;
  const records = Array.from({ length: 5_000 }, (_, at) => record(`{"n":${at % 1_000}}`));
  expect((await scan(batch(records), { where: 'value.n == 904' }, turns)).offsets).toEqual([
    904, 1_904, 2_904, 3_904, 4_904,
  ]);
  expect(pauses).toBeGreaterThanOrEqual(5_000);
});
