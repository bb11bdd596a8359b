import { expect, test } from 'vitest';
import { MANIFEST } from '../../../../../src/broker/log/format/log-file-names.ts';
import { parseFacts, writeFactsNow } from '../../../../../src/broker/log/state/log-manifest.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';
import { COMPACT, keyedBatch, readCommitted } from '../cleaner/cleaner-fixture.ts';
import { DIRECTORY } from '../log-fixture.ts';

const DOUBT = { producerId: 7, firstOffset: 1, lostOffset: 1, endOffset: 2, hasEnded: true };

/** Four closed segments, each with one value of the same key. */
async function filled(config = {}, options = {}): Promise<Replica> {
  const replica = await Replica.open(config, undefined, options);
  for (let offset = 0; offset < 4; offset++) {
    replica.append([keyedBatch([['key', `<value ${offset}>`]])]);
    replica.log.roll();
  }
  return replica;
}

/** Adds fields to the manifest, as an earlier release has written them. */
function addFacts({ runtime: { disk } }: Replica, facts: object): void {
  writeFactsNow(disk, DIRECTORY, { ...parseFacts(disk.contentOf(`${DIRECTORY}/${MANIFEST}`))!, ...facts });
}

function keptValues(replica: Replica): string[] {
  const texts = replica.filesLike(/\.bytes$/).map(path => `${replica.runtime.disk.contentOf(path)}`);
  return texts.join().match(/<value \d>/g) ?? [];
}

test('the records of a kept range outlast the log start of a leader that lacks them', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => addFacts(before, { keptStart: 1, keptEnd: 3 }));
  expect(await readCommitted(own.log)).toHaveLength(4);
  own.log.maybeIncrementLogStartOffset(3, 'the log start of the leader');
  expect(own.log.deleteOldSegments()).toBe(3);
  await own.pass(120_000);
  expect(keptValues(await own.restart('kill'))).toEqual(['<value 1>', '<value 2>']);
});

test('the values that a transaction in doubt protects outlast compaction', async () => {
  const before = await filled(COMPACT);
  const own = await before.restart('stop', () => addFacts(before, { doubtful: [DOUBT] }));
  own.opened.manager.startCleanup();
  await own.pass(120_000);
  expect([(await readCommitted(own.log)).length, keptValues(own)]).toEqual([1, ['<value 0>', '<value 1>']]);
});

test('files that an operator has removed do not come back', async () => {
  const before = await filled();
  const own = await before.restart('stop', () => addFacts(before, { keptStart: 0, keptEnd: 2 }));
  own.opened.manager.startCleanup();
  await own.pass(100);
  for (const path of own.filesLike(/\.bytes$/)) own.runtime.disk.removeFileSync(path);
  expect(keptValues(await own.restart('kill'))).toEqual([]);
});

test('the replica that lacks the records of a kept range keeps nothing', async () => {
  const before = await filled();
  before.log.maybeIncrementLogStartOffset(2, 'DeleteRecords');
  const own = await before.restart('stop', () => addFacts(before, { keptStart: 0, keptEnd: 2 }));
  expect([own.log.logStartOffset, keptValues(own)]).toEqual([2, []]);
});

test('a crash at any step of the first startup costs no protected record', async () => {
  for (let steps = 0, left = -1; left < 0; steps++) {
    const before = await filled();
    const { disk } = before.runtime;
    left = steps;
    const upgrade = (): void => {
      addFacts(before, { keptStart: 0, keptEnd: 2 });
      disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
    };
    (await before.restart('stop', upgrade).catch(() => undefined))?.runtime.die();
    disk.crash('lose');
    const own = await Replica.open({}, new ManualRuntime({ disk }));
    const kept = own.filesLike(/set-aside-/).map(path => disk.contentOf(path));
    expect(Buffer.concat(kept), `after ${steps} steps`).toEqual(own.bytes.subarray(0, own.bytes.length / 2));
  }
});

test('a tiered log starts where it did before the removal, also after a kill', async () => {
  const options = { hasTier: true };
  const before = await filled({ remoteStorageEnable: true }, options);
  before.log.maybeIncrementLogStartOffset(2, 'the tier has no older segment');
  const facts = { keptStart: 1, keptEnd: 2 };
  const first = await before.restart('stop', () => addFacts(before, facts), undefined, options);
  await first.until(first.log.manifest.write());
  const own = await first.restart('kill', undefined, undefined, options);
  expect([first.log.logStartOffset, own.log.logStartOffset]).toEqual([1, 1]);
});
