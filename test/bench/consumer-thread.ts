import { once } from 'node:events';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { Load, type LoadResult, type Reader } from './load.ts';

/**
 * A consumer in a thread of its own. In the thread of a producer, each answer of some megabytes would delay the
 * producer's requests, and most with the broker that reads fastest.
 */
export class ConsumerThread {
  private readonly worker = new Worker(new URL(import.meta.url));

  /** Reads the partitions from their start, for `seconds` or to their end. */
  async read(reader: Reader, seconds: number): Promise<LoadResult> {
    this.worker.postMessage({ reader, seconds });
    const [result] = await once(this.worker, 'message');
    return result as LoadResult;
  }

  async close(): Promise<void> {
    await this.worker.terminate();
  }
}

if (!isMainThread) {
  parentPort!.on('message', async ({ reader, seconds }: { reader: Reader; seconds: number }) => {
    const load = Load.fetch([reader], 'end');
    const result = await load.run(seconds);
    await load.stop();
    parentPort!.postMessage(result);
  });
}
