import { randomBytes } from 'node:crypto';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NodeDisk } from '../../../../../../src/common/runtime/node/disk/node-disk.ts';

const PIECE = 64 * 1024;
const IS_LINUX = process.platform === 'linux';
const EXT4_AND_XFS = [0xef53, 0x5846_5342];
const disk = new NodeDisk();
const content = randomBytes(3 * PIECE + 100);

function descriptorsIn(folder: string): string[] {
  return (IS_LINUX ? readdirSync('/proc/self/fd') : []).filter(fd => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(folder);
    } catch {
      // The descriptor of the listing itself.
      return false;
    }
  });
}

describe.each([tmpdir(), ...(IS_LINUX ? ['/dev/shm'] : [])])('uncached writes below %s', root => {
  async function newFile() {
    const folder = mkdtempSync(join(root, 'odradek-uncached-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    return { folder, file: await disk.open(join(folder, 'file'), 'create') };
  }

  test.each([
    { name: 'aligned', memory: () => disk.alignedBuffer(PIECE) },
    { name: 'unaligned', memory: () => disk.alignedBuffer(PIECE + 1).subarray(1) },
  ])('from $name memory reach the file, and leave no descriptor open', async ({ memory }) => {
    const { folder, file } = await newFile();
    const piece = memory();
    for (let position = 0; position < 3 * PIECE; position += PIECE) {
      content.copy(piece, 0, position);
      await file.writeUncached!(piece, position);
    }
    await file.write([content.subarray(3 * PIECE)], 3 * PIECE);
    await file.close();
    expect(readFileSync(file.path).equals(content)).toBe(true);
    expect(descriptorsIn(folder)).toEqual([]);
  });

  test('go to the open file if another has taken its name, and past the cache of a local disk', async () => {
    const { folder, file } = await newFile();
    renameSync(file.path, join(folder, 'moved'));
    writeFileSync(file.path, 'other');
    await file.writeUncached!(disk.alignedBuffer(PIECE).fill(content), 0);
    const isLocal = IS_LINUX && EXT4_AND_XFS.includes(statfsSync(root).type);
    expect(descriptorsIn(folder).length === 2).toBe(isLocal);
    file.closeSync();
    expect(readFileSync(join(folder, 'moved')).equals(content.subarray(0, PIECE))).toBe(true);
    expect(readFileSync(file.path, 'utf8')).toBe('other');
    expect(descriptorsIn(folder)).toEqual([]);
  });
});
