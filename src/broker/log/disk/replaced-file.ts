import type { Disk } from '../../../common/runtime/runtime.ts';

/** The suffix of the new file until it is renamed. After a crash such a file is ignored. */
const NEXT_SUFFIX = '.next';

export interface NextContent {
  readonly content: Uint8Array;
  /** Called when the new content is on disk. */
  readonly onReplaced: () => void;
  /** Whether the directory was renamed or removed during the write. Its path may then belong to another owner. */
  readonly isDirectoryGone?: () => boolean;
}

type ContentSource = () => NextContent | undefined | Promise<NextContent | undefined>;

/**
 * A small file that is replaced atomically: after a crash it has either the old or the new content. Files are opened
 * and renamed on the event loop, so that nothing can happen in between. Only {@link replaceNow} blocks the loop until
 * the disk is done.
 */
export class ReplacedFile {
  readonly path: string;
  private readonly disk: Disk;
  /**
   * The number of calls of {@link replaceNow}. A pending {@link replace} that began before the last one is obsolete.
   */
  private replacements = 0;
  private writing: Promise<void> | undefined;
  private next: Promise<void> | undefined;

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
  }

  /** Replaces the content on the event loop. It is on disk when this returns. Throws `DiskError`. */
  replaceNow(content: Uint8Array): void {
    this.replacements++;
    this.disk.replaceFileSync(this.path, content);
  }

  /**
   * Replaces the content with the result of `contentNow`, which is called when the previous replacement is on disk;
   * `undefined` leaves the file unchanged. Resolves when the new content is on disk. Calls that arrive during another
   * replacement share the next one. Rejects with a `DiskError`.
   */
  replace(contentNow: ContentSource): Promise<void> {
    if (this.next !== undefined) return this.next;
    if (this.writing === undefined) return this.begin(contentNow);
    const next = this.writing
      .catch(() => {
        // The caller of that replacement has got the error.
      })
      .then(() => {
        this.next = undefined;
        return this.begin(contentNow);
      });
    this.next = next;
    return next;
  }

  private begin(contentNow: ContentSource): Promise<void> {
    const writing = this.write(contentNow).finally(() => {
      if (this.writing === writing) this.writing = undefined;
    });
    this.writing = writing;
    return writing;
  }

  private async write(contentNow: ContentSource): Promise<void> {
    const { disk, path, replacements } = this;
    const made = contentNow();
    const found = made instanceof Promise ? await made : made;
    if (found === undefined) return;
    const next = path + NEXT_SUFFIX;
    const file = disk.openSync(next, 'write');
    try {
      file.truncateSync(0);
      await file.write([found.content], 0);
      await file.sync();
    } finally {
      file.closeSync();
    }
    if (found.isDirectoryGone?.() === true) return;
    if (this.replacements !== replacements) {
      disk.removeFileSync(next);
      return;
    }
    disk.renameSync(next, path);
    await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')));
    if (this.replacements === replacements) found.onReplaced();
  }
}
