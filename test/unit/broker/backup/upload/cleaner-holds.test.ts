import { describe, expect, test, vi } from 'vitest';
import { backedUpLog } from '../backed-up-log.ts';

/** It fills an object, so the round reads the next record only after an upload. */
const LARGE = 'x'.repeat(8 * 1024 * 1024);
const ROOMY = { maxMessageBytes: 2 * LARGE.length, segmentBytes: LARGE.length + 1000, deleteRetentionMs: 0 };

describe('during a slow upload', () => {
  test('no record is replaced by one that the round does not copy', async () => {
    const site = await backedUpLog(ROOMY);
    site.write(['large', LARGE]);
    site.write(['a', 'old']);
    const release = site.store.hold(({ operation }) => operation === 'put');
    site.start();
    await site.pass(1);
    site.write(['a', 'new']);
    await site.pass(5);
    release();
    await site.pass(2);
    expect((await site.backedUp()).a).toBe('old');
    await site.pass(30);
    expect(await site.values()).not.toContain('old');
  });

  test('no tombstone goes whose older record the round has read', async () => {
    const site = await backedUpLog({ ...ROOMY, minCleanableDirtyRatio: 1 });
    site.write(['a', 'old'], ['large', LARGE]);
    site.write(['a', null]);
    site.write(['b', 'last']);
    const release = site.store.hold(({ operation }) => operation === 'put');
    site.start();
    await site.pass(1);
    site.log.updateConfig({ ...site.log.config, minCleanableDirtyRatio: 0 });
    await site.pass(3);
    site.log.compaction.cleanerCheckpoint = 3;
    await site.pass(3);
    expect(await site.values()).toEqual(['xxxxxxxxxx', null, 'last']);
    release();
    await site.pass(2);
    expect(Object.keys(await site.backedUp())).toEqual(['large', 'b']);
  });

  test('a disk that is short of space is cleaned, and the round does not use what it reads then', async () => {
    const site = await backedUpLog(ROOMY);
    site.write(['large', LARGE]);
    site.write(['a', 'old']);
    const release = site.store.hold(({ operation }) => operation === 'put');
    site.start();
    await site.pass(1);
    vi.spyOn(site.log, 'isShortOfSpace', 'get').mockReturnValue(true);
    site.write(['a', 'new']);
    await site.pass(5);
    expect(await site.values()).not.toContain('old');
    release();
    await site.pass(2);
    expect(await site.entry()).toMatchObject({ leaderEpoch: -1 });
    await site.pass(30);
    expect((await site.backedUp()).a).toBe('new');
  });
});

test.each([true, false])(
  'a transaction replaces no record for 50 s, whatever its timestamps; as leader: %s',
  async isLeader => {
    const site = await backedUpLog();
    site.hosted.isLeader = isLeader;
    site.start();
    site.writeInTransaction(['a', 'old']);
    site.endTransaction();
    await site.pass(20);
    site.writeInTransaction(['a', 'new']);
    await site.pass(40);
    site.endTransaction();
    await site.pass(49);
    expect(await site.values()).toEqual(['old', 'new']);
    await site.pass(8);
    expect(await site.values()).toEqual(['new']);
  },
);

test('the cleaner waits for a working backup, and not for a store that is away', async () => {
  const site = await backedUpLog({ deleteRetentionMs: 0 });
  site.write(['a', 'old'], ['b', 'kept']);
  site.start();
  await site.pass(2);
  site.write(['a', null]);
  await site.pass(10);
  expect(await site.values()).toEqual(['old', 'kept', null]);
  site.store.fault = () => ({ fail: 'unavailable' });
  await site.pass(120);
  site.write(['c', 'later']);
  await site.pass(40);
  expect(await site.values()).toEqual(['kept', 'later']);
  site.store.fault = () => undefined;
  await site.pass(35);
  expect(await site.backedUp()).toEqual({ b: 'kept', c: 'later' });
});

test('a deleted key stays deleted if the log was cleaned under settings that it no longer has', async () => {
  const site = await backedUpLog({ deleteRetentionMs: 0 });
  site.write(['a', 'old'], ['b', 'kept']);
  site.start();
  await site.pass(2);
  // As a follower, the replica is cleaned without regard to the backup.
  site.hosted.isLeader = false;
  await site.pass(30);
  site.write(['a', null]);
  await site.pass(3);
  site.write(['c', 'later']);
  await site.pass(3);
  expect(await site.values()).toEqual(['kept', 'later']);
  site.log.updateConfig({ ...site.log.config, cleanupPolicy: new Set(['delete']), deleteRetentionMs: 1e9 });
  site.log.compaction.cleanerCheckpoint = undefined;
  Object.assign(site.hosted, { isLeader: true, leaderEpoch: 1 });
  await site.pass(30);
  expect(await site.backedUp()).toEqual({ b: 'kept', c: 'later' });
  expect((await site.entry()).cleanedTo).toBe(4);
});

test('merges never bring a deleted key back', async () => {
  const site = await backedUpLog({ deleteRetentionMs: 0, segmentBytes: 100_000 });
  site.write(['a', 'old'], ['b', 'y'.repeat(50_000)]);
  site.start();
  // The 8th round raises the first piece to level 1, and the 16th merges only the pieces after it.
  await site.pass(8 * 30);
  site.write(['a', null]);
  for (let round = 0; round < 9; round++) {
    await site.pass(30);
    site.write(['c', `${round}`]);
  }
  expect(await site.values()).not.toContain(null);
  expect(Object.keys(await site.backedUp())).toEqual(['b', 'c']);
});
