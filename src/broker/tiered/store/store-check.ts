import { type ObjectStore, OptionalRightError, StoreError } from './object-store.ts';

export interface StoreCheckOptions {
  /** `TierConfig.keyPrefix`: rights may be limited to it. */
  readonly keyPrefix: string;
  /** Each node has its own test object. */
  readonly nodeId: number | string;
  /** If true, the check writes and deletes nothing. */
  readonly isReadOnly: boolean;
  /** Called for a missing right without which the store still works. */
  readonly onWarning?: (message: string) => void;
}

const CONTENT = Buffer.from('A broker writes, reads and deletes this object when it starts.\n');

/** The start of the keys of the test objects. */
export function checkFolderOf(keyPrefix: string): string {
  return `${keyPrefix}odradek-check/`;
}

/**
 * Tries all that the tier will do with a store, and returns the failures; none if the store works. Each missing right
 * is one failure, with the kind `denied`. Any other failure ends the check.
 */
export async function checkStore(objects: ObjectStore, options: StoreCheckOptions): Promise<StoreError[]> {
  const folder = checkFolderOf(options.keyPrefix);
  const key = folder + options.nodeId;
  const failures: StoreError[] = [];
  const attempt = async (work: () => Promise<unknown> | undefined): Promise<boolean> => {
    if (failures.some(({ failure }) => failure !== 'denied')) return false;
    try {
      await work();
      return true;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (error instanceof OptionalRightError) options.onWarning?.(error.message);
      else failures.push(error);
      return false;
    }
  };
  // The list comes first: some servers create a missing bucket when they get an object for it.
  const canList = await attempt(() => objects.list(folder));
  const isWritten = !options.isReadOnly && (await attempt(() => objects.put(key, CONTENT)));
  if (isWritten) await attempt(() => readBack(objects, key));
  // Without the right to list, S3 answers that a missing object is forbidden.
  else if (canList) await attempt(() => readMissing(objects, key));
  if (isWritten) await attempt(() => objects.tryUnfinishedUpload?.(`${key}-parts`));
  if (!options.isReadOnly) await attempt(() => objects.remove([key]));
  return failures;
}

async function readBack(objects: ObjectStore, key: string): Promise<void> {
  const read = Buffer.alloc(CONTENT.length - 2);
  await objects.readRange(key, 1, read);
  if (read.equals(CONTENT.subarray(1, -1))) return;
  throw new StoreError('corrupt', `${objects.name}/${key} was written, and came back with other bytes`);
}

async function readMissing(objects: ObjectStore, key: string): Promise<void> {
  await objects.get(key, CONTENT.length).catch((error: unknown) => {
    if (!(error instanceof StoreError && error.failure === 'not-found')) throw error;
  });
}
