import { beforeEach, describe, expect, it } from 'vitest';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { AcknowledgeType, RecordState } from '../../../../src/broker/share-delivery/record-state.ts';
import { GROUP, recordsOf, ShareWorld, type TestMember, TOPIC_ID } from './share-harness.ts';

const { ACCEPT, RELEASE, REJECT, RENEW, GAP } = AcknowledgeType;

let world: ShareWorld;
let ann: TestMember;
let ben: TestMember;

beforeEach(() => {
  world = new ShareWorld();
  ann = world.member('ann');
  ben = world.member('ben');
});

const stored = () => world.persister.state(GROUP, TOPIC_ID);
const codeOf = (code: number) => expect.objectContaining({ code });

describe('records of a share partition', () => {
  it('go to one member each, and not again once they are acknowledged', async () => {
    world.log.append(['a', 'b']);
    world.log.append(['c']);
    expect(await ann.fetch({ maxRecords: 1 })).toEqual(['0:a', '1:b']);
    expect(await ben.fetch()).toEqual(['2:c']);
    await ann.acknowledge(ACCEPT, 0, 1);
    await ben.acknowledge(RELEASE, 2);
    expect(await ann.fetch()).toEqual(['2:c:2']);
    expect(stored()?.records).toEqual(
      new Map([
        [0, [RecordState.ACKNOWLEDGED, 1]],
        [1, [RecordState.ACKNOWLEDGED, 1]],
        [2, [RecordState.AVAILABLE, 1]],
      ]),
    );
  });

  it('never exceed the number that a strict member asks for', async () => {
    world.log.append(['a', 'b', 'c']);
    expect(await ann.fetch({ maxRecords: 2, isStrict: true })).toEqual(['0:a', '1:b']);
    expect(await ben.fetch({ maxRecords: 2, isStrict: true })).toEqual(['2:c']);
  });

  it('come back when the acquisition lock is over', async () => {
    world.log.append(['a']);
    await ann.fetch();
    const waiting = ben.begin({ maxWaitMs: 60_000 });
    await world.runtime.pass(29_999);
    expect(waiting.result).toBeUndefined();
    await world.runtime.pass(1);
    expect(recordsOf(waiting.result!)).toEqual(['0:a:2']);
    await expect(ann.acknowledge(ACCEPT, 0)).rejects.toEqual(codeOf(Errors.INVALID_RECORD_STATE));
    await ben.acknowledge(ACCEPT, 0);
  });

  it('stay with a member that renews its locks', async () => {
    world.log.append(['a']);
    await ann.fetch();
    await world.runtime.pass(20_000);
    await ann.acknowledge(RENEW, 0);
    await world.runtime.pass(20_000);
    expect(await ben.fetch()).toEqual([]);
    await ann.acknowledge(ACCEPT, 0);
    world.config.set('share.renew.acknowledge.enable', 'false');
    world.log.append(['b']);
    await ann.fetch();
    await expect(ann.acknowledge(RENEW, 1)).rejects.toEqual(codeOf(Errors.INVALID_RECORD_STATE));
  });

  it('are archived when they have been delivered too often', async () => {
    world.config.set('share.delivery.count.limit', '2');
    world.log.append(['a']);
    expect(await ann.fetch()).toEqual(['0:a']);
    await ann.acknowledge(RELEASE, 0);
    expect(await ann.fetch()).toEqual(['0:a:2']);
    await ann.acknowledge(RELEASE, 0);
    expect(await ann.fetch()).toEqual([]);
    expect(stored()?.records.get(0)).toEqual([RecordState.ARCHIVED, 2]);
  });

  it('of open transactions are delivered with read_uncommitted', async () => {
    world.config.set('share.isolation.level', 'read_uncommitted');
    world.log.append(['a'], { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    world.log.lastStableOffset = 0;
    expect(await ann.fetch()).toEqual(['0:a']);
  });

  it('of aborted transactions are passed over by default', async () => {
    world.log.append(['a'], { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    world.log.aborted.push({ producerId: 7, firstOffset: 0, lastOffset: 1 });
    world.log.endTransaction(7, false);
    world.log.append(['b'], { producerId: 7, producerEpoch: 0, baseSequence: 1, isTransactional: true });
    world.log.lastStableOffset = 2;
    const waiting = ann.begin();
    await world.runtime.settle();
    expect(waiting.result).toBeUndefined();
    world.log.lastStableOffset = undefined;
    world.log.endTransaction(7, true);
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['2:b']);
    await ann.acknowledge(ACCEPT, 2);
    // The lag of the group is 0: nothing is left, not even the markers.
    await ann.fetch();
    await world.runtime.settle();
    expect(stored()!.startOffset + stored()!.deliveryCompleteCount).toBe(4);
  });

  it('that the log has deleted do not hold up others', async () => {
    world.log.append(['a']);
    world.log.append(['b']);
    await ann.fetch();
    await ann.acknowledge(RELEASE, 0, 1);
    world.log.startOffset = 1;
    expect(await ben.fetch()).toEqual(['1:b:2']);
    await ann.acknowledge(ACCEPT, 0);
  });
});

describe('an acknowledgement', () => {
  it('is answered only when it is stored', async () => {
    world.log.append(['a', 'b', 'c']);
    await ann.fetch();
    world.persister.isHeld = true;
    let isAnswered = false;
    const answered = ann.acknowledge(RELEASE, 0).then(() => {
      isAnswered = true;
    });
    await world.runtime.settle();
    expect([isAnswered, await ben.fetch()]).toEqual([false, []]);
    const more = [ann.acknowledge(ACCEPT, 1), ann.acknowledge(ACCEPT, 2)];
    world.persister.answer();
    await Promise.all([answered, ...more]);
    // The first write is that of the start offset. What came while one was in flight shared a request.
    expect(world.persister.writeCount).toBe(3);
    expect(await ben.fetch()).toEqual(['0:a:2']);
  });

  it('has no effect if it cannot be stored', async () => {
    world.log.append(['a']);
    await ann.fetch();
    world.persister.failure = Errors.NOT_COORDINATOR;
    await expect(ann.acknowledge(ACCEPT, 0)).rejects.toEqual(codeOf(Errors.COORDINATOR_NOT_AVAILABLE));
    world.persister.failure = Errors.NONE;
    await ann.acknowledge(ACCEPT, 0);
    expect(await ben.fetch()).toEqual([]);
  });

  it('of several types concerns each record by itself', async () => {
    world.log.append(['a', 'b', 'c', 'd']);
    await ann.fetch();
    await world.manager.acknowledge(GROUP, 'ann', { topic: 't', topicId: TOPIC_ID, partition: 0 }, [
      { firstOffset: 0, lastOffset: 3, acknowledgeTypes: [ACCEPT, RELEASE, REJECT, GAP] },
    ]);
    expect(await ben.fetch()).toEqual(['1:b:2']);
  });

  it('is refused for what the member has not acquired', async () => {
    world.log.append(['a']);
    await ann.fetch();
    await expect(ben.join().acknowledge(ACCEPT, 0)).rejects.toEqual(codeOf(Errors.INVALID_RECORD_STATE));
    await expect(ann.acknowledge(ACCEPT, 0, 1)).rejects.toEqual(codeOf(Errors.INVALID_REQUEST));
  });
});

describe('a fetch', () => {
  it('waits for records without looking again by itself', async () => {
    const waiting = ann.begin({ maxWaitMs: 5_000 });
    await world.runtime.pass(4_000);
    expect([waiting.result, world.log.readCount]).toEqual([undefined, 0]);
    world.log.append(['a']);
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['0:a']);
  });

  it('waits for its smallest number of bytes, but not longer than it wants', async () => {
    const waiting = ann.begin({ maxWaitMs: 500, minBytes: 150 });
    world.log.append(['a']);
    await world.runtime.settle();
    expect(waiting.result).toBeUndefined();
    await world.runtime.pass(500);
    expect(recordsOf(waiting.result!)).toEqual(['0:a']);
    const other = ben.begin({ maxWaitMs: 500, minBytes: 150 });
    world.log.append(['b']);
    world.log.append(['c']);
    world.log.append(['d']);
    await world.runtime.settle();
    expect(recordsOf(other.result!)).toEqual(['1:b', '2:c', '3:d']);
  });

  it('waits while the budget of responses is full, and then not for more bytes than there is room for', async () => {
    const { responses } = world.runtime.memory;
    responses.take(responses.limitBytes);
    const waiting = ann.begin({ minBytes: 500_000 });
    world.log.append(['a']);
    await world.runtime.settle();
    expect(waiting.result).toBeUndefined();
    responses.release(1);
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['0:a']);
    expect(responses.usedBytes()).toBe(responses.limitBytes - 1);
  });

  it('acquires nothing for a client that is gone', async () => {
    const waiting = ann.begin();
    await world.runtime.settle();
    waiting.cancel();
    world.log.append(['a']);
    expect(await ben.fetch()).toEqual(['0:a']);
  });

  it('reads not much more of a long log than it gets', async () => {
    for (let i = 0; i < 1_000; i++) world.log.append(['x'.repeat(1_000), 'y']);
    const maxBytes = 50_000_000;
    expect(await ann.fetch({ maxRecords: 600, maxBytes })).toHaveLength(600);
    expect(world.log.readBytes).toBeLessThan(2 * 300 * 1_100);
    world.log.readBytes = 0;
    expect(await ben.fetch({ maxRecords: 20, maxBytes })).toHaveLength(20);
    expect(world.log.readBytes).toBeLessThan(50_000);
  });

  it('gets all the records that it wants over aborted transactions', async () => {
    world.config.set('share.isolation.level', 'read_committed');
    const transaction = { isTransactional: true, producerId: 1, producerEpoch: 0, baseSequence: 0 };
    for (let i = 0; i < 100; i++) world.log.append(['x'.repeat(1_000)], transaction);
    world.log.aborted.push({ producerId: 1, firstOffset: 0, lastOffset: 100 });
    world.log.endTransaction(1, false);
    world.log.append(['a']);
    world.log.append(['b']);
    expect(await ann.fetch({ maxRecords: 2 })).toEqual(['101:a', '102:b']);
  });

  it('gets no more records than the group may have in flight', async () => {
    world.config.set('share.partition.max.record.locks', '2');
    for (const value of ['a', 'b', 'c']) world.log.append([value]);
    expect(await ann.fetch()).toEqual(['0:a', '1:b']);
    const waiting = ben.begin();
    await world.runtime.settle();
    expect(waiting.result).toBeUndefined();
    await ann.acknowledge(ACCEPT, 0);
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['2:c']);
  });
});

