import { ByteReader, MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth, type OutputLimit } from './limits.ts';

export const WireType = { VARINT: 0, FIXED64: 1, BYTES: 2, GROUP: 3, GROUP_END: 4, FIXED32: 5 } as const;

/** The wire type of a scalar type. */
export function wireTypeOf(type: string): number {
  if (type === 'string' || type === 'bytes') return WireType.BYTES;
  if (type === 'float' || type.endsWith('fixed32')) return WireType.FIXED32;
  return type === 'double' || type.endsWith('fixed64') ? WireType.FIXED64 : WireType.VARINT;
}

/** One field of a Protobuf message, not interpreted. */
export interface WireField {
  readonly number: number;
  readonly wireType: number;
  readonly value: WireValue;
}

/** An unsigned varint, a `bigint` if it has more than 49 bits. For other wire types a view of their bytes. */
export type WireValue = number | bigint | Buffer;

/** The fields of a message. Throws `MalformedError`. */
export function wireFields(bytes: Buffer, limit: OutputLimit): WireField[] {
  const fields: WireField[] = [];
  for (const reader = new WireReader(bytes); reader.remaining > 0;)
    fields.push(reader.field(reader.uvarint(), limit, 0));
  return fields;
}

/** The values of the `wanted` wire type in a field, which may be packed. Throws `MalformedError`. */
export function unpacked({ wireType, value }: WireField, wanted: number, limit: OutputLimit): WireValue[] {
  if (wireType === wanted) return [value];
  if (wireType !== WireType.BYTES) return [];
  const values: WireValue[] = [];
  for (const reader = new WireReader(value as Buffer); reader.remaining > 0; limit.countValue())
    values.push(reader.value(wanted));
  return values;
}

class WireReader extends ByteReader {
  /** Reads a value that is not a group. */
  value(wireType: number): WireValue {
    if (wireType === WireType.VARINT) return this.uvarlong();
    if (wireType === WireType.FIXED64) return this.view(8);
    if (wireType === WireType.FIXED32) return this.view(4);
    if (wireType === WireType.BYTES) return this.view(this.uvarint());
    throw new MalformedError(`a field has the wire type ${wireType}`);
  }

  field(tag: number, limit: OutputLimit, depth: number): WireField {
    limit.countValue();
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
