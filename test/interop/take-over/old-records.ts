import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buffer, text } from 'node:stream/consumers';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { produceFrame } from '../../support/load/prebuilt-requests.ts';
import type { Replica } from '../../support/logs/replicas.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import type { ClusterNode, ClusterProcess } from '../../support/processes/cluster-process.ts';
import type { Entry } from '../../support/ledger/entries.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import { segmentFiles } from '../../support/logs/log-directory-files.ts';
import { produceEach } from '../../support/load/produce-each.ts';

/** Together they give batches of 16 KB, the default of the Java producer. */
const RECORDS_PER_BATCH = 4;
const VALUE_BYTES = 4000;
const REQUESTS_IN_FLIGHT = 16;
const READ_MS = 900_000;
/** A reader judges this many records at a time, and then forgets them. */
const RECORDS_PER_COMPARISON = 1_000;

export const OLD_AGE_MS = 3 * 86_400_000;

/**
 * The records that Apache Kafka stores before the take-over. They need no memory: each key names the place of its
 * record, and the producer's checksum ties the random value to the key.
 */
export class OldRecords {
  /** Of each partition. */
  readonly endOffset: number;
  private readonly cluster: ClusterProcess;
  private readonly noise = randomBytes(2 ** 20 + VALUE_BYTES);
  private readonly firstTimestamp = Date.now() - OLD_AGE_MS;
  private readonly batchBytes = this.batchAt('', 0, 0).length;

  constructor(cluster: ClusterProcess, partitionBytes: number) {
    this.cluster = cluster;
    this.endOffset = Math.ceil(partitionBytes / this.batchBytes) * RECORDS_PER_BATCH;
  }

  /** Fills empty partitions that have one leader. */
  write(leader: ClusterNode, topic: string, partitions: readonly number[]): Promise<void> {
    return produceEach(leader.process.port, this.endOffset / RECORDS_PER_BATCH, REQUESTS_IN_FLIGHT, at =>
      produceFrame(
        topic,
        partitions.map(index => ({ index, records: this.batchAt(topic, index, at * RECORDS_PER_BATCH) })),
      ),
    );
  }

  /**
   * Reads a partition from its start with librdkafka, which verifies the checksums. Rejects unless every old record from
   * there on comes once and in order. Returns the offset at which the log starts.
   */
  async read(topic: string, partition: number): Promise<number> {
    const place = ['-b', this.cluster.bootstrap, '-t', topic, '-p', `${partition}`, '-o', 'beginning'];
    // With a full queue, librdkafka would pause for a second.
    const settings = ['check.crcs=true', 'queued.max.messages.kbytes=400000'].flatMap(each => ['-X', each]);
    const args = ['-C', '-q', '-o', `e@${this.firstTimestamp + this.endOffset}`, ...place, ...settings];
    const kcat = spawn(await fetchKcat(), [...args, '-f', '%o %T %S %k\n'], { timeout: READ_MS });
    let [start, count] = [Number.NaN, 0];
    let wrong: string | undefined;
    let read: Entry[] = [];
    const compare = (): void => {
      const written = read.map((_, index) => this.entryAt(topic, partition, start + count + index));
      // The last part may be empty.
      const problems = problemsOf(written, read, { mayBeEmpty: true });
      if (problems.length > 0) wrong ??= problems.join('\n');
      count += read.length;
      read = [];
    };
    createInterface({ input: kcat.stdout }).on('line', line => {
      const [offset, timestamp, size, ...key] = line.split(' ');
      if (count + read.length === 0) start = Number(offset);
      read.push({ offset: Number(offset), key: key.join(' '), value: `${timestamp} ${size}` });
      if (read.length === RECORDS_PER_COMPARISON) compare();
    });
    const [errors, [code]] = await Promise.all([text(kcat.stderr), once(kcat, 'close')]);
    compare();
    if (code !== 0) wrong ??= `kcat ended with ${code}`;
    if (start + count !== this.endOffset) wrong ??= `read up to ${start + count}, not ${this.endOffset}`;
    if (wrong !== undefined) throw new Error(`${topic}-${partition}: ${wrong}\n${errors}`);
    return start;
  }

  /** The base offset of the segment of a replica in which the new records begin. */
  lastBaseOffset({ process }: ClusterNode, topic: string, partition: number): number {
    return segmentFiles(process.dataDirectory, topic, partition)
      .map(name => Number.parseInt(name, 10))
      .findLast(baseOffset => baseOffset <= this.endOffset)!;
  }

  /** The bytes of a replica behind the old records. */
  async newPart(node: ClusterNode, topic: string, partition: number): Promise<Replica> {
    const { dataDirectory } = node.process;
    const parts = segmentFiles(dataDirectory, topic, partition).map(name => {
      const oldBatches = Math.max(0, this.endOffset - Number.parseInt(name, 10)) / RECORDS_PER_BATCH;
      const path = join(dataDirectory, `${topic}-${partition}`, name);
      return buffer(createReadStream(path, { start: oldBatches * this.batchBytes }));
    });
    return { node: node.id, startOffset: this.endOffset, bytes: Buffer.concat(await Promise.all(parts)) };
  }

  /** The old record at an offset, with its timestamp and its size in place of the value. */
  private entryAt(topic: string, partition: number, offset: number): Entry {
    return {
      offset,
      key: keyOf(topic, partition, offset),
      value: `${this.firstTimestamp + offset} ${VALUE_BYTES}`,
    };
  }

  private batchAt(topic: string, partition: number, baseOffset: number): Buffer {
    const builder = new RecordBatchBuilder({}, 2 ** 14);
    for (let offset = baseOffset; offset < baseOffset + RECORDS_PER_BATCH; offset++) {
      const from = (offset * 4099) % 2 ** 20;
      builder.append({
        timestamp: this.firstTimestamp + offset,
        key: Buffer.from(keyOf(topic, partition, offset)),
        value: this.noise.subarray(from, from + VALUE_BYTES),
      });
    }
    return builder.build();
  }
}

/** All keys have one length, and so have all batches. */
function keyOf(topic: string, partition: number, offset: number): string {
  return `${topic}/${partition}/${offset}`.padEnd(32, '.');
}
