import { CLEANER_TASK, CLEANER_TASK_LOCATION } from '../../log/cleaner/cleaner-task.ts';
import { SEARCH_TASK, SEARCH_TASK_LOCATION } from '../../log/erasure/search-task.ts';
import { SCAN_BATCHES_TASK, SCAN_BATCHES_TASK_LOCATION } from '../../log/append/batch-offloader.ts';
import { SCAN_BATCH_TASK, SCAN_BATCH_TASK_LOCATION } from '../../log/append/large-batches.ts';
import { READ_TLS_TASK, READ_TLS_TASK_LOCATION } from '../../../common/security/tls/read-tls-task.ts';
import { READ_KEYS_TASK, READ_KEYS_TASK_LOCATION } from '../../share-delivery/record-keys.ts';
import { SELECT_RECORDS_TASK, SELECT_RECORDS_TASK_LOCATION } from '../../share-delivery/record-selector.ts';
import { MD5_TASK, MD5_TASK_LOCATION } from '../../tiered/store/md5-task.ts';
import { SIGNING_TASK, SIGNING_TASK_LOCATION } from '../../tiered/store/signing-task.ts';
import { INSPECTION_TASKS } from '../../record-checks/inspection-tasks.ts';
import type { TaskLocation } from '../../../common/runtime/node/workers/worker-task.ts';

/** The tasks that worker threads of a server can run. */
export const WORKER_TASKS: ReadonlyMap<string, TaskLocation> = new Map<string, TaskLocation>([
  [CLEANER_TASK, CLEANER_TASK_LOCATION],
  [SEARCH_TASK, SEARCH_TASK_LOCATION],
  [SCAN_BATCH_TASK, SCAN_BATCH_TASK_LOCATION],
  [SCAN_BATCHES_TASK, SCAN_BATCHES_TASK_LOCATION],
  [READ_TLS_TASK, READ_TLS_TASK_LOCATION],
  [READ_KEYS_TASK, READ_KEYS_TASK_LOCATION],
  [SELECT_RECORDS_TASK, SELECT_RECORDS_TASK_LOCATION],
  [MD5_TASK, MD5_TASK_LOCATION],
  [SIGNING_TASK, SIGNING_TASK_LOCATION],
  ...INSPECTION_TASKS,
]);
