import { expect, test } from 'vitest';
import { ResponseSender } from '../../../../../src/broker/server/network/response-sender.ts';
import { MemoryBudget } from '../../../../../src/common/runtime/memory-budget.ts';
import type { ResponseBudget } from '../../../../../src/common/runtime/response-budget.ts';
import type { Socket } from '../../../../../src/common/runtime/runtime.ts';

const KIB = 1024;
const RESPONSE = Buffer.alloc(1024 * KIB, 'seven b');

/** Sends one response over a new TLS connection. */
function respond(budget: ResponseBudget, isToNode = false) {
  const writes: Buffer[] = [];
  const socket = {
    bufferedBytes: 0,
    handshake() {},
    write: (chunks: Buffer[]) => writes.push(Buffer.concat(chunks)),
  };
  const sender = new ResponseSender(socket as unknown as Socket, budget);
  sender.send([RESPONSE], undefined, isToNode);
  expect(Buffer.concat(writes).equals(RESPONSE)).toBe(true);
  return { sender, largestKib: Math.max(...writes.map(({ length }) => length)) / KIB };
}

test('TLS connections share the room for large writes, and return it once when they close', () => {
  const budget = new MemoryBudget().responses;
  budget.part.capBytes = 8192 * KIB;
  budget.encryptionRoomBytes = 2048 * KIB;
  const connections = [1, 2, 3, 4].map(() => respond(budget));
  expect(connections.map(({ largestKib }) => largestKib)).toEqual([1024, 1024, 192, 64]);
  expect(respond(budget, true).largestKib).toBe(1024);

  connections[0]!.sender.close();
  connections[0]!.sender.close();
  expect([1, 2].map(() => respond(budget).largestKib)).toEqual([1024, 64]);
});
