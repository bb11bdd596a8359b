import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteWriter, utf8Size } from '../../../../../src/common/base/bytes/byte-writer.ts';
import { uuidFromBytes } from '../../../../../src/common/base/uuid.ts';

const anyUnit = fc.integer({ min: 0, max: 0xffff }).map(code => String.fromCharCode(code));
const texts = fc.oneof(
  fc.string({ maxLength: 60, size: 'max' }),
  fc.string({ unit: fc.constantFrom('a', '\x7f', '\x80', 'ÿ'), maxLength: 3 }),
  fc.string({ unit: anyUnit }),
);

test('a string is written as Node encodes it', async () => {
  await fc.assert(
    fc.property(texts, text => {
      const writer = new ByteWriter(16);
      writer.utf8(text, utf8Size(text));
      expect(writer.concat()).toEqual(Buffer.from(text));
    }),
    { numRuns: 1_000 },
  );
});

test('a UUID is written as Node decodes it, also in the padded form of base64', async () => {
  const forms = fc.constantFrom('base64url', 'base64');
  const property = fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), forms, (bytes, form) => {
    const text = Buffer.from(bytes).toString(form);
    const writer = new ByteWriter();
    writer.uuid(text);
    writer.uuid(text.slice(0, 22));
    expect(writer.concat()).toEqual(Buffer.concat([bytes, bytes]));
    expect(() => writer.uuid(`${text.slice(0, 21)}!`)).toThrow(RangeError);
  });
  await fc.assert(property, { numRuns: 1_000 });
});

test('a UUID is written whichever came before, also one that was refused', () => {
  const [first, second] = [Buffer.alloc(16, 1), Buffer.alloc(16, 2)];
  const all = [first, first, Buffer.alloc(16), second, first];
  const writer = new ByteWriter();
  for (const bytes of all) {
    writer.uuid(uuidFromBytes(bytes));
    expect(() => writer.uuid('short')).toThrow(RangeError);
    expect(() => writer.uuid('short')).toThrow(RangeError);
  }
  expect(writer.concat()).toEqual(Buffer.concat(all));
});

test('bytes that were taken stay as they are while the writer goes on', async () => {
  const step = fc.record({
    sizes: fc.array(fc.oneof(fc.nat(40), fc.integer({ min: 4_000, max: 5_000 })), { maxLength: 4 }),
    isTaken: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), steps => {
      const writer = new ByteWriter(64);
      let fill = 0;
      const taken = steps.flatMap(({ sizes, isTaken }) => {
        const parts = sizes.map(size => Buffer.alloc(size, ++fill));
        for (const part of parts) writer.chunk(part);
        if (isTaken) return [{ got: writer.take(), wanted: Buffer.concat(parts) }];
        writer.clear();
        return [];
      });
      for (const { got, wanted } of taken) expect(got.equals(wanted)).toBe(true);
    }),
  );
});

test('a gap counts in the size, keeps its place, and is never taken as bytes', () => {
  const writer = new ByteWriter();
  const [first, second] = [{ length: 70_000 }, { length: 5 }];
  writer.int32(0);
  writer.gap(first);
  writer.gap(second);
  writer.int8(9);
  writer.patchInt32(0, writer.size);
  expect(() => writer.take()).toThrow(/not in memory/);
  expect(writer.takeWithGaps()).toEqual([Buffer.from('0001117a', 'hex'), first, second, Buffer.of(9)]);
  writer.int8(1);
  expect(writer.take()).toEqual(Buffer.of(1));
});
