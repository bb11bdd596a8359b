import { mapLimited } from '../../../common/base/slots.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { type ObjectStore, StoreError } from '../store/object-store.ts';
import { corruptObject } from './segment-objects.ts';

const INSPECTIONS_AT_ONCE = 16;

/** The objects of one segment, as a list has shown them. */
export class ListedObjects {
  /** The key without its ending. */
  readonly stem: string;
  private readonly objects: ObjectStore;
  private readonly sizes: ReadonlyMap<string, number>;

  constructor(objects: ObjectStore, sizes: ReadonlyMap<string, number>, stem: string) {
    this.objects = objects;
    this.sizes = sizes;
    this.stem = stem;
  }

  /** Throws `StoreError` if the object is missing. */
  sizeOf(ending: string): number {
    const size = this.sizes.get(this.stem + ending);
    if (size !== undefined) return size;
    throw new StoreError('not-found', `${this.objects.name}/${this.stem}${ending} is missing`);
  }

  /** Throws `StoreError` if the object is missing or has another size. */
  checkSize(ending: string, expected: number): void {
    const size = this.sizeOf(ending);
    if (size === expected) return;
    throw corruptObject(
      this.objects,
      this.stem + ending,
      `it has ${size} bytes, and was stored with ${expected}`,
    );
  }
}

/**
 * See `SegmentStore.findLost`. Each folder takes one list, of the keys that begin as all wanted keys do. `inspect`
 * throws a `StoreError` for a missing or corrupt object.
 */
export async function findLostSegments(
  objects: ObjectStore,
  segments: readonly RemoteSegment[],
  stemOf: (segment: RemoteSegment) => string,
  inspect: (segment: RemoteSegment, listed: ListedObjects) => void | Promise<void>,
): Promise<Map<Uuid, string>> {
  const byFolder = new Map<string, { segment: RemoteSegment; stem: string }[]>();
  for (const segment of segments) {
    const stem = stemOf(segment);
    const folder = stem.slice(0, stem.lastIndexOf('/'));
    if (!byFolder.has(folder)) byFolder.set(folder, []);
    byFolder.get(folder)!.push({ segment, stem });
  }
  const lost = new Map<Uuid, string>();
  for (const group of byFolder.values()) {
    const found = await objects.list(group.map(({ stem }) => stem).reduce(commonStart));
    const sizes = new Map(found.map(({ key, sizeInBytes }) => [key, sizeInBytes]));
    await mapLimited(group, INSPECTIONS_AT_ONCE, async ({ segment, stem }) => {
      try {
        await inspect(segment, new ListedObjects(objects, sizes, stem));
      } catch (error) {
        if (!(error instanceof StoreError) || !['corrupt', 'not-found'].includes(error.failure)) throw error;
        lost.set(segment.id, error.message);
      }
    });
  }
  return lost;
}

function commonStart(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}
