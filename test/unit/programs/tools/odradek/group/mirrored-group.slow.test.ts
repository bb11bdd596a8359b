import { expect, test } from 'vitest';
import { commitOffsets } from '../../../../../../src/common/client/cluster/group-offsets.ts';
import { startEastAndWest } from '../../../../../support/in-process/mirrored-clusters.ts';

test('group reset refuses only the offsets that a mirror would overwrite', async () => {
  const { east, west } = await startEastAndWest({ topics: { orders: {} } }, { topics: { local: {} } });
  await east.must('produce orders', 'a\nb\nc\n');
  for (const group of ['billing', 'excluded', 'moved'])
    await commitOffsets(east.client, group, [{ topic: 'orders', partition: 0, offset: 2 }]);
  await west.must('mirror create east --exclude-group excluded');
  await west.checkpoint();
  const reset = (group: string, topic = 'orders') =>
    west.run(`group reset ${group} --to 0 -t ${topic} --execute`);
  const silent = { exitCode: 0, stderr: '' };
  const warned = { exitCode: 0, stderr: expect.stringContaining('the mirror overwrites these offsets') };

  expect(await reset('billing')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('would undo this'),
  });
  expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 2 });
  expect(await reset('billing', 'local')).toMatchObject(silent);
  expect(await reset('excluded')).toMatchObject(silent);
  expect(await reset('only-here')).toMatchObject(warned);

  await west.must('consume orders --group moved --count 1');
  expect(await reset('moved')).toMatchObject(silent);
  await west.checkpoint();
  expect(await west.offsetsOf('moved')).toEqual({ 'orders-0': 0 });

  await west.must('mirror pause east');
  expect(await reset('billing')).toMatchObject(warned);
  expect((await west.run('group delete billing')).stderr).toContain('the mirror copies it again');
});
