import { beforeEach, describe, expect, test } from 'vitest';
import { parseTime } from '../../../../../src/common/base/text/time-text.ts';
import { BackupSite, numbered, type Replica } from '../writer-fixture.ts';

const SHORT = { properties: 'backup.history.ms=60000' };
const OLD = numbered(3, 'old');
let site: BackupSite;
let first: Replica;

beforeEach(async () => {
  site = new BackupSite();
  first = (await site.replica()).lead(0).write(OLD);
  const { writer } = site.start(1, [first], SHORT);
  await site.pass(10);
  writer.close();
});

/** The records of the restore that a warning advises. */
function advised(warning: string | undefined): Promise<string[]> {
  return site.restored(0, parseTime(/--until (\S+Z)/.exec(warning!)![1]!)!);
}

test.each([
  ['is empty', 1, []],
  ['has grown past the old end', 1, numbered(5)],
  ['is on another broker', 2, ['new']],
])('the backup keeps its records beside the new ones if the next log %s', async (_, brokerId, texts) => {
  const replica = (await site.replica()).lead(2).write(texts);
  const { writer } = site.start(brokerId, [replica], SHORT);
  await site.pass(300, 15);
  expect(await site.restored()).toEqual(texts);
  expect(writer.status).toMatchObject({ problem: undefined, keptStates: 1 });
  expect(writer.status.warnings[0]).toMatch(
    /^the cluster has lost committed records of orders-0 below offset 3\./,
  );
  expect(await advised(writer.status.warnings[0])).toEqual(OLD);
});

test('an unclean leader with only the first records keeps the later ones', async () => {
  const replica = (await site.replica()).lead(0).write(OLD.slice(0, 2)).lead(1).write(['new', 'newer']);
  const { writer } = site.start(2, [replica], SHORT);
  await site.pass(10);
  expect(await site.restored()).toEqual(['old0', 'old1', 'new', 'newer']);
  expect(await advised(writer.status.warnings[0])).toEqual(OLD);
});

test('a node that comes back from an older copy of its disk backs up again, and keeps the later state', async () => {
  const later = site.start(1, [first.lead(8).write(['later'])], SHORT);
  await site.pass(10);
  later.writer.close();
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(OLD).lead(2).write(['new'])], SHORT);
  await site.pass(100);
  expect([await site.restored(), writer.status.problem]).toEqual([[...OLD, 'new'], undefined]);
  expect(await advised(writer.status.warnings[0])).toEqual([...OLD, 'later']);
});

test('a clean election, a lower high watermark and deleted records raise no alarm', async () => {
  const replica = (await site.replica()).lead(0).write(OLD).lead(1);
  replica.log.updateHighWatermark(1);
  const { writer } = site.start(2, [replica], SHORT);
  await site.pass(35);
  replica.write(['a', 'b']).log.maybeIncrementLogStartOffset(5, 'test');
  await site.pass(35);
  expect([writer.status.warnings, await site.folder.listPins()]).toEqual([[], []]);
});

test('no manifest replaces the records before they are pinned', async () => {
  site.store.fault = ({ operation, key }) =>
    operation === 'put' && key.includes('/pins/') ? { fail: 'denied' } : undefined;
  const { writer } = site.start(1, [(await site.replica()).lead(2).write(['new'])], SHORT);
  await site.pass(200, 10);
  expect([await site.restored(), writer.status.problem]).toEqual([OLD, expect.stringMatching(/has failed/)]);
});

test('the alarm outlasts a restart and an election, and ends with the release, which frees the space', async () => {
  const replica = (await site.replica()).lead(2).write(['new']);
  const before = site.start(1, [replica], SHORT);
  await site.pass(10);
  before.writer.close();
  const { writer } = site.start(2, [replica.lead(3)], SHORT);
  await site.pass(200, 10);
  expect(await advised(writer.status.warnings[0])).toEqual(OLD);
  const hasOld = () => [...site.store.objects.values()].some(bytes => bytes.includes('old0'));
  await site.store.remove((await site.folder.listPins()).map(({ key }) => key));
  await site.pass(200, 10);
  expect([writer.status.keptStates, await site.folder.listPins(), hasOld()]).toEqual([0, [], false]);
});

test('the advised time has the records although a slow round ends after the round of another broker', async () => {
  const release = site.store.hold(({ operation, key }) => operation === 'put' && key.includes('/objects/1-'));
  const { writer } = site.start(1, [(await site.replica()).lead(2).write(['new'])], SHORT);
  await site.pass(10);
  const other = site.start(2, [], SHORT);
  await site.pass(1, 1);
  other.writer.close();
  release();
  await site.pass(5, 1);
  const [warning] = writer.status.warnings;
  for (let step = 0; step < 12; step++) {
    expect(await advised(warning)).toEqual(OLD);
    await site.pass(5);
  }
});

test('records are kept although the next log has deleted all their offsets before its first backup', async () => {
  const replica = (await site.replica()).lead(2).write(numbered(6));
  replica.log.maybeIncrementLogStartOffset(5, 'test');
  const { writer } = site.start(2, [replica], SHORT);
  await site.pass(300, 15);
  expect(writer.status.keptStates).toBe(1);
  expect(await advised(writer.status.warnings[0])).toEqual(OLD);
});

test('a clean election raises no alarm if the next log has deleted those offsets', async () => {
  const replica = (await site.replica()).lead(0).write(OLD).lead(1).write(['a', 'b', 'c']);
  replica.log.maybeIncrementLogStartOffset(5, 'test');
  site.start(2, [replica], SHORT);
  await site.pass(100, 10);
  expect(await site.folder.listPins()).toEqual([]);
});

