import { expect, test } from 'vitest';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { COMPACT, keyedBatch, lastOf, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { rangesOf } from '../damage/damage-fixture.ts';
import { Replica } from './repair-fixture.ts';

/*
 * Each character of a script is a segment with one batch, whose value is its offset. A small letter is a key in the
 * producer's transaction, and a capital one is the same key outside of it. `0` deletes `a` in the transaction, `+`
 * commits and `-` aborts.
 */
const SCRIPTS = ['Aa-b+Y', 'Aa+b-Y', 'A0-b+Y', 'AaXb-Y', 'AaXb+Y', 'Aa+a-Y', 'Aa-XYb'];
const LOSSES = [[], [2], [3], [4], [1, 2], [2, 3], [2, 4], [2, 3, 4]];
const keyOf = (letter: string) => (letter === '0' ? 'a' : letter.toLowerCase());

async function replicaOf(script: string, lost: number[], { hasCopies = true, alsoLost = /^$/ } = {}) {
  const replica = await Replica.open(COMPACT);
  let baseSequence = 0;
  for (const [offset, letter] of [...script].entries()) {
    const producer = /[a-z0]/.test(letter)
      ? { producerId: 7, producerEpoch: 0, baseSequence: baseSequence++, isTransactional: true }
      : {};
    if ('+-'.includes(letter)) replica.append([markerOf(7, 0, letter === '+')]);
    else replica.append([keyedBatch([[keyOf(letter), letter === '0' ? null : `${offset}`]], producer)]);
    replica.log.roll();
  }
  const remove = () => {
    for (const path of replica.filesLike(new RegExp(`00[${lost.join('')}]\\.|${alsoLost.source}`)))
      replica.runtime.disk.removeFileSync(path);
  };
  return replica.restart('stop', remove, COMPACT, { hasCopies: () => hasCopies });
}

/** The offsets of the last committed record of each key, without the `lost` records. */
function latestOf(script: string, lost: number[]): number[] {
  const latest = new Map<string, number>();
  for (const [offset, letter] of [...script].entries())
    if (/^([A-Z]|[a-z0][^+-]*\+)/.test(script.slice(offset)) && !lost.includes(offset))
      latest.set(keyOf(letter), offset);
  return [...latest.values()];
}

/** Compacts twice, so that tombstones and markers expire. */
async function cleaned(before: Replica, key = 'z'): Promise<Replica> {
  const replica = await before.restart('kill', undefined, COMPACT, {
    hasCopies: () => before.sources.length > 0,
  });
  replica.opened.manager.startCleanup();
  for (const _ of [1, 2]) {
    replica.append([keyedBatch([[key, 'new']])]);
    replica.log.roll();
    await replica.pass(90_000);
  }
  return replica;
}

const storedOf = ({ bytes }: Replica) =>
  [...batchesOf(bytes)].filter(each => each.count > 0).map(each => each.baseOffset);

test.each(SCRIPTS)('an only replica of "%s" keeps the committed records that it has', async script => {
  for (const lost of LOSSES)
    for (const alsoLost of [/^$/, /snapshot/, /snapshot|txnindex/]) {
      const replica = await cleaned(await replicaOf(script, lost, { hasCopies: false, alsoLost }));
      expect
        .soft(storedOf(replica), `${lost} ${alsoLost}`)
        .toEqual(expect.arrayContaining(latestOf(script, lost)));
    }
});

test.each(SCRIPTS)('two replicas of "%s" keep the committed records that either has', async script => {
  for (const ownLost of LOSSES.slice(1))
    for (const otherLost of LOSSES) {
      const [own, other] = [await replicaOf(script, ownLost), await replicaOf(script, otherLost)];
      await other.repairFrom(own.source);
      other.opened.manager.startCleanup();
      await other.pass(40_000);
      await own.repairFrom(other.source);
      const lost = ownLost.filter(each => otherLost.includes(each));
      const name = `${ownLost} / ${otherLost}: ${own.reasons}`;
      if (otherLost.length === 0) expect.soft(rangesOf(own.log), name).toEqual([]);
      if (lost.length === 0) expect.soft(own.log.local.manifest.doubtful, name).toEqual([]);
      for (const [replica, itsLost] of [
        [own, ownLost],
        [other, otherLost],
      ] as const) {
        const wanted = latestOf(script, rangesOf(replica.log).length > 0 ? itsLost : lost);
        expect.soft(storedOf(await cleaned(replica)), name).toEqual(expect.arrayContaining(wanted));
      }
    }
});

test('a later record replaces one in doubt, and the records before it', async () => {
  const replica = await cleaned(await replicaOf('Aa-b+Y', [2], { hasCopies: false }), 'a');
  expect(storedOf(replica)).toEqual([3, 4, 5, 7]);
});

test('a tombstone in doubt does not expire while the value before it stays', async () => {
  const replica = await cleaned(await replicaOf('A0+b+Y', [2], { hasCopies: false }));
  expect(lastOf(await readCommitted(replica.log)).has('a')).toBe(false);
});

test('records stay whose commit marker was lost with the newest segments', async () => {
  const replica = await replicaOf('Aa+', [2, 3], { hasCopies: false });
  replica.append([markerOf(7, 0, false)]);
  expect(storedOf(await cleaned(replica))).toEqual([0, 1, 2, 4]);
});

test('a truncation before the loss lets a new marker decide', async () => {
  const replica = await replicaOf('AaX+Y', [3], { hasCopies: false });
  replica.log.truncateTo(2);
  await replica.pass(200);
  replica.append([keyedBatch([['x', '2']]), keyedBatch([['y', '3']]), markerOf(7, 0, false)]);
  expect(lastOf(await readCommitted(replica.log)).get('a')).toBe('0');
});

test('a deleted key does not return when the manifest is removed, as Apache Kafka removes it', async () => {
  const replica = await cleaned(await replicaOf('A0+b+Y', [2], { hasCopies: false }));
  const adopted = await replica.restart('stop', () =>
    replica.runtime.disk.removeFileSync(replica.filesLike(/manifest/)[0]!),
  );
  expect([...lastOf(await readCommitted((await cleaned(adopted)).log)).keys()]).toEqual(['b', 'y', 'z']);
});

test('the next marker stays, and a resync copies the transaction as committed', async () => {
  const compacted = async () => cleaned(await replicaOf('Aa+b-Y', [2], { hasCopies: false }));
  const own = await (await compacted()).restart('stop');
  expect(storedOf(own)).toEqual([0, 1, 4, 5, 7]);
  const { log } = own;
  own.append([keyedBatch([['y', 'new']]), keyedBatch([['y', 'new']])]);
  own.flip(5);
  await own.repairFrom((await cleaned(await compacted(), 'y')).source);
  expect([rangesOf(own.log), own.log === log], own.reasons).toEqual([[], false]);
  expect(lastOf(await readCommitted(own.log)).get('a')).toBe('1');
});

test('an only replica keeps the transaction index of an emptied segment', async () => {
  const whole = await replicaOf('Aa-b+Y', []);
  const empty = () => whole.runtime.disk.setContent(whole.placeOf(2).path, Buffer.alloc(0));
  const replica = await whole.restart('stop', empty, COMPACT, { hasCopies: () => false });
  const offsetsOf = async ({ log }: Replica) => (await readCommitted(log)).map(each => each.offset);
  expect(await offsetsOf(replica)).toEqual([0, 3, 5]);
  expect(await offsetsOf(await cleaned(replica))).toEqual([0, 3, 5, 7]);
});

test.each([false, true])(
  'a recovery across the loss hides the records, and keeps them (copies: %s)',
  async hasCopies => {
    const whole = await replicaOf('Aa+b-Y', []);
    const { disk } = whole.runtime;
    const remove = () => {
      for (const path of disk.paths()) if (/002\.|recovery-point/.test(path)) disk.removeFileSync(path);
    };
    const replica = await whole.restart('kill', remove, COMPACT, { hasCopies: () => hasCopies });
    if (hasCopies) await replica.repairFrom((await replicaOf('Aa+b-Y', [2])).source);
    const compacted = await cleaned(replica);
    expect(lastOf(await readCommitted(compacted.log)).get('a')).toBe('0');
    expect(storedOf(compacted)).toEqual([0, 1, 4, 5, 7]);
  },
);
