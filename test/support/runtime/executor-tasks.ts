import { CLEANER_TASK, cleanLogStep } from '../../../src/broker/log/cleaner/cleaner-task.ts';
import { SEARCH_TASK, searchFile } from '../../../src/broker/log/erasure/search-task.ts';
import { SCAN_BATCHES_TASK, scanBatches } from '../../../src/broker/log/append/batch-offloader.ts';
import { SCAN_BATCH_TASK, scanBatch } from '../../../src/broker/log/append/large-batches.ts';
import { READ_KEYS_TASK, readKeysOfBatch } from '../../../src/broker/share-delivery/record-keys.ts';
import { SELECT_RECORDS_TASK, selectRecords } from '../../../src/broker/share-delivery/record-selector.ts';
import type { Disk, ExecutorTask } from '../../../src/common/runtime/runtime.ts';
import { turnReads } from './turn-reads.ts';

/** What the workers of a server know. */
const executorTasks = new Map<string, ExecutorTask>([
  [CLEANER_TASK, cleanLogStep],
  [SEARCH_TASK, searchFile],
  [SCAN_BATCH_TASK, scanBatch],
  [SCAN_BATCHES_TASK, scanBatches],
  [READ_KEYS_TASK, readKeysOfBatch],
  [SELECT_RECORDS_TASK, selectRecords],
]);

/** Runs a task as a worker does, which shares no memory but what is made for that; here and now. */
export function runTask(task: string, input: unknown, disk: Disk): unknown {
  const found = executorTasks.get(task);
  if (found === undefined) throw new Error(`no task '${task}' is registered`);
  return structuredClone(turnReads.offLoop(() => found(structuredClone(input) as never, { disk })));
}
