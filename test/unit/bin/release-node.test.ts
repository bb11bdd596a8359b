import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { releaseNode } from '../../../bin/build/release-node.mjs';
import { sha256 } from '../../../bin/build/release-parts.mjs';

const ARCHIVE = 'node-v24.1.0-linux-x64.tar.xz';
const taking =
  (...archives: string[]) =>
  () =>
    releaseNode({ version: '24.0.0' }, 'x64', archives);

test('a release needs exactly one archive of its major version and processor', () => {
  expect(taking('node-v22.1.0-linux-x64.tar.xz', 'node-v24.1.0-linux-arm64.tar.xz')).toThrow(
    '--node names 0',
  );
  expect(taking(ARCHIVE, 'node-v24.2.0-linux-x64.tar.gz')).toThrow('--node names 2');
});

test('an archive must match the checksums beside it', () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-archive-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, ARCHIVE);
  writeFileSync(path, 'changed');
  expect(taking(path)).toThrow('SHASUMS256.txt does not exist');
  writeFileSync(join(folder, 'SHASUMS256.txt'), `${sha256('original')}  ${ARCHIVE}\n`);
  expect(taking(path)).toThrow(`does not list ${ARCHIVE}`);
});
