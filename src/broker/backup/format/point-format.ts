import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import { array, f, type Infer, message, struct } from '../../../common/protocol/schema.ts';
import { framed, unframed } from './backup-format.ts';

/*
 * A restore point names the manifest that was each broker's newest at one moment. It has the frame of a manifest.
 *
 *     points/<sequence>-<clock>-<time>-<broker>    written by a sweep
 *     pins/<time>-<label>                          stays until the operator releases it
 *
 * Between two points with consecutive sequence numbers, and after the last point, the store has every state.
 *
 * Points age by the backup's own clock. That clock adds up the time in which a broker has watched the backup, so it
 * survives restarts, and neither a wrong wall clock nor a cluster that is down makes a point old.
 */

export const POINTS = 'points/';
export const PINS = 'pins/';
export const POINT_MAX_BYTES = 64 * 1024 * 1024;
const VERSION = 0;

const FORM = { kind: 'data', versions: '0', flexible: '0+' } as const;
const PointContent = message('PointContent', FORM, {
  /** The wall clock of the broker that wrote the point. */
  writtenMs: f('float64', '0+'),
  /** Every partition has an entry, and the store has their pieces. */
  isComplete: f('bool', '0+'),
  /** All entries were captured within about one interval. */
  isClose: f('bool', '0+'),
  manifests: f(
    array(
      struct('PointManifest', {
        name: f('string', '0+'),
        brokerId: f('int32', '0+'),
        round: f('float64', '0+'),
        /** The first point that had this manifest. */
        sinceSequence: f('float64', '0+'),
      }),
    ),
    '0+',
  ),
  /** Topics with a partition that has no entry. A restore takes such a partition from its remote segments. */
  uncoveredTopics: f(array('uuid'), '0+'),
  /** Topics that still have entries, and that the metadata lacks from this offset on. */
  deletedTopics: f(
    array(struct('DeletedTopic', { topicId: f('uuid', '0+'), metadataOffset: f('int64', '0+') })),
    '0+',
  ),
  /** The most generous settings among the brokers. */
  historyMs: f('float64', '0+'),
  keepDaily: f('int32', '0+'),
  keepWeekly: f('int32', '0+'),
  /** The backups from which this one descends. */
  replaced: f(
    array(
      struct('ReplacedBackup', {
        name: f('string', '0+'),
        /** The last point of that backup. */
        lastSequence: f('float64', '0+'),
        /** The clock of this backup since which the points of that backup age; -1 if they do not age yet. */
        sinceClockMs: f('float64', '0+'),
      }),
    ),
    '0+',
  ),
  /** For a pin: why it was made. */
  reason: f('string', '0+'),
  /** For a pin: partitions whose entries from later leader epochs do not belong to the state. */
  ceilings: f(
    array(
      struct('Ceiling', {
        topicId: f('uuid', '0+'),
        partition: f('int32', '0+'),
        leaderEpoch: f('int32', '0+'),
      }),
    ),
    '0+',
    { tag: 0, tagged: '0+' },
  ),
});

export type PointContent = Readonly<Infer<typeof PointContent>>;
export type KeepSettings = Pick<PointContent, 'historyMs' | 'keepDaily' | 'keepWeekly'>;
export type Ceiling = Readonly<PointContent['ceilings'][number]>;
export type ReplacedBackup = Readonly<PointContent['replaced'][number]>;

/** The fields in the name of a point. */
export interface Point {
  readonly key: string;
  /** From 1 on. */
  readonly sequence: number;
  /** The backup's own clock. */
  readonly clockMs: number;
  /** The time of its newest manifest, for `--until`. */
  readonly timeMs: number;
  readonly brokerId: number;
}

export interface Pin {
  readonly key: string;
  readonly label: string;
  /** The time for `--until`. */
  readonly timeMs: number;
}

export function pointName({ sequence, clockMs, timeMs, brokerId }: Omit<Point, 'key'>): string {
  return `${POINTS}${sequence}-${clockMs}-${timeMs}-${brokerId}`;
}

/** The points among `keys`, by sequence. If two brokers have written the same number, the lower broker id counts. */
export function parsePoints(keys: readonly string[]): { points: Point[]; doubles: Point[] } {
  const all = keys
    .flatMap(key => {
      const numbers = /\/(\d{1,15})-(\d{1,15})-(\d{1,15})-(\d{1,10})$/.exec(key)?.slice(1).map(Number);
      if (numbers === undefined) return [];
      const [sequence, clockMs, timeMs, brokerId] = numbers as [number, number, number, number];
      return [{ key, sequence, clockMs, timeMs, brokerId }];
    })
    .sort((a, b) => a.sequence - b.sequence || a.brokerId - b.brokerId || a.clockMs - b.clockMs);
  const isDouble = ({ sequence }: Point, slot: number): boolean => all[slot - 1]?.sequence === sequence;
  return { points: all.filter((each, slot) => !isDouble(each, slot)), doubles: all.filter(isDouble) };
}

/** The pins among `keys`, the oldest first. */
export function parsePins(keys: readonly string[]): Pin[] {
  return keys
    .flatMap(key => {
      const [, time, label] = /\/(\d{1,15})-([\w.-]+)$/.exec(key) ?? [];
      return label === undefined ? [] : [{ key, label, timeMs: Number(time) }];
    })
    .sort((a, b) => a.timeMs - b.timeMs);
}

/** Whether the store has every state between two points. */
export function areAdjacent(earlier: Point | undefined, later: Point | undefined): boolean {
  return earlier !== undefined && later?.sequence === earlier.sequence + 1;
}

/** The slot of the first point from which the store has every state up to the point at `slot`. */
export function startOfRun(points: readonly Point[], slot: number): number {
  let start = slot;
  while (areAdjacent(points[start - 1], points[start])) start--;
  return start;
}

/** The round of a broker's manifest in a point; `undefined` if the point has none. */
export function roundIn({ manifests }: PointContent, brokerId: number): number | undefined {
  return manifests.find(each => each.brokerId === brokerId)?.round;
}

export function encodePoint(content: PointContent): Buffer {
  const writer = new ByteWriter(512);
  codecOf(PointContent, VERSION).encode(writer, content);
  return framed(writer.chunks());
}

/** Throws `MalformedError`. */
export function decodePoint(bytes: Buffer): PointContent {
  const content = codecOf(PointContent, VERSION).decode(new ByteReader(unframed(bytes)));
  if (!content.replaced.every(({ name }) => isBackupName(name)))
    throw new MalformedError('it has an invalid name of a backup');
  return content;
}

export function isBackupName(name: string): boolean {
  return /^[\w-]+\.[\w-]{22}$/.test(name);
}
