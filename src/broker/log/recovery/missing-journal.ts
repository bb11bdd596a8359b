import { dirname } from 'node:path';
import { journalTokenName, parseJournalTokenName } from '../format/log-file-names.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import type { LoadOptions } from './load-options.ts';

/**
 * Throws if the folder of an only replica has left a crashed log directory without its journal. Any other
 * replica gets the records from its leader. `tokenNames`: the folder's tokens, of which no journal has an entry.
 */
export function requireJournal(
  { corruption }: LogEnvironment,
  { directory, topicPartition, isFuture, directoryIds }: LoadOptions,
  tokenNames: readonly string[],
): void {
  const missing = tokenNames
    .map(name => parseJournalTokenName(name)!.directoryId)
    .find(id => directoryIds?.includes(id) === false);
  if (missing === undefined || isFuture || corruption?.isOnlyReplica(topicPartition) !== true) return;
  const logDir = dirname(directory);
  throw new Error(
    `${directory} comes from a log directory that was not stopped cleanly, so its newest records may be only in that ` +
      `directory's journal. Copy the files journal-* from the directory with directory.id=${missing} to ${logDir}, ` +
      `and start again. To go on without those records, run: rm ${logDir}/*/${journalTokenName('*', missing)}`,
  );
}
