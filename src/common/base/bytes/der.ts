/** The tags of ASN.1 that certificates and key stores use. Constructed types have bit 0x20 set. */
export const DerTag = {
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  OBJECT_IDENTIFIER: 0x06,
  UTF8_STRING: 0x0c,
  PRINTABLE_STRING: 0x13,
  T61_STRING: 0x14,
  IA5_STRING: 0x16,
  GENERAL_STRING: 0x1b,
  BMP_STRING: 0x1e,
  SEQUENCE: 0x30,
  SET: 0x31,
} as const;

/** Bytes that are not the DER that was expected. */
export class DerError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'DerError';
  }
}

/** One value of DER (X.690): a tag, a length and the content. Views of the bytes that were given; nothing is copied. */
export class DerValue {
  readonly tag: number;
  readonly content: Buffer;
  /** Tag, length and content. */
  readonly encoded: Buffer;

  private constructor(tag: number, content: Buffer, encoded: Buffer) {
    this.tag = tag;
    this.content = content;
    this.encoded = encoded;
  }

  /** Reads the value at the beginning of `bytes`. Trailing bytes are ignored. Throws {@link DerError}. */
  static parse(bytes: Buffer): DerValue {
    const tag = bytes[0];
    const first = bytes[1];
    if (tag === undefined || first === undefined) throw new DerError('the data ends too early');
    if ((tag & 0x1f) === 0x1f) throw new DerError(`tag ${tag} is not a known one`);
    let length = first;
    let start = 2;
    if (first === 0x80) throw new DerError('it has values of indefinite length (BER), where DER is expected');
    if (first > 0x80) {
      const lengthBytes = first & 0x7f;
      if (lengthBytes > 4 || bytes.length < 2 + lengthBytes) throw new DerError('a length is out of range');
      length = bytes.readUIntBE(2, lengthBytes);
      start += lengthBytes;
    }
    const end = start + length;
    if (end > bytes.length) throw new DerError('the data ends too early');
    return new DerValue(tag, bytes.subarray(start, end), bytes.subarray(0, end));
  }

  /** The values that this one consists of. */
  children(): DerValue[] {
    const children: DerValue[] = [];
    for (let rest = this.content; rest.length > 0;) {
      const child = DerValue.parse(rest);
      children.push(child);
      rest = rest.subarray(child.encoded.length);
    }
    return children;
  }

  /** The child at `index`. Throws {@link DerError} if there is none, or one with another tag. */
  child(index: number, tag?: number): DerValue {
    const child = this.children()[index];
    if (child === undefined) throw new DerError(`value ${index} is missing`);
    return tag === undefined ? child : child.expect(tag);
  }

  /** This value, if it has the tag. Throws {@link DerError}. */
  expect(tag: number): DerValue {
    if (this.tag !== tag) throw new DerError(`tag ${this.tag} stands where ${tag} is expected`);
    return this;
  }

  /** A small INTEGER that is not negative. */
  integer(): number {
    const { content } = this.expect(DerTag.INTEGER);
    if (content.length === 0 || content.length > 5 || content[0]! >= 0x80) {
      throw new DerError('a number is out of range');
    }
    return content.readUIntBE(0, content.length);
  }

  /** An OBJECT IDENTIFIER with dots: `2.5.4.3`. */
  objectIdentifier(): string {
    const numbers: number[] = [];
    let number = 0;
    for (const byte of this.expect(DerTag.OBJECT_IDENTIFIER).content) {
      number = number * 128 + (byte & 0x7f);
      if (byte >= 0x80) continue;
      if (numbers.length === 0) {
        const root = Math.min(2, Math.floor(number / 40));
        numbers.push(root);
        number -= root * 40;
      }
      numbers.push(number);
      number = 0;
    }
    return numbers.join('.');
  }
}
