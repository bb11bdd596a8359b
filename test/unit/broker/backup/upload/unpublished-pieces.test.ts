import { uploadSizes } from '../../../../../src/broker/backup/upload/partition-uploader.ts';
import { afterAll, beforeEach, expect, test } from 'vitest';
import type { StoreFault } from '../../../../support/tier/memory-store.ts';
import { broker } from '../../server/handlers/cluster-image.ts';
import { BackupSite, numbered, type Replica } from '../writer-fixture.ts';

/* A first upload of several objects, with a store that fails. */

const TEXTS = numbered(36);
const RECORD_BYTES = 1_072;
const DATA_BYTES = TEXTS.length * RECORD_BYTES;
let site: BackupSite;
let replica: Replica;

const usualSizes = { ...uploadSizes };
Object.assign(uploadSizes, { sealedMinBytes: 4_000, objectBytes: 8_000 });
afterAll(() => void Object.assign(uploadSizes, usualSizes));

beforeEach(async () => {
  site = new BackupSite();
  replica = (await site.replica()).lead(0).write(TEXTS, 1_000);
  const read = replica.log.read.bind(replica.log);
  replica.log.read = (offset, _maxBytes, ...more) => read(offset, 4 * RECORD_BYTES, ...more);
});

/** Lets the store take objects only while it holds less than `bytes`. */
function fillsAt(bytes: number): void {
  site.store.fault = ({ operation }) =>
    operation === 'put' && site.storedBytes >= bytes ? { fail: 'unavailable' } : undefined;
}

async function expectWhole(texts = TEXTS): Promise<void> {
  expect(await site.restored()).toEqual(texts);
  expect(site.storedBytes).toBeLessThan(DATA_BYTES + RECORD_BYTES);
}

test.each<StoreFault>([{ fail: 'unavailable' }, { loseAnswer: true }])(
  'one failed request costs no round: %o',
  async fault => {
    let puts = 0;
    site.store.fault = ({ operation }) => (operation === 'put' && ++puts === 3 ? fault : undefined);
    site.start(1, [replica]);
    await site.pass(10);
    await expectWhole();
  },
);

test('an upload that fails in every round gets on, while the log grows, and stores each record once', async () => {
  const texts = [...TEXTS];
  const { writer } = site.start(1, [replica]);
  for (let round = 1; round <= 6; round++) {
    fillsAt(site.storedBytes + 1);
    await site.pass(30);
    texts.push(`late${round}`);
    replica.write(texts.slice(-1));
  }
  fillsAt(Infinity);
  await site.pass(30);
  await expectWhole(texts);
  expect(writer.status.problem).toBeUndefined();
});

test('uploaded pieces outlast a long outage, and retention at the start of the log', async () => {
  fillsAt(20 * RECORD_BYTES);
  site.start(1, [replica], { properties: 'backup.history.ms=60000' });
  await site.pass(200);
  const second = site.store.keys(site.folder.objectKey(''))[1]!;
  replica.log.maybeIncrementLogStartOffset(3, 'test');
  fillsAt(Infinity);
  await site.pass(35);
  expect(await site.restored()).toEqual(TEXTS.slice(3));
  expect((await site.entry())!.pieces.map(({ object }) => site.folder.objectKey(object))).toContain(second);
});

test('an uploaded piece is not used if the store has lost it, or if the log has other bytes now', async () => {
  fillsAt(20 * RECORD_BYTES);
  site.start(1, [replica]);
  await site.pass(20);
  site.store.objects.delete(site.store.keys(site.folder.objectKey(''))[0]!);
  replica.log.truncateTo(12);
  await site.runtime.settle();
  const others = numbered(24, 'new');
  replica.write(others, 1_000);
  fillsAt(Infinity);
  await site.pass(30);
  expect(await site.restored()).toEqual([...TEXTS.slice(0, 12), ...others]);
});

test('a restarted broker frees the store that its unfinished upload has filled', async () => {
  fillsAt(30 * RECORD_BYTES);
  const { writer } = site.start(1, [replica]);
  await site.pass(20);
  writer.close();
  fillsAt(DATA_BYTES + 2 * RECORD_BYTES);
  site.start(1, [replica], { properties: 'backup.history.ms=604800000' });
  await site.pass(200);
  expect(await site.entry()).toBeUndefined();
  await site.pass(300);
  await expectWhole();
});

test('the unfinished upload of another broker is removed only when that broker has been gone for a day', async () => {
  fillsAt(RECORD_BYTES);
  site.setMetadata(broker(1), broker(2));
  const { writer } = site.start(2, [replica]);
  await site.pass(20);
  writer.close();
  fillsAt(Infinity);
  site.start(1, []);
  const hours = (count: number) => site.pass(count * 3_600, 6 * 3_600);
  await hours(30);
  site.setMetadata(broker(1));
  await hours(18);
  expect(site.storedBytes).toBeGreaterThan(RECORD_BYTES);
  await hours(18);
  expect(site.storedBytes).toBeLessThan(RECORD_BYTES);
});

test('a full store is swept although every round fails, and the backup goes on', async () => {
  const { writer } = site.start(1, [replica], { properties: 'backup.history.ms=120000' });
  await site.pass(20);
  replica.log.maybeIncrementLogStartOffset(TEXTS.length, 'test');
  // The backup keeps deleted records for 150 s.
  await site.pass(180);
  fillsAt(site.storedBytes);
  replica.write(['after']);
  await site.pass(60);
  expect(writer.status.problem).toMatch(/has failed/);
  await site.pass(200);
  expect([await site.restored(), writer.status.problem]).toEqual([['after'], undefined]);
});
