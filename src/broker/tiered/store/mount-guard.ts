import { join } from 'node:path';
import { CheckpointFile } from '../../log/disk/checkpoint-file.ts';
import { ReplacedFile } from '../../log/disk/replaced-file.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { type ObjectSource, type ObjectStore, type StoredObject, StoreError } from './object-store.ts';
import { checkFolderOf } from './store-check.ts';

/** The file in which a broker notes the path of the marker that it has seen. */
export const SEEN_STORE_FILE = 'tiered-store-checkpoint';

const MARKER = Buffer.from('This file tells the brokers that the store is mounted. Keep it.\n');

export interface MountGuardOptions {
  readonly disk: Disk;
  /** The directory of {@link SEEN_STORE_FILE}. */
  readonly directory: string;
  readonly keyPrefix: string;
  /** Whether the cluster's segments are in a store that has no marker; `undefined` if that is not known yet. */
  readonly isOwnStore: () => Promise<boolean | undefined>;
}

/**
 * Tells a directory store from the empty mount point in its place, where a write would go to the wrong disk, a
 * deletion would leave the real objects behind, and a list would be empty. The first change writes a marker.
 *
 * | the marker is missing, and                    | changes                       | lists and missing objects |
 * |-----------------------------------------------|-------------------------------|---------------------------|
 * | this broker has seen it                       | are refused                   | are refused               |
 * | the store lacks the segments of the catalog   | are refused                   | are passed on             |
 * | the store has them, or the catalog has none   | write the marker, and go on   | are passed on             |
 */
export class MountGuard implements ObjectStore {
  readonly name: string;
  private readonly objects: ObjectStore;
  private readonly options: MountGuardOptions;
  private readonly markerKey: string;
  private readonly markerPath: string;
  private readonly note: ReplacedFile;
  private hasSeenMarker: boolean;
  private isNoted: boolean;

  constructor(objects: ObjectStore, options: MountGuardOptions) {
    this.name = objects.name;
    this.objects = objects;
    this.options = options;
    this.markerKey = `${checkFolderOf(options.keyPrefix)}mounted`;
    this.markerPath = join(objects.name, this.markerKey);
    this.note = new ReplacedFile(options.disk, join(options.directory, SEEN_STORE_FILE));
    try {
      this.isNoted = CheckpointFile.read(options.disk, this.note.path)?.[0] === this.markerPath;
      this.hasSeenMarker = this.isNoted;
    } catch {
      // Only a broker that has seen a marker has the file.
      this.isNoted = false;
      this.hasSeenMarker = true;
    }
  }

  put(key: string, content: Buffer | ObjectSource): Promise<void> {
    return this.change([key], () => this.objects.put(key, content));
  }

  get(key: string, maxBytes: number): Promise<Buffer> {
    return this.objects.get(key, maxBytes).catch(error => this.rethrow(error));
  }

  readRange(key: string, position: number, target: Buffer): Promise<void> {
    return this.objects.readRange(key, position, target).catch(error => this.rethrow(error));
  }

  async list(prefix: string): Promise<StoredObject[]> {
    const found = await this.objects.list(prefix);
    await this.verify();
    return found;
  }

  remove(keys: readonly string[]): Promise<void> {
    return this.change(keys, () => this.objects.remove(keys));
  }

  removeAll(prefix: string): Promise<void> {
    return this.change([prefix], () => this.objects.removeAll(prefix));
  }

  close(): void {
    this.objects.close();
  }

  private async change(keys: readonly string[], work: () => Promise<void>): Promise<void> {
    // The check at a broker's start stores nothing of value, so it does not make the directory the store.
    const isCheck = keys.every(key => key.startsWith(checkFolderOf(this.options.keyPrefix)));
    if (!(await this.verify()) && !isCheck) await this.mark();
    await work();
    // The disk may have been unmounted during the work.
    await this.verify();
  }

  private async mark(): Promise<void> {
    const isOwn = await this.options.isOwnStore();
    if (isOwn === false) throw this.refusal("lacks the cluster's segments");
    if (isOwn === undefined) return;
    await this.objects.put(this.markerKey, MARKER);
    await this.remember();
  }

  /** Resolves with whether the store has its marker. Rejects if it had one before, and has none now. */
  private async verify(): Promise<boolean> {
    const isExpected = this.hasSeenMarker;
    try {
      await this.objects.readRange(this.markerKey, 0, Buffer.alloc(0));
    } catch (error) {
      if (!isNotFound(error)) throw error;
      if (isExpected) throw this.refusal('is not the one that this broker has used');
      return false;
    }
    await this.remember();
    return true;
  }

  private async remember(): Promise<void> {
    this.hasSeenMarker = true;
    if (this.isNoted) return;
    this.isNoted = true;
    const content = CheckpointFile.format([this.markerPath]);
    await this.note
      .replace(() => ({ content, onReplaced: () => {} }))
      .catch(() => {
        // The next operation writes it again. A full disk must not stop the copies that make room on it.
        this.isNoted = false;
      });
  }

  private async rethrow(error: unknown): Promise<never> {
    if (isNotFound(error)) await this.verify();
    throw error;
  }

  private refusal(finding: string): StoreError {
    return new StoreError(
      'no-bucket',
      `The store ${this.name} ${finding}. Mount its disk. If the store is lost and this directory is to replace it, ` +
        `create the empty file ${this.markerPath}`,
    );
  }
}

function isNotFound(error: unknown): boolean {
  return error instanceof StoreError && error.failure === 'not-found';
}
