import { beforeAll, expect, test } from 'vitest';
import { RecordComparison } from '../../../../../src/broker/log-features/comparison/record-comparison.ts';
import { CorruptCopyError } from '../../../../../src/broker/log-features/repair/copy-source.ts';
import { offsetPrefix } from '../../../../../src/broker/log/format/log-file-names.ts';
import type { LogEnvironment } from '../../../../../src/broker/log/state/log-environment.ts';
import { prepareCodecs } from '../../../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { markerOf } from '../../log/log-fixture.ts';

beforeAll(() => prepareCodecs());

/** One word for each offset: `a=1`, the tombstone `a=`, `7:a=1` of producer 7, `7:commit`, `7:abort`, or the gap `-`. */
function batchesOf(log: string): (Buffer | undefined)[] {
  return log.split(' ').map((word, offset) => {
    if (word === '-') return undefined;
    const [, producer, key, value] = /^(?:(\d):)?(\w*)(?:=(.*))?$/.exec(word)!;
    const producerId = Number(producer);
    const transaction = producer
      ? { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
      : {};
    const record = {
      timestamp: 0,
      key: key ? Buffer.from(key) : null,
      value: value ? Buffer.from(value) : null,
    };
    const batch =
      value === undefined
        ? markerOf(producerId, 0, key === 'commit')
        : new RecordBatchBuilder({ ...transaction, compression: CompressionType.SNAPPY })
            .append(record)
            .build();
    batch.writeBigInt64BE(BigInt(offset), 0);
    return batch;
  });
}

async function agrees(
  own: string,
  other: string,
  options = {},
  runtime = new ManualRuntime(),
): Promise<boolean> {
  const [ours, theirs] = [batchesOf(own), batchesOf(`${other} last=1`)];
  const joined = (batches: (Buffer | undefined)[]) =>
    Buffer.concat(batches.filter(each => each !== undefined).slice(0, 3));
  for (let base = 0; base < ours.length; base += 3)
    runtime.disk.setContent(`/removed/${offsetPrefix(base)}.log`, joined(ours.slice(base, base + 3)));
  const comparison = new RecordComparison({ runtime, disk: runtime.disk } as unknown as LogEnvironment, {
    path: '/removed',
    end: ours.length,
    read: async offset => ({ records: joined(theirs.slice(Number(offset))), highWatermark: theirs.length }),
    isCompacted: true,
    signal: new AbortController().signal,
    ...options,
  });
  const result = comparison.agreesFrom(0);
  const ended = result.then(
    () => true,
    () => true,
  );
  while (!(await Promise.race([ended, runtime.settle()])));
  return result;
}

test.each([
  ['a=1 b=1', 'a=1 b=1', true],
  ['a=1 b=1', 'a=1 -', false],
  ['a=1 b=1', 'a=1 b=2', false],
  ['a=1 b=1', 'a=1 c=1', false],
  ['a=1', '- b=1 c=1 d=1 a=2', true],
  ['a=1 a=2', 'a=1 -', false],
  ['- a=2', 'a=1 a=2', true],
  ['a=1 a=', '- -', true],
  ['a=1 a=', 'a=1 -', false],
  ['a=1 a= a=2', 'a=1 - a=2', true],
  ['7:a=1 7:commit', '7:a=1 -', false],
  ['7:a=1 7:commit a=2', '- - a=2', true],
  ['=1 =2', '- =2', false],
  ['7:a=1 7:abort', '- -', true],
  ['7:a=1', '- 7:abort', true],
  ['7:a=1', '-', false],
  ['7:a=1 7:commit 7:a=2 7:abort', '- - - -', false],
  ['a=1 7:a=2 7:abort', '- 7:a=2 7:abort', false],
  ['a=1 7:a=2', '- 7:a=2', false],
  ['a=1 7:a=2 a=3 7:commit', '- 7:a=2 - 7:commit', false],
])('the removed log "%s" and the remaining log "%s" agree: %s', async (own, other, result) => {
  expect(await agrees(own, other)).toBe(result);
});

test('a later record explains no gap if the topic is no longer compacted', async () => {
  expect(await agrees('a=1 a=2', '- a=2', { isCompacted: false })).toBe(false);
  expect(await agrees('7:a=1 7:abort a=2', '- - a=2', { isCompacted: false })).toBe(true);
});

test('a failed or empty read is no agreement', async () => {
  const read = async () => ({ records: Buffer.alloc(0) });
  await expect(agrees('a=1', 'a=1', { read })).rejects.toThrow('it sends no records at offset 0');
  const runtime = new ManualRuntime();
  runtime.disk.fault = operation => (operation === 'read' ? { code: 'EIO' } : undefined);
  await expect(agrees('a=1', 'a=1', {}, runtime)).rejects.toThrow('EIO');
});

test('an uncommitted record explains no gap', async () => {
  const read = async () => ({ records: batchesOf('- a=2')[1], highWatermark: 1 });
  await expect(agrees('a=1 a=2', '', { read })).rejects.toThrow('it has not committed offset 1 yet');
});

test.each([
  ['a checksum', 17],
  ['a base offset', 4],
  ['a length', 9],
])('%s that is wrong in any batch of the removed replica is no agreement', async (_, position) => {
  const log = '7:a=1 7:commit 7:b=1 7:abort c=1';
  for (const batch of batchesOf(log)) {
    const runtime = new ManualRuntime();
    const setContent = runtime.disk.setContent.bind(runtime.disk);
    runtime.disk.setContent = (path, content: Buffer) => {
      if (content.includes(batch!)) content[content.indexOf(batch!) + position]! ^= 1;
      setContent(path, content);
    };
    await expect(agrees(log, log, {}, runtime)).rejects.toThrow(CorruptCopyError);
  }
});

test('random logs agree exactly if no current value, needed tombstone or needed marker is missing, in one pass or in many', async () => {
  const { random } = new ManualRuntime({ seed: Number(process.env['SEED'] ?? 7) });
  const pick = (...choices: string[]) => choices[random.below(choices.length)]!;
  const results = new Set<boolean>();
  for (let draw = 0; draw < 100; draw++) {
    const marker = (producer: string) => producer + pick('commit', 'abort');
    const words = Array.from({ length: 16 }, () =>
      random.below(5) === 0
        ? marker(pick('7:', '8:'))
        : `${pick('', '7:', '8:')}${pick('a', 'b', 'c')}=${pick('1', '2', '')}`,
    ).concat(marker('7:'), marker('8:'));
    const other = words.map(word => (random.below(5) === 0 ? '-' : word));
    const current = new Map<string, number>();
    let result = true;
    for (const [offset, word] of words.entries()) {
      const [, producer, key] = /^(\d:)?(\w)=/.exec(word) ?? [];
      const end = words.findIndex(
        (each, at) => at > offset && producer && each.startsWith(producer) && !each.includes('='),
      );
      if (key && !words[end]?.endsWith('abort')) current.set(key, offset);
      if (other[offset] !== '-' && other[end] === '-') result = false;
    }
    for (const [key, offset] of current) {
      const hasValue = other.slice(0, offset).some(word => word.slice(0, -1).endsWith(`${key}=`));
      if (other[offset] === '-' && (hasValue || !words[offset]!.endsWith('='))) result = false;
    }
    const [own, remaining] = [words.join(' '), other.join(' ')];
    expect(await agrees(own, remaining, { keysMax: 1 + random.below(4) }), `${own} | ${remaining}`).toBe(
      result,
    );
    results.add(result);
  }
  expect(results.size).toBe(2);
});
