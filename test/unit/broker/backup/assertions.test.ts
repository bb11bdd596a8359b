import { afterEach, expect, test, vi } from 'vitest';
import * as keeping from '../../../../src/broker/backup/points/point-keeping.ts';
import { PartitionUploader } from '../../../../src/broker/backup/upload/partition-uploader.ts';
import * as planning from '../../../../src/broker/backup/upload/upload-plan.ts';
import { BackupSite } from './writer-fixture.ts';

/* Each test plants a bug, because no input may break an assertion. */

const { planUpload } = planning;

afterEach(() => vi.restoreAllMocks());

async function backedUp(properties = '') {
  const site = new BackupSite();
  const first = (await site.replica(0)).lead(0).write(['a']);
  const second = (await site.replica(1)).lead(0).write(['x']);
  const { writer } = site.start(1, [first, second], { properties });
  await site.pass(10);
  return { site, first, second, writer };
}

test('a hole between pieces holds back only its partition, and only while the bug lasts', async () => {
  const { site, first, second, writer } = await backedUp();
  vi.spyOn(planning, 'planUpload').mockImplementation(request =>
    request.log === first.log ? { ...planUpload(request), from: 2 } : planUpload(request),
  );
  first.write(['b', 'c']);
  second.write(['y']);
  await site.pass(30);
  expect(site.errors).toMatchObject([{ invariant: 'B1' }]);
  expect(writer.status.problem).toBe('orders-0 is not covered: B1: a new piece begins at 2, not at 1');
  expect([await site.restored(0), await site.restored(1)]).toEqual([['a'], ['x', 'y']]);

  vi.restoreAllMocks();
  await site.pass(30);
  expect(writer.status.problem).toBeUndefined();
  expect(await site.restored(0)).toEqual(['a', 'b', 'c']);
});

test('a lost object breaks an assertion only in the partition whose plan keeps it', async () => {
  const { site, first, second, writer } = await backedUp();
  writer.close();
  await site.store.remove([site.folder.objectKey((await site.entry())!.pieces[0]!.object)]);
  vi.spyOn(planning, 'planUpload').mockImplementation(request =>
    planUpload(request.log === first.log ? { ...request, missing: new Set() } : request),
  );
  const next = site.start(2, [first.lead(1), second.lead(1)]);
  await site.pass(10);
  expect(site.errors).toMatchObject([{ invariant: 'B2' }]);
  expect(next.writer.status.problem).toMatch(/^orders-0 is not covered: B2: /);
  expect(await site.restored(1)).toEqual(['x']);
});

test('a round with an unwritten object writes no manifest', async () => {
  const { site, first, writer } = await backedUp();
  vi.spyOn(PartitionUploader.prototype, 'flush').mockResolvedValueOnce();
  first.write(['b']);
  await site.pass(30);
  expect(site.errors).toMatchObject([{ invariant: 'B3' }]);
  expect(writer.status.problem).toMatch(/^the backup has failed: B3: /);
  expect(await site.restored()).toEqual(['a']);

  await site.pass(30);
  expect(await site.restored()).toEqual(['a', 'b']);
});

test('a sweep that would drop the newest point removes nothing, and the rounds go on', async () => {
  const { site, first, writer } = await backedUp('backup.history.ms=60000');
  const before = site.store.keys(site.folder.manifestKey(''));
  vi.spyOn(keeping, 'keptPoints').mockReturnValue(new Map());
  first.write(['b']);
  await site.pass(300);
  expect(site.errors[0]).toMatchObject({ invariant: 'B4' });
  expect(writer.status.warnings).toEqual([expect.stringMatching(/^the backup cannot free space: B4: /)]);
  expect((await site.folder.listPoints()).points[0]!.sequence).toBe(1);
  expect(site.store.keys(site.folder.manifestKey(''))).toEqual(expect.arrayContaining(before));
  expect(await site.restored()).toEqual(['a', 'b']);
});
