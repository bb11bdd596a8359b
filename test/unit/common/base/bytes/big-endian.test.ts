import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  readInt8,
  readInt16BE,
  readInt32BE,
  readUInt32BE,
  writeInt16BE,
  writeInt32BE,
} from '../../../../../src/common/base/bytes/big-endian.ts';

const bigEndian = { readInt8, readInt16BE, readInt32BE, readUInt32BE, writeInt16BE, writeInt32BE };
const bytes = fc.uint8Array({ maxLength: 8 });
const position = fc.oneof(fc.integer({ min: -4, max: 9 }), fc.constantFrom(0.5, Number.NaN));
const value = fc.oneof(
  fc.integer(),
  fc.integer({ min: -0x8001, max: 0x8000 }),
  fc.constantFrom(2 ** 31, -(2 ** 31) - 1, 1.5, Number.NaN),
);

/** The result, or the message of the error. */
function outcome(action: () => unknown): unknown {
  try {
    return action();
  } catch (error) {
    return (error as Error).message;
  }
}

test.each(['readInt8', 'readInt16BE', 'readInt32BE', 'readUInt32BE'] as const)(
  '%s gives the results and errors of Buffer',
  async name => {
    await fc.assert(
      fc.property(bytes, position, (content, at) => {
        const buffer = Buffer.from(content);
        expect(outcome(() => bigEndian[name](buffer, at))).toBe(outcome(() => buffer[name](at)));
      }),
    );
  },
);

test.each(['writeInt16BE', 'writeInt32BE'] as const)(
  '%s gives the bytes and errors of Buffer',
  async name => {
    await fc.assert(
      fc.property(bytes, position, value, (content, at, number) => {
        const [ours, theirs] = [Buffer.from(content), Buffer.from(content)];
        expect(outcome(() => bigEndian[name](ours, number, at))).toBe(
          outcome(() => void theirs[name](number, at)),
        );
        expect(ours).toEqual(theirs);
      }),
    );
  },
);
