import {
  type KeyHits,
  noKeyHits,
  SEARCHED_BATCH_MAX_BYTES,
  searchAll,
  searchBatches,
  type WantedRecords,
} from '../../../common/record/key-search.ts';
import { BATCH_LENGTH_POSITION, LOG_OVERHEAD } from '../../../common/record/record-batch.ts';
import type { DiskError, DiskFile, TaskEffects } from '../../../common/runtime/runtime.ts';
import { entriesOf, framesIn } from '../journal/journal-format.ts';

/** The name under which {@link searchFile} is registered with `Executor.run`. */
export const SEARCH_TASK = 'search-file';

/** The location from which a worker imports the task. */
export const SEARCH_TASK_LOCATION = { module: import.meta.url, export: 'searchFile' } as const;

const STEP_BYTES = 4 * 1024 * 1024;

export interface SearchStep {
  readonly path: string;
  readonly wanted: WantedRecords;
  /** The start of a batch. */
  readonly position: number;
  readonly end: number;
  /** For a part of a journal, which is read whole. Its entries name no topic, so those of other topics go by token. */
  readonly journal?: { readonly id: string; readonly otherTokens: ReadonlySet<string> } | undefined;
}

export type SearchStepResult =
  { readonly position: number; readonly hits: KeyHits } | { readonly code: string; readonly message: string };

/** Looks for keys in the next few megabytes of a file. The codecs must be loaded. */
export function searchFile(step: SearchStep, { disk }: TaskEffects): SearchStepResult {
  try {
    const file = disk.openSync(step.path, 'read');
    try {
      return step.journal === undefined ? searchLog(file, step) : searchJournal(file, step, step.journal);
    } finally {
      file.closeSync();
    }
  } catch (error) {
    // Errors lose their code between threads.
    const { code, message } = error as DiskError;
    if (typeof code !== 'string') throw error;
    return { code, message };
  }
}

function searchLog(file: DiskFile, { wanted, position, end }: SearchStep): SearchStepResult {
  const hits = noKeyHits();
  const left = end - position;
  const bytes = read(file, position, Math.min(STEP_BYTES, left));
  let length = searchBatches(bytes, wanted, hits);
  if (length === 0 && bytes.length >= LOG_OVERHEAD) {
    const size = LOG_OVERHEAD + bytes.readInt32BE(BATCH_LENGTH_POSITION);
    if (size > bytes.length && size <= Math.min(left, SEARCHED_BATCH_MAX_BYTES))
      length = searchBatches(read(file, position, size), wanted, hits);
  }
  if (length === 0) hits.unreadableBytes = left;
  return { position: position + (length || left), hits };
}

function searchJournal(
  file: DiskFile,
  { wanted, end }: SearchStep,
  { id, otherTokens }: NonNullable<SearchStep['journal']>,
): SearchStepResult {
  const hits = noKeyHits();
  for (const frame of framesIn(read(file, 0, end), Buffer.from(id, 'hex'))) {
    for (const { token, chunks } of entriesOf(frame))
      if (!otherTokens.has(token)) for (const chunk of chunks) searchAll(chunk, wanted, hits);
  }
  return { position: end, hits };
}

function read(file: DiskFile, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(length);
  let filled = 0;
  for (let count = -1; count !== 0 && filled < length; filled += count)
    count = file.readSync(bytes, filled, length - filled, position + filled);
  return bytes.subarray(0, filled);
}