describe('a leader that stops, and follows its successor until its last round,', () => {
  async function successor() {
    const replica = (await site.replica()).lead(0).write(OLD).lead(1).write(['new', 'newer']);
    return { replica, start: () => site.start(2, [replica], SHORT).writer };
  }

  test.each(['before', 'after'])("raises no alarm if that round is %s the successor's first", async order => {
    const { writer } = site.start(1, [first], SHORT);
    await site.pass(10);
    const next = await successor();
    const release = site.store.hold(
      ({ operation, key }) => order === 'after' && operation === 'put' && key.includes('/manifests/1-'),
    );
    writer.beginStop();
    first.isLeader = false;
    writer.onMetadataUpdate(undefined);
    first.copy(next.replica, 3);
    void writer.stop();
    await site.pass(1, 1);
    expect((await site.entry())?.endOffset).toBe(3);
    next.start();
    await site.pass(1, 1);
    release();
    await site.pass(200, 10);
    expect([await site.restored(), await site.folder.listPins()]).toEqual([[...OLD, 'new', 'newer'], []]);
  });

  /** An older release copies the successor's records into the entry of its own epoch. */
  async function stopAsOlderRelease(next: Replica): Promise<void> {
    const { writer } = site.start(1, [first.copy(next, 3)], SHORT);
    await site.pass(10);
    writer.close();
    expect(await site.entry()).toMatchObject({ leaderEpoch: 0, endOffset: 5 });
  }

  test('raises no alarm if it runs an older release', async () => {
    const next = await successor();
    await stopAsOlderRelease(next.replica);
    next.start();
    await site.pass(200, 10);
    expect(await site.folder.listPins()).toEqual([]);
  });

  test("keeps the successor's records if a later leader lacks them", async () => {
    await stopAsOlderRelease((await successor()).replica);
    const { writer } = site.start(3, [(await site.replica()).lead(0).write(OLD).lead(2)], SHORT);
    await site.pass(10);
    expect(await advised(writer.status.warnings[0])).toEqual([...OLD, 'new', 'newer']);
  });
});

describe('a log with an earlier leader epoch at the end of the backup', () => {
  beforeEach(async () => {
    const { writer } = site.start(1, [first.lead(1).write(['a', 'b'])], SHORT);
    await site.pass(10);
    writer.close();
  });

  test.each([
    ['the first records of that epoch', 1, 3],
    ['all records of that epoch', 2, 3],
    ['all records of the backup', 2, 0],
  ])('raises no alarm if compaction had removed %s before it was copied', async (_, epoch, gapStart) => {
    first.lead(epoch).write(['c']);
    const replica = (await site.replica()).copy(first, 0, gapStart).copy(first, 5).lead(3);
    site.start(2, [replica], SHORT);
    await site.pass(100, 10);
    expect([(await site.entry())?.leaderEpoch, await site.folder.listPins()]).toEqual([3, []]);
  });

  test('has lost records if it has others at these offsets', async () => {
    const replica = (await site.replica()).lead(0).write(OLD).write(numbered(4, 'own')).lead(3);
    const { writer } = site.start(2, [replica], SHORT);
    await site.pass(10);
    expect(await advised(writer.status.warnings[0])).toEqual([...OLD, 'a', 'b']);
  });
});

describe("records that a cut-off leader backs up after its successor's first round", () => {
  /** The old leader's last manifest arrives late. `copied` are the records that its successor has too. */
  async function backUpLate(copied: readonly string[] = []) {
    const release = site.store.hold(
      ({ operation, key }) => operation === 'put' && key.includes('/manifests/1-'),
    );
    const old = site.start(1, [first.write(['late'])], SHORT);
    await site.pass(10);
    const replica = (await site.replica()).lead(0).write(OLD).write(copied).lead(1).write(['new']);
    const next = site.start(2, [replica], SHORT);
    await site.pass(10);
    expect(await site.folder.listPins()).toEqual([]);
    return { old, next, replica, release };
  }

  test.each(['stops', 'goes on'])('are kept if that leader %s', async fate => {
    const { old, next, release } = await backUpLate();
    release();
    await site.pass(1, 1);
    if (fate === 'stops') old.writer.close();
    await site.pass(300, 15);
    expect([await site.restored(), next.writer.status.keptStates]).toEqual([[...OLD, 'new'], 1]);
    expect(await advised(next.writer.status.warnings[0])).toEqual([...OLD, 'late']);
    await site.store.remove((await site.folder.listPins()).map(({ key }) => key));
    await site.pass(200, 10);
    expect(await site.folder.listPins()).toEqual([]);
  });

  test('are kept if the successor is away for longer than the history, and the old leader follows it', async () => {
    const { old, next, replica, release } = await backUpLate();
    next.writer.close();
    release();
    first.isLeader = false;
    await site.pass(300, 15);
    old.writer.close();
    const { writer } = site.start(1, [replica.lead(2)], SHORT);
    await site.pass(200, 10);
    expect(await site.restored()).toEqual([...OLD, 'new']);
    expect(await advised(writer.status.warnings[0])).toEqual([...OLD, 'late']);
  });

  test('raise no alarm if the successor has them', async () => {
    (await backUpLate(['late'])).release();
    await site.pass(200, 10);
    expect(await site.folder.listPins()).toEqual([]);
  });
});
