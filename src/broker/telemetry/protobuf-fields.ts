import { MalformedError } from '../../common/base/bytes/byte-reader.ts';

/** A field of a message of Protocol Buffers. */
export interface ProtobufField {
  readonly number: number;
  /** The bytes of a string, of a message inside this one, or of a number with a fixed size; else `undefined`. */
  readonly bytes: Buffer | undefined;
  /** The value of a varint, rounded beyond 2^53; 0 for other fields. */
  readonly varint: number;
}

const VARINT_MAX_BYTES = 10;

/**
 * Reads the fields of a message in their order. Throws `MalformedError`, at the latest at the end: the fields yielded
 * before are only views of `message`, and nothing is allocated for them.
 */
export function* protobufFields(message: Buffer): Iterable<ProtobufField> {
  let position = 0;
  const varint = (): number => {
    let value = 0;
    for (let index = 0; index < VARINT_MAX_BYTES; index++) {
      const byte = message[position++];
      if (byte === undefined) throw new MalformedError('a field ends too early');
      value += (byte & 0x7f) * 2 ** (7 * index);
      if (byte < 0x80) return value;
    }
    throw new MalformedError('a number is too long');
  };
  const take = (size: number): Buffer => {
    if (size > message.length - position) throw new MalformedError('a field ends too early');
    position += size;
    return message.subarray(position - size, position);
  };
  while (position < message.length) {
    const tag = varint();
    const number = Math.floor(tag / 8);
    switch (tag % 8) {
      case 0:
        yield { number, bytes: undefined, varint: varint() };
        break;
      case 1:
        yield { number, bytes: take(8), varint: 0 };
        break;
      case 2:
        yield { number, bytes: take(varint()), varint: 0 };
        break;
      case 5:
        yield { number, bytes: take(4), varint: 0 };
        break;
      default:
        throw new MalformedError(`there is no type ${tag % 8} of fields`);
    }
  }
}
