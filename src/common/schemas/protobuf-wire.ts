import { ByteReader, MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth, type OutputLimit } from './limits.ts';

export const WireType = { VARINT: 0, FIXED64: 1, BYTES: 2, GROUP: 3, GROUP_END: 4, FIXED32: 5 } as const;

/** One field of a Protobuf message, not interpreted. */
export interface WireField {
  readonly number: number;
  readonly wireType: number;
  /** An unsigned varint, a `bigint` if it has more than 49 bits. For other wire types a view of their bytes. */
  readonly value: number | bigint | Buffer;
}

/** Reads Protobuf's wire format. Its methods throw `MalformedError`. */
export class WireReader extends ByteReader {
  /** The fields up to the end of the bytes. */
  fields(limit: OutputLimit): WireField[] {
    const fields: WireField[] = [];
    while (this.remaining > 0) {
      limit.countValue();
      fields.push(this.field(this.uvarint(), limit, 0));
    }
    return fields;
  }

  /** Reads a value that is not a group. */
  value(wireType: number): WireField['value'] {
    if (wireType === WireType.VARINT) return this.uvarlong();
    if (wireType === WireType.FIXED64) return this.view(8);
    if (wireType === WireType.FIXED32) return this.view(4);
    if (wireType === WireType.BYTES) return this.view(this.uvarint());
    throw new MalformedError(`a field has the wire type ${wireType}`);
  }

  private field(tag: number, limit: OutputLimit, depth: number): WireField {
    const number = tag >>> 3;
    const wireType = tag & 7;
    if (number === 0) throw new MalformedError('a field has the number 0');
    if (wireType !== WireType.GROUP) return { number, wireType, value: this.value(wireType) };
    checkDepth(depth);
    const start = this.position;
    for (;;) {
      const end = this.position;
      const inner = this.uvarint();
      if (inner === tag + 1) return { number, wireType, value: this.buffer.subarray(start, end) };
      limit.countValue();
      this.field(inner, limit, depth + 1);
    }
  }

  private uvarlong(): number | bigint {
    let low = 0;
    for (let index = 0, factor = 1; index < 7; index++, factor *= 0x80) {
      const byte = this.buffer[this.skip(1)]!;
      low += (byte & 0x7f) * factor;
      if (byte < 0x80) return low;
    }
    let value = BigInt(low);
    for (let shift = 49n; shift < 70n; shift += 7n) {
      const byte = this.buffer[this.skip(1)]!;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asUintN(64, value);
    }
    throw new MalformedError('a varint is longer than 10 bytes');
  }
}
