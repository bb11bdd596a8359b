import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statfsSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { LateFrees } from '../../../../../../src/common/runtime/node/disk/late-frees.ts';
import { LOCAL_FILE_SYSTEMS } from '../../../../../../src/common/runtime/node/disk/local-file-systems.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { until } from '../../../../../support/runner/until.ts';

function setUp(filesMax: number) {
  const folder = temporaryFolder('late-frees');
  onTestFinished(folder.remove);
  const frees = Object.assign(new LateFrees(), { filesMax });
  const file = (name: string, bytes = 10): string => {
    writeFileSync(join(folder.path, name), Buffer.alloc(bytes, name));
    return join(folder.path, name);
  };
  const targetOf = (descriptor: string): string => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`);
    } catch {
      // It has been closed since the listing.
      return '';
    }
  };
  const descriptors = () => (existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd') : []);
  const held = () => descriptors().filter(each => targetOf(each).startsWith(folder.path)).length;
  /** The number of files that are open while `path` is removed. */
  const remove = (path: string): number => {
    let count = -1;
    frees.during(path, () => {
      count = held();
      unlinkSync(path);
    });
    return count;
  };
  const keepsFiles = LOCAL_FILE_SYSTEMS.includes(statfsSync(folder.path).type);
  return { folder: folder.path, frees, file, held, remove, keepsFiles };
}

it('keeps a removed or replaced file open, on ext4 and XFS, and then closes it', async () => {
  const { folder, frees, file, held, remove, keepsFiles } = setUp(8);
  expect(remove(file('a'))).toBe(keepsFiles ? 1 : 0);
  const [old, next] = [file('b'), file('c')];
  frees.during(old, () => renameSync(next, old));
  expect([readdirSync(folder), readFileSync(old, 'utf8')]).toEqual([['b'], 'c'.repeat(10)]);
  await until('all files are closed', held, { holds: count => count === 0 });
});

it('keeps no more files than it may', async () => {
  const { file, held, remove } = setUp(3);
  expect(Math.max(...[...'abcdefgh'].map(name => remove(file(name))))).toBeLessThanOrEqual(3);
  await until('all files are closed', held, { holds: count => count === 0 });
});

it('does not keep a large file, whose space may be needed, or the target of a link', () => {
  const { folder, file, remove } = setUp(8);
  symlinkSync(file('target'), join(folder, 'link'));
  expect([remove(file('large', 100_000)), remove(join(folder, 'link'))]).toEqual([0, 0]);
});

it('passes on the error of a removal, and closes the file', async () => {
  const { frees, file, held } = setUp(8);
  const path = file('a');
  expect(() => frees.during(path, () => renameSync(`${path}.missing`, path))).toThrow('ENOENT');
  await until('the file is closed', held, { holds: count => count === 0 });
});
