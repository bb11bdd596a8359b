import { join } from 'node:path';
import { expect, test } from 'vitest';
import { foreignEntries } from '../../../../../src/programs/nodes/install/data-directories.ts';
import { workstation } from './workstation.ts';

test('the files of other programs are foreign in a log directory, also with the name of a partition', () => {
  const { root, write, context } = workstation();
  const own = [
    ...[
      'lost+found/1',
      '.lock',
      'meta.properties.tmp',
      'clean-stop-checkpoint',
      'bootstrap.checkpoint',
      'restore-unfinished',
    ],
    ...[
      'orders-0/partition.metadata',
      `old-1/${'0'.repeat(20)}.log`,
      '__cluster_metadata-0/quorum-state',
      'inner/metadata/a',
    ],
  ];
  for (const path of [...own, 'postgres-15/PG_VERSION', 'notes.txt', '.ssh/id', 'backup-2026'])
    write(path, '');
  expect(foreignEntries(context.runtime.disk, root, [root, join(root, 'inner/metadata')])).toEqual([
    '.ssh',
    'backup-2026',
    'notes.txt',
    'postgres-15',
  ]);
});
