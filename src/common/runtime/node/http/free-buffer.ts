import { MessageChannel } from 'node:worker_threads';

/** Smaller buffers cost more to free than to collect. */
const FREED_BYTES_MIN = 8 * 1024;

/** A closed port still takes over the memory that is transferred to it, and frees it at once. */
const closedPort = new MessageChannel().port1;
closedPort.close();

/**
 * Frees a buffer that Node has allocated for one read, and leaves it empty. Left to the garbage collector, such buffers
 * cause a full collection for every few dozen MB. A view of a part of some memory is left as it is.
 */
export function freeBuffer(chunk: Buffer): void {
  const { buffer } = chunk;
  if (chunk.length < FREED_BYTES_MIN || chunk.length !== buffer.byteLength) return;
  try {
    closedPort.postMessage(undefined, [buffer as ArrayBuffer]);
  } catch {
    // Node forbids the transfer of some memory. The garbage collector frees that.
  }
}
