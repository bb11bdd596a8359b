import { lstatSync, readdirSync, rmdirSync, unlinkSync } from 'node:fs';
import { sep } from 'node:path';
import type { DiskError } from '../../runtime.ts';
import { outlastRefusalsSync } from './refusals.ts';

/*
 * `fs.rmSync` is not used: in newer versions of Node most of its errors have no code, so that a lack of descriptors
 * cannot be told from a failed disk.
 */

/** A missing file is no error. */
export function removeFileSync(path: string | Buffer): void {
  unlessMissing(() => outlastRefusalsSync(() => unlinkSync(path)));
}

/** Follows no link. A missing path is no error. Names are read as bytes, because they need not be UTF-8. */
export function removeTreeSync(path: string | Buffer): void {
  unlessMissing(() => {
    if (!lstatSync(path).isDirectory()) return removeFileSync(path);
    for (const name of readdirSync(path, 'buffer'))
      removeTreeSync(Buffer.concat([Buffer.from(path), Buffer.from(sep), name]));
    outlastRefusalsSync(() => rmdirSync(path));
  });
}

function unlessMissing(remove: () => void): void {
  try {
    remove();
  } catch (error) {
    if ((error as DiskError).code !== 'ENOENT') throw error;
  }
}
