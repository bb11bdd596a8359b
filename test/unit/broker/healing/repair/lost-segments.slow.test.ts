import { expect, test } from 'vitest';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { COMPACT, keyedBatch, lastOf, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { rangesOf } from '../corruption/corruption-fixture.ts';
import { Replica } from './repair-fixture.ts';

/*
 * Each character of a script is a segment with one batch, whose value is its offset. A small letter is a key in the
 * producer's transaction, and a capital one is the same key outside of it. `0` deletes `a` in the transaction, `+`
 * commits and `-` aborts.
 */
const SCRIPTS = ['Aa-b+Y', 'Aa+b-Y', 'A0-b+Y', 'AaXb-Y', 'AaXb+Y', 'Aa+a-Y', 'Aa-XYb'];
const LOSSES = [[2], [3], [4], [1, 2], [2, 3], [2, 4], [2, 3, 4]];
const keyOf = (letter: string) => (letter === '0' ? 'a' : letter.toLowerCase());

async function replicaOf(script: string, lost: number[], { hasCopies = true } = {}) {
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
    for (const path of replica.filesLike(new RegExp(`00[${lost.join('')}]\\.`)))
      replica.runtime.disk.removeFileSync(path);
  };
  return replica.restart('stop', remove, COMPACT, { hasCopies: () => hasCopies });
}

/** The offsets of the last committed record of each key. */
function latestOf(script: string): number[] {
  const latest = new Map<string, number>();
  for (const [offset, letter] of [...script].entries())
    if (/^([A-Z]|[a-z0][^+-]*\+)/.test(script.slice(offset))) latest.set(keyOf(letter), offset);
  return [...latest.values()];
}

/** Compacts twice, so that tombstones and markers expire. */
async function cleaned(before: Replica): Promise<Replica> {
  const replica = await before.restart('kill', undefined, COMPACT, {
    hasCopies: () => before.sources.length > 0,
  });
  replica.opened.manager.startCleanup();
  for (const _ of [1, 2]) {
    replica.append([keyedBatch([['z', 'new']])]);
    replica.log.roll();
    await replica.pass(90_000);
  }
  return replica;
}

const storedOf = ({ bytes }: Replica) =>
  [...batchesOf(bytes)].filter(each => each.count > 0).map(each => each.baseOffset);

test.each(SCRIPTS)('a replica of "%s" gets all committed records back from a whole one', async script => {
  for (const lost of LOSSES)
    for (const isCompacted of [false, true]) {
      const [own, other] = [await replicaOf(script, lost), await replicaOf(script, [])];
      if (isCompacted) other.opened.manager.startCleanup();
      await other.pass(40_000);
      await own.repairFrom(other.source);
      const name = `${lost}: ${own.reasons}`;
      expect.soft(rangesOf(own.log), name).toEqual([]);
      expect.soft(lastOf(await readCommitted(own.log)), name).toEqual(lastOf(await readCommitted(other.log)));
      expect.soft(storedOf(await cleaned(own)), name).toEqual(expect.arrayContaining(latestOf(script)));
    }
});

test('an only replica keeps the transaction index of an emptied segment', async () => {
  const whole = await replicaOf('Aa-b+Y', []);
  const empty = () => whole.runtime.disk.setContent(whole.placeOf(2).path, Buffer.alloc(0));
  const replica = await whole.restart('stop', empty, COMPACT, { hasCopies: () => false });
  const offsetsOf = async ({ log }: Replica) => (await readCommitted(log)).map(each => each.offset);
  expect(await offsetsOf(replica)).toEqual([0, 3, 5]);
  expect(await offsetsOf(await cleaned(replica))).toEqual([0, 3, 5, 7]);
});
