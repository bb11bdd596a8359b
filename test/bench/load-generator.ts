import { Load, type LoadResult, produceRequests } from './load.ts';
import { plainBatch } from './prebuilt-requests.ts';

/** Runs a {@link Load} of plain records in a process of its own. Takes one JSON argument and prints one JSON object. */
export interface LoadOptions {
  readonly kind: 'produce' | 'fetch';
  readonly port: number;
  readonly topic: string;
  /** Connection n works on partition n, or on the nth of {@link partitions}. */
  readonly connections: number;
  readonly partitions?: readonly number[];
  /** Produce requests in flight on one connection. */
  readonly window: number;
  readonly recordBytes: number;
  readonly recordsPerRequest: number;
  /** Whichever comes first ends the run. */
  readonly maxSeconds: number;
  readonly maxBytes: number;
}

const options = JSON.parse(process.argv[2] ?? '') as LoadOptions;
const { port, topic } = options;
const batches = [plainBatch(options.recordBytes, options.recordsPerRequest)];
const connections = Array.from({ length: options.connections }, (_, n) => {
  const partitions = [options.partitions?.[n] ?? n];
  return { port, topic, partitions, requests: produceRequests(topic, partitions, batches) };
});
const load =
  options.kind === 'produce' ? Load.produce(connections, options.window) : Load.fetch(connections, 'rewind');
const measured = await load.run(options.maxSeconds, options.maxBytes);
// The count includes the requests that were in flight at the end: it tells how many records the log has.
const result: LoadResult = { ...measured, requests: await load.stop() };
process.stdout.write(`${JSON.stringify(result)}\n`);
