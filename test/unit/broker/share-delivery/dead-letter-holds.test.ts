import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { DeadLetterHolds } from '../../../../src/broker/share-delivery/dead-letter-holds.ts';
import { AcknowledgeType } from '../../../../src/broker/share-delivery/record-state.ts';
import { batchOf, openLog } from '../log/log-fixture.ts';
import { GROUP, ShareWorld, TOPIC_ID } from './share-harness.ts';

const { ACCEPT, REJECT } = AcknowledgeType;

/** A replica with four segments beyond their retention. The letter of offset 2 waits on the leader, for its topic. */
async function replicaWithWaitingLetter() {
  const world = new ShareWorld();
  const { runtime, logger, persister } = world;
  world.config.set('errors.deadletterqueue.topic.name', 'dlq.t');
  const { log, manager } = await openLog({ retentionMs: 1 }, runtime);
  log.assignTopicId(TOPIC_ID);
  for (const text of 'abcd') {
    world.log.append([text]);
    log.appendAsLeader(batchOf({ text }), 3);
    log.roll();
  }
  await runtime.settle();
  log.updateHighWatermark(4);
  const ann = world.member('ann');
  await ann.fetch();
  await ann.acknowledge(ACCEPT, 1);
  await ann.acknowledge(REJECT, 2);
  const groups = [GROUP];
  const onCleared = () => void manager.cleanupLog(log);
  manager.holds.push(new DeadLetterHolds({ runtime, logger, persister, groups: () => groups, onCleared }));
  async function startAfterRetention() {
    log.deleteOldSegments();
    await runtime.settle();
    log.deleteOldSegments();
    await runtime.settle();
    return log.logStartOffset;
  }
  return { world, log, groups, startAfterRetention };
}

describe('retention', () => {
  it('keeps the record of a waiting letter until the letter is written', async () => {
    const { world, startAfterRetention } = await replicaWithWaitingLetter();
    expect(await startAfterRetention()).toBe(2);
    expect(JSON.stringify(world.logger.entries)).toContain('kept beyond their retention');
    await world.deadLetters.create('dlq.t');
    await world.runtime.pass(30_000);
    expect(world.deadLetters.records).toHaveLength(1);
    expect(await startAfterRetention()).toBe(4);
  });

  it('goes on when the group has no dead-letter topic any more', async () => {
    const { groups, startAfterRetention } = await replicaWithWaitingLetter();
    expect(await startAfterRetention()).toBe(2);
    groups.pop();
    expect(await startAfterRetention()).toBe(4);
  });

  it('finds the letter after a reset, and leaves the stored leader epoch alone', async () => {
    const { world, startAfterRetention } = await replicaWithWaitingLetter();
    const state = world.persister.state(GROUP, TOPIC_ID)!;
    state.leaderEpoch = 0;
    expect(await startAfterRetention()).toBe(2);
    expect(state.leaderEpoch).toBe(0);
  });

  it('deletes nothing while the coordinator is away, unless the disk is short of space', async () => {
    const { world, log, startAfterRetention } = await replicaWithWaitingLetter();
    const answer = await world.persister.readSummary({
      groupId: GROUP,
      topics: [{ topicId: TOPIC_ID, partitions: [{ partition: 0, leaderEpoch: 0 }] }],
    });
    Object.assign(answer.results[0]!.partitions[0]!, { errorCode: Errors.COORDINATOR_NOT_AVAILABLE });
    world.persister.readSummary = async () => answer;
    expect(await startAfterRetention()).toBe(0);
    Object.defineProperty(log, 'isShortOfSpace', { value: true });
    expect(await startAfterRetention()).toBe(4);
  });
});