describe('a group', () => {
  it.each([
    ['earliest', ['0:a', '1:b']],
    ['latest', []],
    ['by_duration:PT1H', ['0:a', '1:b']],
  ])('begins at %s', async (reset, expected) => {
    world.config.set('share.auto.offset.reset', reset);
    world.log.append(['a', 'b']);
    expect(await ann.fetch()).toEqual(expected);
  });

  it('misses nothing that came after it began at the latest offset, even if it has acknowledged nothing', async () => {
    world.config.set('share.auto.offset.reset', 'latest');
    world.log.append(['a']);
    await ann.fetch();
    await ann.leave();
    await world.runtime.settle();
    expect(world.manager.partitionCount).toBe(0);
    world.log.append(['b']);
    expect(await ben.fetch()).toEqual(['1:b']);
  });

  it('gets the records back of a member that leaves, or whose connection breaks', async () => {
    world.log.append(['a']);
    world.log.append(['b']);
    ben.join();
    await ann.fetch({ maxRecords: 1 });
    await ann.leave();
    expect(await ann.fetch({ maxRecords: 1 })).toEqual(['0:a:2']);
    ann.disconnect();
    await world.runtime.settle();
    expect(await ben.fetch()).toEqual(['0:a:3', '1:b']);
  });

  it('goes on where it was on another leader', async () => {
    world.log.append(['a', 'b', 'c']);
    await ann.fetch();
    await ann.acknowledge(ACCEPT, 1);
    const waiting = ben.begin();
    await world.runtime.settle();
    world.log.leaderEpoch = undefined;
    world.log.tell('role');
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual([`error ${Errors.NOT_LEADER_OR_FOLLOWER}`]);
    await expect(ann.acknowledge(ACCEPT, 0)).rejects.toEqual(codeOf(Errors.NOT_LEADER_OR_FOLLOWER));
    world.log.leaderEpoch = 5;
    expect(await ben.fetch()).toEqual(['0:a', '2:c']);
  });
});

