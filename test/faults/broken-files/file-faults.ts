import {
  BATCH_LENGTH_POSITION,
  CRC_POSITION,
  type RecordBatch,
  RECORD_BATCH_OVERHEAD,
} from '../../../src/common/record/record-batch.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { validBatches } from '../../support/logs/valid-batches.ts';
import { type Files, segmentsOf } from './node-folder.ts';

const SECTOR_BYTES = 512;

/** The folder of one partition. A fault changes the map `files`, and never the bytes of a buffer in it. */
export interface Scene {
  readonly files: Files;
  readonly early: Files;
  readonly late: Files;
  /** A segment of another partition. */
  readonly foreign: Buffer;
  readonly wasKilled: boolean;
  readonly isDurable: boolean;
  readonly random: SimRandom;
}

export interface FileFault {
  readonly name: string;
  /**
   * - `harmless`: all batches stay in place.
   * - `habit`: an operator removes or brings back whole files.
   * - `crash`: unsynced bytes are lost.
   * - `corruption`: any bytes change. Only this may stop a consumer before the end of the log.
   */
  readonly kind: 'harmless' | 'habit' | 'crash' | 'corruption';
  /** It can destroy the evidence that a record is aborted, or of its offset. */
  readonly mayMislead?: true;
  /** Changes nothing if the partition does not allow the fault. */
  apply(scene: Scene): void;
}

const KAFKA_FILES =
  /\.(log|index|timeindex|txnindex|snapshot)$|^(leader-epoch-checkpoint|partition\.metadata)$/;

export const FILE_FAULTS: readonly FileFault[] = [
  {
    name: 'indexes removed',
    kind: 'harmless',
    apply: ({ files }) => remove(files, name => name.endsWith('index')),
  },
  {
    name: 'some indexes removed',
    kind: 'harmless',
    apply: ({ files, random }) => remove(files, name => /\.(time)?index$/.test(name) && random.chance(0.5)),
  },
  {
    name: 'producer snapshots removed',
    kind: 'harmless',
    apply: ({ files }) => remove(files, name => name.endsWith('.snapshot')),
  },
  {
    name: 'leader epochs removed',
    kind: 'harmless',
    apply: ({ files }) => files.delete('leader-epoch-checkpoint'),
  },
  {
    name: 'partition.metadata removed',
    kind: 'habit',
    apply: ({ files }) => files.delete('partition.metadata'),
  },
  {
    name: 'own files removed',
    kind: 'harmless',
    apply: ({ files }) => remove(files, name => !KAFKA_FILES.test(name)),
  },
  {
    name: 'all side files removed',
    kind: 'harmless',
    apply: ({ files }) => remove(files, name => !/\.(log|metadata)$/.test(name)),
  },
  {
    name: 'copied twice',
    kind: 'habit',
    apply({ files, early }) {
      for (const [name, bytes] of early) if (!files.has(name)) files.set(name, bytes);
    },
  },
  {
    name: 'oldest segments removed',
    kind: 'habit',
    apply: scene => removeSegments(scene, all => all.slice(0, scene.random.below(all.length))),
  },
  {
    name: 'middle segment removed',
    kind: 'habit',
    mayMislead: true,
    apply: scene =>
      removeSegments(scene, all => all.slice(1, -1).splice(scene.random.below(all.length - 2), 1)),
  },
  {
    name: 'newest segment removed',
    kind: 'habit',
    apply: scene => removeSegments(scene, all => all.slice(-1)),
  },
  { name: 'all segments removed', kind: 'habit', apply: scene => removeSegments(scene, all => all) },
  {
    name: 'tail truncated',
    kind: 'crash',
    apply: scene => tear(scene, (bytes, at) => bytes.subarray(0, at)),
  },
  { name: 'tail zeroed', kind: 'crash', apply: scene => tear(scene, (bytes, at) => bytes.fill(0, at)) },
  {
    name: 'unsynced sector zeroed',
    kind: 'crash',
    apply: scene => tear(scene, (bytes, at) => fillSector(bytes, at, 0)),
  },
  {
    name: 'unsynced sector with old bytes',
    kind: 'crash',
    apply: scene => tear(scene, (bytes, at) => fillSector(bytes, at, scene.random.bytes(SECTOR_BYTES))),
  },
  {
    name: 'tail with bytes of another log',
    kind: 'crash',
    apply: scene =>
      tear(scene, (bytes, at) =>
        bytes.fill(scene.foreign.subarray(scene.random.between(20, RECORD_BATCH_OVERHEAD - 1)), at),
      ),
  },
  {
    name: 'bit flipped',
    kind: 'corruption',
    apply: scene =>
      corrupt(scene, true, ({ bytes, isControlBatch }, random) => {
        // Apache Kafka does not start if it has to replay a marker that it cannot parse.
        const at = isControlBatch ? CRC_POSITION : random.between(RECORD_BATCH_OVERHEAD, bytes.length) - 1;
        bytes[at]! ^= 1 << random.below(8);
      }),
  },
  {
    name: 'length corrupt',
    kind: 'corruption',
    apply: scene =>
      corrupt(scene, false, ({ bytes, batchLength }, random) =>
        bytes.writeInt32BE(batchLength ^ (1 << random.below(16)), BATCH_LENGTH_POSITION),
      ),
  },
  {
    name: 'sector zeroed',
    kind: 'corruption',
    apply: scene =>
      corrupt(scene, false, ({ buffer, position }) =>
        fillSector(buffer, position - (position % SECTOR_BYTES), 0),
      ),
  },
  {
    name: 'base offset raised',
    kind: 'corruption',
    mayMislead: true,
    apply: scene =>
      corrupt(scene, false, (batch, random) =>
        batch.setBaseOffset(Number(batch.baseOffset) + 2 ** random.below(8)),
      ),
  },
  {
    name: 'leader epoch corrupt',
    kind: 'corruption',
    apply: scene =>
      corrupt(scene, true, (batch, random) =>
        batch.setPartitionLeaderEpoch(batch.partitionLeaderEpoch ^ (1 << random.below(10))),
      ),
  },
];

