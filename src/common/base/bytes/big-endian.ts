/*
 * The methods of `Buffer` of the same names, with the same results and errors, for code that runs for every batch or
 * request. On Node 26 the methods take three times as long, and the codec of a Fetch half as long again with them.
 */

export function readInt8(buffer: Buffer, at: number): number {
  const byte = buffer[at];
  return byte === undefined ? buffer.readInt8(at) : (byte << 24) >> 24;
}

export function readInt16BE(buffer: Buffer, at: number): number {
  const first = buffer[at];
  const last = buffer[at + 1];
  if (first === undefined || last === undefined) return buffer.readInt16BE(at);
  return ((first << 24) >> 16) | last;
}

export function readInt32BE(buffer: Buffer, at: number): number {
  const first = buffer[at];
  const last = buffer[at + 3];
  if (first === undefined || last === undefined) return buffer.readInt32BE(at);
  return (first << 24) | (buffer[at + 1]! << 16) | (buffer[at + 2]! << 8) | last;
}

export function readUInt32BE(buffer: Buffer, at: number): number {
  return readInt32BE(buffer, at) >>> 0;
}

export function writeInt16BE(buffer: Buffer, value: number, at: number): void {
  if ((value << 16) >> 16 !== value || buffer[at] === undefined || buffer[at + 1] === undefined) {
    buffer.writeInt16BE(value, at);
    return;
  }
  buffer[at] = value >> 8;
  buffer[at + 1] = value;
}

export function writeInt32BE(buffer: Buffer, value: number, at: number): void {
  if ((value | 0) !== value || buffer[at] === undefined || buffer[at + 3] === undefined) {
    buffer.writeInt32BE(value, at);
    return;
  }
  buffer[at] = value >> 24;
  buffer[at + 1] = value >> 16;
  buffer[at + 2] = value >> 8;
  buffer[at + 3] = value;
}
