import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { compare64, type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { type ObjectStore, StoreError } from '../store/object-store.ts';

/* Both layouts name the objects of a segment `<start offset, 20 digits>-<segment id>.<ending>`. */

/** The size limit of an index or a producer snapshot. */
export const INDEX_MAX_BYTES = 256 * 1024 * 1024;
const DESCRIPTIONS_AT_ONCE = 16;

/** The objects of one segment that a list has found. */
export interface ListedSegment {
  /** The key without its ending. */
  readonly stem: string;
  readonly startOffset: Offset;
  readonly id: Uuid;
  /** The size in bytes of each object, by its ending. */
  readonly sizes: ReadonlyMap<string, number>;
}

export function segmentName({ startOffset, id }: RemoteSegment): string {
  return `${String(startOffset).padStart(20, '0')}-${id}`;
}

/**
 * Lists the segments in `folder`, by start offset. `describe` returns `undefined` for an unfinished upload. A segment
 * with a corrupt or missing object is reported and left out. Any other failure of the store fails the whole list.
 */
export async function listSegments(
  objects: ObjectStore,
  folder: string,
  describe: (listed: ListedSegment) => Promise<RemoteSegment | undefined>,
  onCorrupt: (message: string) => void,
  onPartial?: (name: string) => void,
): Promise<RemoteSegment[]> {
  const listed = new Map<string, ListedSegment & { sizes: Map<string, number> }>();
  for (const { key, sizeInBytes } of await objects.list(folder)) {
    const [, name, digits = '', id, ending] =
      /^(0*(\d+)-([\w-]{22}))(\.[a-z_-]+)$/.exec(key.slice(folder.length)) ?? [];
    const startOffset = parseInt64(digits);
    if (startOffset === undefined) continue;
    const stem = folder + name;
    if (!listed.has(stem)) listed.set(stem, { stem, startOffset, id: id!, sizes: new Map() });
    listed.get(stem)!.sizes.set(ending!, sizeInBytes);
  }
  const segments = await mapLimited([...listed.values()], DESCRIPTIONS_AT_ONCE, async each => {
    try {
      const segment = await describe(each);
      if (segment === undefined && each.sizes.get('.log')) onPartial?.(`${objects.name}/${each.stem}.log`);
      return segment;
    } catch (error) {
      if (!(error instanceof StoreError) || !['corrupt', 'not-found'].includes(error.failure)) throw error;
      onCorrupt(error.message);
      return undefined;
    }
  });
  return segments.filter(each => each !== undefined).sort((a, b) => compare64(a.startOffset, b.startOffset));
}

export function corruptObject(objects: ObjectStore, key: string, reason: string): StoreError {
  return new StoreError('corrupt', `${objects.name}/${key} is corrupt: ${reason}`);
}

/** Runs a parser of the object `key`, and reports its `MalformedError` as corruption to that object. */
export function parseObject<T>(objects: ObjectStore, key: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof MalformedError ? corruptObject(objects, key, error.message) : error;
  }
}
