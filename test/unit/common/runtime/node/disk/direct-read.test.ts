import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NodeDisk } from '../../../../../../src/common/runtime/node/disk/node-disk.ts';

test('a read past the page cache returns any range of a file, also bytes that are not synced', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-direct-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'file');
  const content = randomBytes(700_001);
  writeFileSync(path, content);
  const file = new NodeDisk().openSync(path, 'read');
  onTestFinished(() => file.closeSync());
  for (const position of [0, 1, 4096, 5_000, 699_999, 700_001, 800_000]) {
    for (const length of [1, 4096, 690_000]) {
      const target = Buffer.alloc(length);
      const count = await file.readUncached!(target, length, position);
      expect(target.subarray(0, count).equals(content.subarray(position, position + length))).toBe(true);
    }
  }
});
