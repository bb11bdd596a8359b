import { expect, test } from 'vitest';
import { COMPACT, keyedBatch, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { rangesOf } from '../damage/damage-fixture.ts';
import { Replica } from './repair-fixture.ts';

const PLAIN = { segmentMs: Number.MAX_SAFE_INTEGER };

/**
 * Each word of `script` is a segment. A small letter is a key in the producer's transaction, a capital one is a plain
 * record, `+` commits and `-` aborts. The files that match `lost` are then removed, or else cut behind one record.
 */
async function replicaOf(config: object, script: string, lost: RegExp, isCut = false): Promise<Replica> {
  const replica = await Replica.open(config);
  let baseSequence = 0;
  for (const letter of script) {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true };
    if (letter === ' ') replica.log.roll();
    else if ('+-'.includes(letter)) replica.append([markerOf(7, 0, letter === '+')]);
    else replica.append([keyedBatch([[letter, 'v']], letter >= 'a' ? producer : {})]);
    if (letter >= 'a') baseSequence++;
  }
  const { disk } = replica.runtime;
  return replica.restart('stop', () => {
    for (const path of replica.filesLike(lost))
      if (isCut) disk.setContent(path, disk.contentOf(path).subarray(0, keyedBatch([['B', 'v']]).length));
      else disk.removeFileSync(path);
  });
}

const keysOf = async ({ log }: Replica) => (await readCommitted(log)).map(each => each.key).join('');

async function keysAfterCleaning(replica: Replica): Promise<string> {
  replica.opened.manager.startCleanup();
  await replica.pass(60_000);
  return keysOf(await replica.restart('kill'));
}

test.each(['a + B c- D', 'a + c- D', 'a + B D', 'a + B c'])(
  'a resync of "%s" without the commit marker keeps the old log',
  async script => {
    const own = await replicaOf(COMPACT, script, /00[12]\./);
    const { log } = own;
    await own.repairFrom((await replicaOf(COMPACT, script, /001\./)).source);
    expect(own.reasons).toContain('could abort a committed transaction at offset 0');
    expect(own.log).toBe(log);
    expect(own.open[0]!.advice).toMatch(/^Do not replace or move .* continue at offset/);
  },
);

test('a resync does not abort records before a gap that the source has accepted', async () => {
  const own = await replicaOf(COMPACT, 'a + B c- D', /001\./);
  const other = await replicaOf(COMPACT, 'a + B c- D', /001\./);
  await other.repairFrom(own.source);
  other.opened.manager.startCleanup();
  await other.pass(60_000);
  await own.repairFrom(other.source);
  expect(await own.log.queries.collectAbortedTxns(0, 1)).toEqual([]);
  expect(await keysOf(other)).toBe('aBD');
});

test('a resync does not abort records that a compacted source has lost', async () => {
  const script = 'Z a + B c- D';
  const own = await replicaOf(COMPACT, script, /002\./);
  const other = await replicaOf(COMPACT, script, /00[12]\./);
  await other.repairFrom((await replicaOf(COMPACT, script, /00[12]\./)).source);
  other.opened.manager.startCleanup();
  await other.pass(60_000);
  await own.repairFrom(other.source);
  expect(own.reasons).toContain('could abort a committed transaction at offset 1');
  expect(await own.log.queries.collectAbortedTxns(1, 2)).toEqual([]);
});

test('a resync takes the abort marker from a source that has removed the aborted records', async () => {
  const own = await replicaOf(COMPACT, 'a b- C D', /001\./);
  const other = await replicaOf(COMPACT, 'a b- C D', /nothing/);
  other.opened.manager.startCleanup();
  await other.pass(60_000);
  await own.repairFrom(other.source);
  expect(rangesOf(own.log), own.reasons).toEqual([]);
  expect(await keysOf(own)).toBe('CD');
});

test.each([
  [COMPACT, 'a + B c+ d- E', 'aBcE'],
  [COMPACT, 'a X B c- D', 'BD'],
  [COMPACT, 'a X B c', ''],
  [PLAIN, 'a + c- D', 'aD'],
  [PLAIN, 'a + B c- D', 'aBD'],
  [PLAIN, 'a X B c- D', 'BD'],
  [PLAIN, 'a X B c', ''],
])('a repair behind a lost segment keeps the outcomes (case %#)', async (config, script, keys) => {
  const own = await replicaOf(config, script, /00[12]\./);
  await own.repairFrom((await replicaOf(config, script, /001\./)).source);
  expect(rangesOf(own.log), own.reasons).toEqual([]);
  expect([await keysOf(own), await keysAfterCleaning(own)]).toEqual([keys, keys]);
});

test.each([
  ['a + B c- D', 'aBD'],
  ['a X B c- D', 'BD'],
])('an accepted loss in "%s" keeps the outcomes, also without snapshots', async (script, keys) => {
  const own = await replicaOf(COMPACT, script, /001\.|snapshot/);
  await own.repairFrom((await replicaOf(COMPACT, script, /001\./)).source);
  expect([await keysOf(own), await keysAfterCleaning(own)]).toEqual([keys, keys]);
});

test('compaction keeps the transaction behind a lost abort marker', async () => {
  const own = await replicaOf(COMPACT, 'a B- b+ c- D', /001\.log/, true);
  await own.repairFrom((await replicaOf(COMPACT, 'a B- b+ c- D', /001\./)).source);
  expect(await keysAfterCleaning(own)).toBe('BbD');
});

test.each([
  ['a B- b+ D', 'BbD'],
  ['A Ba- b+ D', 'ABbD'],
])('the index entry of a lost abort marker in "%s" hides no later transaction', async (script, keys) => {
  const own = await replicaOf(PLAIN, script, /001\.log/, true);
  await own.repairFrom((await replicaOf(PLAIN, script, /001\./)).source);
  expect(await keysOf(own)).toBe(keys);
});

test.each([false, true])(
  'an old manifest with its last segment does not overrule a newer abort (copies: %s)',
  async hasCopies => {
    const old = await replicaOf(PLAIN, 'a', /nothing/);
    const { disk } = old.runtime;
    const files = old
      .filesLike(/\.log$|manifest/)
      .map(path => [path, Buffer.from(disk.contentOf(path))] as const);
    old.append([markerOf(7, 0, false)]);
    old.log.roll();
    old.append([keyedBatch([['B', 'v']])]);
    const copyBack = () => {
      for (const [path, bytes] of files) disk.setContent(path, bytes);
    };
    const mixed = await old.restart('stop', copyBack, undefined, { hasCopies: () => hasCopies });
    if (hasCopies) {
      await expect(keysOf(mixed)).rejects.toThrow('may hide the end of the transaction');
      await mixed.repairFrom((await replicaOf(PLAIN, 'a - B', /001\./)).source);
    }
    expect(await keysOf(mixed)).toBe('B');
  },
);
