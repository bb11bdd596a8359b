import { beforeEach, expect, test } from 'vitest';
import { broker } from '../../server/handlers/cluster-image.ts';
import { BackupSite } from '../writer-fixture.ts';

const WEEK = { properties: 'backup.history.ms=604800000' };
let site: BackupSite;

beforeEach(() => {
  site = new BackupSite();
});

const harms: [string, (key: string) => unknown][] = [
  ['removed', key => site.store.objects.delete(key)],
  ['cut short', key => site.store.objects.set(key, site.store.objects.get(key)!.subarray(0, 20))],
];

test.each(harms)(
  "records, metadata and manifests that were %s are back within minutes with a week's history",
  async (_, harm) => {
    const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a', 'b'])], WEEK);
    await site.pass(35);
    for (const key of site.store.keys()) harm(key);
    await site.pass(150);
    expect(await site.restored()).toEqual(['a', 'b']);
    const { manifests, objects } = await site.folder.survey();
    expect(objects.find(({ name }) => name === manifests[0]!.metadataObject)!.sizeInBytes).toBeGreaterThan(
      20,
    );
    expect(site.logged).toEqual([expect.stringMatching(/is missing or has a wrong size/)]);
    expect(writer.status.problem).toBeUndefined();
  },
);

test('a lost object is a problem until it is replaced', async () => {
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])], WEEK);
  await site.pass(35);
  site.store.objects.delete(site.folder.objectKey((await site.entry())!.pieces[0]!.object));
  for (let step = 0; step < 30 && site.logged.length === 0; step++) await site.pass(5);
  expect(writer.status.problem).toMatch(/objects\/1-1-\d+ is missing/);
});

test('brokers with different keys are told, until the keys are the same', async () => {
  site.setMetadata(broker(1), broker(2));
  const { writer } = site.start(1, []);
  const other = site.start(2, [], { key: 'x' });
  await site.pass(35);
  expect(writer.status.warnings).toEqual([
    expect.stringMatching(/^the backup key differs from that of broker 2\./),
  ]);
  expect(other.writer.status.warnings).toEqual([expect.stringMatching(/broker 1\./)]);
  await site.pass(60);
  expect(site.logged.filter(line => line.includes('key differs'))).toHaveLength(2);
  other.writer.close();
  site.start(2, []);
  await site.pass(35);
  expect(writer.status.warnings).toEqual([]);
});
