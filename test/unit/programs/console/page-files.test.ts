import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { PageFiles } from '../../../../src/programs/console/page-files.ts';
import { MemoryDisk } from '../../../support/runtime/memory-disk.ts';

function pageWith(files: Readonly<Record<string, string>>) {
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/page');
  for (const [path, content] of Object.entries(files)) disk.replaceFileSync(path, Buffer.from(content));
  const page = new PageFiles(disk, '', '/page');
  return (path: string, headers: Readonly<Record<string, string>> = {}) =>
    page.answer({ header: name => headers[name] }, path);
}

const get = pageWith({ '/page/index.html': 'index', '/page/app.js': 'script', '/outside.txt': 'secret' });

test('every path that is no file of the page gives the index', async () => {
  for (const path of ['/', '/topics/app.js', '/../outside.txt', '/%2e%2e/outside.txt']) {
    expect(String((await get(path)).body)).toBe('index');
  }
});

test('a file is compressed for a browser that takes gzip, and not sent again while it is unchanged', async () => {
  const { headers, body } = await get('/app.js', { 'accept-encoding': 'br, gzip' });
  expect(headers).toMatchObject({
    'content-encoding': 'gzip',
    'content-type': 'text/javascript; charset=utf-8',
  });
  expect(gunzipSync(body as Buffer).toString()).toBe('script');
  expect(String((await get('/app.js', { 'accept-encoding': 'gzip;q=0' })).body)).toBe('script');
  const known = { 'if-none-match': headers['etag']! };
  expect((await get('/app.js', known)).status).toBe(304);
  expect((await pageWith({ '/page/app.js': 'newer' })('/app.js', known)).status).toBe(200);
});

test('an installation without a built page says so', async () => {
  await expect(pageWith({})('/')).rejects.toThrow('no built page');
});