function remove(files: Files, isRemoved: (name: string) => boolean): void {
  for (const name of files.keys()) if (isRemoved(name)) files.delete(name);
}

/** Removes all files of the segments, or only their `.log`. */
function removeSegments({ files, random }: Scene, choose: (all: string[]) => string[]): void {
  const suffix = random.pick(['.', '.log']);
  for (const segment of choose(segmentsOf(files)))
    remove(files, name => name.startsWith(segment.replace('.log', suffix)));
}

/** Changes the last segment from a position that no fsync has covered. */
function tear(
  { files, late, random, wasKilled, isDurable }: Scene,
  change: (bytes: Buffer, at: number) => Buffer,
): void {
  const name = segmentsOf(files).at(-1)!;
  const bytes = Buffer.from(files.get(name)!);
  const synced = late.get(name)?.length ?? 0;
  if (!wasKilled || isDurable || synced >= bytes.length) return;
  const at = random.between(synced, bytes.length - 1);
  files.set(name, change(bytes, Math.max(synced, at - (at % SECTOR_BYTES))));
}

function fillSector(bytes: Buffer, at: number, filler: number | Buffer): Buffer {
  return bytes.fill(filler, at, Math.min(bytes.length, at - (at % SECTOR_BYTES) + SECTOR_BYTES));
}

/** After a clean stop, Apache Kafka does not start unless the batches of each last segment keep their framing. */
function corrupt(
  { files, random, wasKilled }: Scene,
  keepsFraming: boolean,
  change: (batch: RecordBatch, random: SimRandom) => void,
): void {
  const segments = segmentsOf(files).slice(0, keepsFraming || wasKilled ? undefined : -1);
  if (segments.length === 0) return;
  const name = random.pick(segments);
  const bytes = Buffer.from(files.get(name)!);
  const batches = validBatches(bytes);
  if (batches.length > 0) change(random.pick(batches), random);
  files.set(name, bytes);
}
