/* Writes what a client pushes, field by field, so that tests can also write what none would. */

export function varint(value: number): Buffer {
  const bytes: number[] = [];
  for (let rest = value; ; rest = Math.floor(rest / 128)) {
    if (rest < 128) return Buffer.from([...bytes, rest]);
    bytes.push((rest % 128) + 128);
  }
}

/** A field with bytes: a string, or a message inside another one. */
export function field(number: number, ...content: (Buffer | string)[]): Buffer {
  const bytes = Buffer.concat(content.map(each => (typeof each === 'string' ? Buffer.from(each) : each)));
  return Buffer.concat([varint(number * 8 + 2), varint(bytes.length), bytes]);
}

export function number(fieldNumber: number, value: number): Buffer {
  return Buffer.concat([varint(fieldNumber * 8), varint(value)]);
}

function double(fieldNumber: number, value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(value);
  return Buffer.concat([varint(fieldNumber * 8 + 1), bytes]);
}

export function attribute(fieldNumber: number, name: string, value: string): Buffer {
  return field(fieldNumber, field(1, name), field(2, field(1, value)));
}

export function gauge(name: string, value: number, ...attributes: Buffer[]): Buffer {
  return field(2, field(1, name), field(5, field(1, double(4, value), ...attributes)));
}

export function deltaSum(name: string, value: number): Buffer {
  return field(2, field(1, name), field(7, field(1, double(4, value)), number(2, 1), number(3, 1)));
}

/** What a client sends: metrics of one scope, with the attributes of the client. */
export function push(metrics: readonly Buffer[], ...attributes: Buffer[]): Buffer {
  return field(1, field(1, ...attributes), field(2, ...metrics));
}
