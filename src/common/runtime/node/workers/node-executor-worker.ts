import { setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { MOVED, runHere, type TaskReply, type TaskRequest } from './worker-task.ts';

/* The program of one worker thread of {@link NodeExecutor}. */

const port = parentPort;
if (port === null) throw new Error('this module runs in a worker thread only');

/** The workers' nice value (at most 19; the event loop has 0). A worker still gets a quarter of a contended core. */
const NICENESS = 6;

// Only Linux has per-thread priorities. Elsewhere this would lower the priority of the whole process.
if (process.platform === 'linux' && workerData === 'background') {
  try {
    setPriority(NICENESS);
  } catch {
    // Not permitted: the worker keeps the normal priority.
  }
}

port.on('message', (request: TaskRequest) => {
  runHere(request, request.input).then(
    output => {
      const moved = (output as { [MOVED]?: ArrayBuffer[] } | undefined)?.[MOVED];
      port.postMessage({ id: request.id, output } satisfies TaskReply, moved ?? []);
    },
    (error: unknown) => port.postMessage({ id: request.id, error } satisfies TaskReply),
  );
});
