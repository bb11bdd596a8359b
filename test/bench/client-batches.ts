import { createHash } from 'node:crypto';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32c } from '../../src/common/base/bytes/crc32c.ts';
import { batch } from '../support/wire/raw-batch.ts';
import { temporaryFolder } from '../support/processes/broker-target.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { odradek } from '../support/processes/odradek-process.ts';
import { preparedFolder } from '../support/downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from '../support/checkout/project.ts';
import { runCommand } from '../support/processes/run-command.ts';
import { createServingTopics } from '../support/wire/serving-topics.ts';
import { jsonRecords, SHAPES, type ShapeName } from './json-records.ts';

/** In the order of their ids in a batch's attributes, which begin at 1. */
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'] as const;
const COMPRESSED_SHAPES = ['small', 'large'] as const;

export type Codec = (typeof CODECS)[number];
export type CompressedShape = (typeof COMPRESSED_SHAPES)[number];

/** Uncompressed batches, which every client writes alike. */
export function plainBatches(shape: ShapeName): Buffer[] {
  return jsonRecords(SHAPES[shape]).map(records => batch({ records }));
}

/**
 * Batches as franz-go compresses them. Its lz4 frames have a checksum of their content, which costs Odradek more than
 * the frames of other clients. franz-go produces the batches once; `.tools/bench-batches/` keeps the segment files.
 */
export async function clientBatches(codec: Codec, shape: CompressedShape): Promise<Buffer[]> {
  const segment = readFileSync(join(await batchFolder(), `${codec}-${shape}.log`));
  const batches: Buffer[] = [];
  for (let start = 0; start < segment.length; start += batches.at(-1)!.length) {
    batches.push(segment.subarray(start, start + 12 + segment.readInt32BE(start + 8)));
  }
  for (const stored of batches) {
    const [records, codecId] = [stored.readInt32BE(57), stored.readInt16BE(21) & 7];
    if (records !== SHAPES[shape].records || CODECS[codecId - 1] !== codec) {
      throw new Error(`franz-go made a ${shape} ${codec} batch of ${records} records with codec ${codecId}`);
    }
    makeRepeatable(stored);
  }
  return batches;
}

/** Gives a stored batch the header of a new one from a producer that is not idempotent. */
function makeRepeatable(stored: Buffer): void {
  const age = BigInt(Date.now()) - stored.readBigInt64BE(35);
  stored.writeBigInt64BE(0n, 0);
  stored.writeInt32BE(-1, 12);
  for (const timestamp of [27, 35]) stored.writeBigInt64BE(stored.readBigInt64BE(timestamp) + age, timestamp);
  // Producer id, producer epoch and base sequence.
  stored.fill(0xff, 43, 57);
  stored.writeUInt32BE(crc32c(stored, 21), 17);
}

function linesOf(shape: CompressedShape): string {
  return jsonRecords(SHAPES[shape])
    .flat()
    .map(({ value }) => `\t${value}\n`)
    .join('');
}

let prepared: Promise<string> | undefined;

function batchFolder(): Promise<string> {
  if (prepared !== undefined) return prepared;
  const hash = createHash('sha256');
  for (const shape of COMPRESSED_SHAPES) hash.update(linesOf(shape));
  prepared = preparedFolder(
    join(toolsDirectory, 'bench-batches', hash.digest('hex').slice(0, 16)),
    produceAll,
  );
  return prepared;
}

async function produceAll(destination: string): Promise<void> {
  process.stderr.write('franz-go makes the compressed batches, once\n');
  const folder = temporaryFolder('bench-batches');
  const broker = await ClusterProcess.createSingle(odradek(), { workDirectory: folder.path });
  try {
    await broker.start();
    for (const shape of COMPRESSED_SHAPES) writeFileSync(join(folder.path, shape), linesOf(shape));
    const jobs = CODECS.flatMap(codec =>
      COMPRESSED_SHAPES.map(shape => [
        `${codec}-${shape}`,
        codec,
        `${SHAPES[shape].records}`,
        join(folder.path, shape),
      ]),
    );
    const topics = jobs.map(([topic]) => topic!);
    await createServingTopics(broker.port, topics, 1);
    await runCommand('go', ['run', './batches', broker.bootstrap, ...jobs.flat()], {
      cwd: join(projectRoot, 'test/interop/clients/go'),
      timeoutMs: 400_000,
    });
    for (const topic of topics) {
      const segment = join(broker.dataDirectory, `${topic}-0`, '00000000000000000000.log');
      copyFileSync(segment, join(destination, `${topic}.log`));
    }
  } finally {
    await broker.dispose();
    folder.remove();
  }
}
