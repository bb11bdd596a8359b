/*
 * The messages of the relay: size (int32), kind, partition and number (int32 each), and a body. The body of a record is
 * its value. The body of an answer is the records that it delivers or acknowledges, as whole messages.
 */

export const RELAY_NODES = 3;
/** A request that has no records to wait for is answered after this time, as with both brokers. */
export const FETCH_WAIT_MS = 500;

export const Kind = {
  /** A record. It is acknowledged when all nodes have written it. */
  produce: 0,
  /** A consumer wants the records of a partition. It has no answer. */
  subscribe: 1,
  /** A consumer asks for more records. */
  fetch: 2,
  /** A follower has written all records of its last answer, and asks for more. */
  replicate: 3,
  /** It is answered at once. */
  heartbeat: 4,
  answer: 5,
} as const;

export const HEADER_BYTES = 16;
export const kindOf = (message: Buffer): number => message.readInt32BE(4);
export const partitionOf = (message: Buffer): number => message.readInt32BE(8);
export const numberOf = (message: Buffer): number => message.readInt32BE(12);

export function messageOf(kind: number, partition = 0, number = 0, body: readonly Buffer[] = []): Buffer {
  const message = Buffer.concat([Buffer.allocUnsafe(HEADER_BYTES), ...body]);
  message.writeInt32BE(message.length - 4, 0);
  message.writeInt32BE(kind, 4);
  message.writeInt32BE(partition, 8);
  message.writeInt32BE(number, 12);
  return message;
}

/** Calls `take` with each whole message from `start` on. Returns the position behind the last one. */
export function eachMessage(bytes: Buffer, start: number, take: (message: Buffer) => void): number {
  let position = start;
  while (position + 4 <= bytes.length) {
    const end = position + 4 + bytes.readInt32BE(position);
    if (end > bytes.length) break;
    take(bytes.subarray(position, end));
    position = end;
  }
  return position;
}
