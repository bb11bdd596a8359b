import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { SpaceMeter } from '../../../../../../src/common/runtime/node/platform/disk-space.ts';

test.runIf(process.platform === 'linux')(
  'on Linux, a large size of transfers does not multiply the space',
  () => {
    const stats = statfsSync(tmpdir());
    const spaceWith = (bsize: number) => new SpaceMeter().spaceOf(tmpdir(), { ...stats, bsize });
    expect(spaceWith(256 * stats.bsize)).toEqual(spaceWith(stats.bsize));
  },
);