describe('share sessions', () => {
  it('have epochs', async () => {
    ann.join();
    const next = (epoch: number) => () => world.manager.acknowledgeSession(GROUP, 'ann', epoch);
    next(1)();
    next(2)();
    expect(next(2)).toThrow(codeOf(Errors.INVALID_SHARE_SESSION_EPOCH));
    expect(next(0)).toThrow(codeOf(Errors.INVALID_SHARE_SESSION_EPOCH));
    await ann.leave();
    expect(next(3)).toThrow(codeOf(Errors.SHARE_SESSION_NOT_FOUND));
  });

  it('are limited', () => {
    world.maxSessions = 1;
    ann.join();
    expect(() => ben.join()).toThrow(codeOf(Errors.SHARE_SESSION_LIMIT_REACHED));
    ann.join();
    expect(world.manager.sessionCount).toBe(1);
  });
});

describe('the order of keys', () => {
  beforeEach(() => world.config.set('share.key.order.enable', 'true'));

  it('lets the next record of a key wait for the one before it, and no other', async () => {
    const compression = CompressionType.GZIP;
    world.log.append(['x=1', 'x=2', 'y=3', 'no key'], { compression });
    world.log.append(['y=4', 'z=5', 'another'], { compression });
    expect(await ann.fetch()).toEqual(['0:1', '2:3', '3:no key', '5:5', '6:another']);
    const waiting = ben.begin();
    await world.runtime.settle();
    expect(waiting.result).toBeUndefined();
    await ann.acknowledge(ACCEPT, 2);
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['4:4']);
    await ann.acknowledge(RELEASE, 0);
    expect(await ben.fetch()).toEqual(['0:1:2']);
    await ben.acknowledge(REJECT, 0);
    expect(await ann.fetch()).toEqual(['1:2']);
  });

  it('holds for records that were handed out before it was switched on', async () => {
    world.config.delete('share.key.order.enable');
    world.log.append(['x=1', 'y=2']);
    await ann.fetch();
    world.config.set('share.key.order.enable', 'true');
    world.log.append(['x=3', 'z=4']);
    expect(await ben.fetch()).toEqual(['3:4']);
    await ann.acknowledge(ACCEPT, 0, 1);
    expect(await ben.fetch()).toEqual(['2:3']);
  });

  it('holds on another leader', async () => {
    world.log.append(['x=1', 'x=2', 'y=3', 'y=4']);
    await ann.fetch();
    await ann.acknowledge(ACCEPT, 2);
    world.log.leaderEpoch = undefined;
    world.log.tell('role');
    await world.runtime.settle();
    world.log.leaderEpoch = 5;
    expect(await ben.fetch()).toEqual(['0:1', '3:4']);
  });

  it('does not let a busy key stop the others', async () => {
    world.config.set('share.partition.max.record.locks', '100');
    const busy = Array.from({ length: 50 }, (_, index) => `x=${index}`);
    for (let batch = 0; batch < 100; batch++) world.log.append(busy);
    world.log.append(['y=1']);
    expect(await ann.fetch({ maxBytes: 10_000 })).toEqual(['0:0']);
    const waiting = ben.begin({ maxBytes: 10_000 });
    await world.runtime.settle();
    expect(recordsOf(waiting.result!)).toEqual(['5000:1']);
  });
});
