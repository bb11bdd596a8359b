import { beforeEach, expect, test } from 'vitest';
import { METADATA_TOPIC_ID, uuidFromBytes } from '../../../../../src/common/base/uuid.ts';
import { errorName } from '../../../../../src/common/protocol/errors.ts';
import { encodeStamp, type Leadership } from '../../../../../src/common/protocol/request-stamp.ts';
import { RequestFence, SENDERS_MAX } from '../../../../../src/broker/server/handlers/request-fence.ts';

const TOPIC_ID = 'dHR0dHR0dHR0dHR0dHR0dA';
const NODE = { principal: 'User:node', listenerKind: 'broker' };

let leaderEpochs: number[];
let fence: RequestFence;
let inProgress: (() => void)[];

beforeEach(() => {
  leaderEpochs = [4, 9];
  inProgress = [];
  const partitionById = (topicId: string, partition: number) =>
    topicId === TOPIC_ID && partition in leaderEpochs ? { leaderEpoch: leaderEpochs[partition] } : undefined;
  fence = new RequestFence({
    metadata: () => ({ topics: { partitionById } }),
    quorum: { leaderAndEpoch: () => ({ epoch: 7 }) },
    authorizer: { authorize: ({ principal }: typeof NODE) => principal === NODE.principal },
  } as never);
});

function senderId(number: number) {
  const bytes = Buffer.alloc(16, 1);
  bytes.writeInt32BE(number, 12);
  return uuidFromBytes(bytes);
}

/** Starts a request and leaves it in progress. Returns the decision, or the name of the error. */
function start(
  connection: number,
  { sender = 0, leaderships = [] as Leadership[], context = NODE } = {},
): string {
  const admission = fence.admit(
    context as never,
    encodeStamp({ sender: senderId(sender), connection, leaderships }),
  );
  if (admission.type === 'admitted') inProgress.push(admission.onEnded);
  return admission.type === 'refused' ? errorName(admission.error.code) : admission.type;
}

function serve(...args: Parameters<typeof start>): string {
  const decision = start(...args);
  if (decision === 'admitted') inProgress.pop()!();
  return decision;
}

const led = (partition: number, leaderEpoch: number) => ({ topicId: TOPIC_ID, partition, leaderEpoch });

test('a request of an earlier connection is dropped once a later connection of its sender has been heard', () => {
  expect([serve(1), serve(1), serve(3), serve(1), serve(2), serve(3)]).toEqual([
    ...['admitted', 'admitted', 'admitted'],
    ...['dropped', 'dropped', 'admitted'],
  ]);
  expect(serve(1, { sender: 1 })).toBe('admitted');
});

test('a refused request ends the earlier connections too', () => {
  expect(serve(2, { leaderships: [led(0, 5)] })).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(serve(1, { leaderships: [led(0, 4)] })).toBe('dropped');
});

test('a request is served only in all of its leader epochs', () => {
  const leaderships = [led(0, 4), led(1, 9)];
  expect(serve(0, { leaderships })).toBe('admitted');
  leaderEpochs = [4, 11];
  expect(serve(0, { leaderships })).toBe('NOT_LEADER_OR_FOLLOWER');
  leaderEpochs = [3, 9];
  expect(serve(0, { leaderships })).toBe('NOT_LEADER_OR_FOLLOWER');
  leaderEpochs = [4];
  expect(serve(0, { leaderships })).toBe('NOT_LEADER_OR_FOLLOWER');
});

test('a controller serves a request only in the epoch of the quorum that it was meant for', () => {
  const context = { ...NODE, listenerKind: 'controller' };
  const inEpoch = (leaderEpoch: number) =>
    serve(0, { context, leaderships: [{ topicId: METADATA_TOPIC_ID, partition: 0, leaderEpoch }] });
  expect([6, 7, 8].map(inEpoch)).toEqual(['NOT_CONTROLLER', 'admitted', 'NOT_CONTROLLER']);
});

test('a second attempt does not overtake a first one that is in progress', () => {
  expect([start(1), start(1), serve(2)]).toEqual(['admitted', 'admitted', 'NOT_LEADER_OR_FOLLOWER']);
  inProgress.pop()!();
  expect([serve(1), serve(2)]).toEqual(['dropped', 'NOT_LEADER_OR_FOLLOWER']);
  inProgress.pop()!();
  expect(serve(2)).toBe('admitted');
});

test('the stamps of a client that may not act for the cluster are ignored', () => {
  serve(1);
  expect(serve(9, { context: { ...NODE, principal: 'User:app' } })).toBe('admitted');
  expect(serve(1)).toBe('admitted');
});

test('a malformed stamp drops its request', () => {
  expect(fence.admit(NODE as never, Buffer.of(1, 2, 3))).toEqual({ type: 'dropped' });
});

test('the sender that has been silent for longest is forgotten first', () => {
  serve(5, { sender: 0 });
  serve(5, { sender: 1 });
  serve(5, { sender: 0 });
  for (let sender = 2; sender <= SENDERS_MAX; sender++) serve(0, { sender });
  expect([serve(4, { sender: 0 }), serve(4, { sender: 1 })]).toEqual(['dropped', 'admitted']);
});
