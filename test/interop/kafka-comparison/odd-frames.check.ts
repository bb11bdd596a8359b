import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MalformedError } from '../../../src/common/base/bytes/byte-reader.ts';
import { crc32 } from '../../../src/common/base/bytes/crc32c.ts';
import type { CheckingCodec } from '../../../src/common/compression/codec.ts';
import { type CompressionType, compressionNameOf } from '../../../src/common/compression/compression-type.ts';
import { RecordCursor } from '../../../src/common/record/record-cursor.ts';
import { fetchApacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { compileAgainst, fetchKcat, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { batchAround, IMPLEMENTATIONS, OddFrames, recordOf } from '../../support/records/odd-frames.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/* Whatever any codec package would let a broker store, the Java client and librdkafka read with the same values. */

const SEED = Number(process.env['SEED'] ?? 7);
const DRAWS = 1000;
const LIMIT = 4 * 1024 * 1024;

interface Stored {
  readonly draw: number;
  readonly payload: Buffer;
  readonly checksum: number;
}

/** The bytes that a broker with `codec` stores, and the value in them; `undefined` if it refuses `payload`. */
function storedBy(codec: CheckingCodec, payload: Buffer): Omit<Stored, 'draw'> | undefined {
  try {
    const common = codec.decompressCommon(payload, LIMIT);
    const plain = common ?? codec.decompress(payload, LIMIT);
    const cursor = new RecordCursor(plain);
    cursor.next();
    const value = cursor.value();
    if (value === null || !recordOf(value).equals(plain)) return undefined;
    return { payload: common === undefined ? codec.compress(plain) : payload, checksum: crc32(value) };
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

function drawStored(type: CompressionType): { stored: Stored[]; rewritten: number } {
  const frames = new OddFrames(SEED);
  const stored: Stored[] = [];
  let rewritten = 0;
  for (let draw = 0; draw < DRAWS; draw++) {
    const payload = frames.next(type);
    for (const codec of IMPLEMENTATIONS.get(type)!) {
      const each = storedBy(codec, payload);
      const last = stored.at(-1);
      if (each === undefined || (last?.checksum === each.checksum && last.payload.equals(each.payload)))
        continue;
      stored.push({ draw, ...each });
      if (each.payload !== payload) rewritten++;
    }
  }
  return { stored, rewritten };
}

async function readByJava(segment: string): Promise<string[]> {
  const source = join(projectRoot, 'test/interop/clients/java/read-batches');
  const classPath = await compileAgainst(await fetchApacheKafka('4.4.0'), source, 'oracle');
  return (await runCommand('java', [...JAVA_FLAGS, '-cp', classPath, 'Main', segment])).stdout.split('\n');
}

/** Serves `log` as the only segment of a topic. kcat does not get past a batch that it cannot read. */
async function readByKcat(folder: string, log: Buffer): Promise<string[]> {
  const broker = await ClusterProcess.createSingle(odradek(), { workDirectory: folder });
  onTestFinished(() => broker.dispose());
  const kcat = `${await fetchKcat()} -b ${broker.bootstrap} -t odd`;
  await broker.start();
  await runCommand('sh', ['-c', `echo first | ${kcat} -P`]);
  await broker.kill();
  const segment = join(broker.dataDirectory, 'odd-0', '0'.repeat(20));
  writeFileSync(`${segment}.log`, log);
  for (const suffix of ['index', 'timeindex']) rmSync(`${segment}.${suffix}`, { force: true });
  await broker.start();
  const file = join(folder, 'values');
  await runCommand('sh', ['-c', `timeout -s KILL 60 ${kcat} -C -e -q -f '%R%s' > ${file}`], {
    allowedExitCodes: [1, 137],
  });
  await broker.kill();
  const checksums: string[] = [];
  for (let rest = readFileSync(file); rest.length > 0; rest = rest.subarray(4 + rest.readInt32BE(0)))
    checksums.push(String(crc32(rest.subarray(4, 4 + rest.readInt32BE(0)))));
  return checksums;
}

test.each([...IMPLEMENTATIONS.keys()].map(type => ({ type, name: compressionNameOf(type) })))(
  'every odd $name frame is refused, or is stored so that Java and kcat read it',
  async ({ type }) => {
    const folder = temporaryFolder('frames');
    onTestFinished(() => folder.remove());
    const { stored, rewritten } = drawStored(type);
    expect(Math.min(rewritten, stored.length - rewritten)).toBeGreaterThan(DRAWS / 20);
    const log = Buffer.concat(stored.map(({ payload }, offset) => batchAround(type, payload, offset)));
    const segment = join(folder.path, 'segment');
    writeFileSync(segment, log);
    const wrongIn = (read: readonly string[]): string[] =>
      stored
        .flatMap(({ draw, checksum }, at) =>
          read[at] === String(checksum) ? [] : [`draw ${draw}: ${read[at]}`],
        )
        .slice(0, 10);
    const java = wrongIn(await readByJava(segment));
    const kcat = wrongIn(await readByKcat(folder.path, log));
    expect({ java, kcat }).toEqual({ java: [], kcat: [] });
  },
);
