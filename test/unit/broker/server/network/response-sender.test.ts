import { expect, test } from 'vitest';
import { ResponseSender } from '../../../../../src/broker/server/network/response-sender.ts';
import { ResponseBudget } from '../../../../../src/common/runtime/response-budget.ts';

const KIB = 1024;
const RESPONSE = Buffer.alloc(1024 * KIB, 'seven b');

/** Sends one response over a new TLS connection. */
function respond(budget, isToNode = false) {
  const writes = [];
  const socket = { bufferedBytes: 0, handshake() {}, write: chunks => writes.push(Buffer.concat(chunks)) };
  const sender = new ResponseSender(socket, budget);
  sender.send([RESPONSE], undefined, isToNode);
  expect(Buffer.concat(writes).equals(RESPONSE)).toBe(true);
  return { sender, largestKib: Math.max(...writes.map(({ length }) => length)) / KIB };
}

test('TLS connections share the room for large writes, and return it once when they close', () => {
  const budget = new ResponseBudget(8192 * KIB);
  const connections = [1, 2, 3, 4].map(() => respond(budget));
  expect(connections.map(({ largestKib }) => largestKib)).toEqual([1024, 1024, 192, 64]);
  expect(respond(budget, true).largestKib).toBe(1024);

  connections[0].sender.close();
  connections[0].sender.close();
  expect([1, 2].map(() => respond(budget).largestKib)).toEqual([1024, 64]);
});
