import { expect, test } from 'vitest';
import { read } from '../../../bin/build/release-parts.mjs';
import { shippedParts } from '../../../bin/build/shipped-parts.mjs';

const NOTICES = 'config/packages/notices.txt';
const SNAPPY = { name: '@napi-rs/snappy', version: '7.4.4' };

function partsWith(manifest: { name: string; version: string }, files: Record<string, string>) {
  const own = Object.entries({ 'package.json': JSON.stringify(manifest), ...files });
  return shippedParts(
    new Map([
      [NOTICES, read(NOTICES)],
      ['src/native/build/licenses.txt', Buffer.from('terms')],
      ...own.map(([path, text]) => [`node_modules/${manifest.name}/${path}`, Buffer.from(text)] as const),
    ]),
  );
}

test('a package needs a notice of its own', () => {
  const manifest = { name: 'added', version: '1.0.0' };
  expect(partsWith(manifest, { LICENSE: 'terms' })[0].noticeFile).toBe('node_modules/added/LICENSE');
  expect(partsWith({ ...manifest, name: 'snap' }, {})[0].noticeFile).toBe(NOTICES);
  expect(() => partsWith(manifest, { LICENSE: '' })).toThrow('no notice for added.');
  expect(() => partsWith(manifest, { 'vendor/LICENSE': 'terms' })).toThrow('no notice for added.');
});

test.each(['\x7fELF', '\0asm'])('a new version of a binary that begins with %j is refused', code => {
  expect(() => partsWith({ ...SNAPPY, version: '9.0.0' }, { code })).toThrow('not known which code');
});

test('a crate that a binary names is listed with its version, and needs a notice', () => {
  const withCrate = (crate: string) =>
    partsWith(SNAPPY, { LICENSE: 'terms', code: `\0asm registry/src/index/${crate}/src/lib.rs` });
  expect(withCrate('napi-sys-3.3.0')[1]).toMatchObject({
    name: 'napi-sys',
    version: '3.3.0',
    license: 'MIT',
  });
  expect(() => withCrate('added-1.0.0')).toThrow('no notice for added.');
});
