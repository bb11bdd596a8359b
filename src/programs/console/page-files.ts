import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { dirname, extname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Disk, HttpResponse, IncomingRequest } from '../../common/runtime/runtime.ts';
import { ProblemError } from './problem.ts';

/** The built page of this installation. The package is found by its name, which works from any build folder. */
const PAGE_DIRECTORY = join(
  dirname(createRequire(import.meta.url).resolve('odradek/package.json')),
  'dist/programs/console/page',
);

const INDEX = '/index.html';

const CONTENT_TYPES: ReadonlyMap<string, string> = new Map([
  ['.html', 'text/html; charset=utf-8'],
  ['.js', 'text/javascript; charset=utf-8'],
  ['.css', 'text/css; charset=utf-8'],
  ['.txt', 'text/plain; charset=utf-8'],
  ['.svg', 'image/svg+xml'],
]);

interface PageFile {
  readonly contentType: string;
  readonly etag: string;
  readonly plain: Buffer;
  compressed?: Promise<Buffer>;
}

/** Serves the files of the page from memory. The path of a request is only a key of a map, and never names a file. */
export class PageFiles {
  private readonly files = new Map<string, PageFile>();

  /** `basePath` is the sub-path of the public URL, which the index needs for its links. */
  constructor(disk: Disk, basePath: string, directory = PAGE_DIRECTORY) {
    if (disk.statSync(directory) === undefined) return;
    for (const { name, isDirectory } of disk.readDirectorySync(directory)) {
      const contentType = CONTENT_TYPES.get(extname(name));
      if (isDirectory || contentType === undefined) continue;
      let plain = disk.readFileSync(join(directory, name));
      if (`/${name}` === INDEX) plain = Buffer.from(plain.toString().replaceAll('="/', `="${basePath}/`));
      const etag = `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`;
      this.files.set(`/${name}`, { contentType, etag, plain });
    }
  }

  /** A path that is no file gets the index, whose script shows the page for that path. */
  async answer(request: Pick<IncomingRequest, 'header'>, path: string): Promise<HttpResponse> {
    const file = this.files.get(path) ?? this.files.get(INDEX);
    if (file === undefined) {
      throw new ProblemError(
        'not-found',
        'This installation has no built page.',
        "Run 'npm run build', and start again.",
      );
    }
    const headers = {
      'content-type': file.contentType,
      etag: file.etag,
      'cache-control': 'no-cache',
      vary: 'accept-encoding',
    };
    if (request.header('if-none-match')?.includes(file.etag)) return { status: 304, headers, body: '' };
    const takesGzip = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/.test(request.header('accept-encoding') ?? '');
    if (!takesGzip) return { status: 200, headers, body: file.plain };
    file.compressed ??= promisify(gzip)(file.plain, { level: 9 });
    return { status: 200, headers: { ...headers, 'content-encoding': 'gzip' }, body: await file.compressed };
  }
}
