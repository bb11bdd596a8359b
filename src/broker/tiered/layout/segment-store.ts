import type { SegmentIndexFiles } from '../local/segment-upload.ts';
import type { RemoteSegment, TopicIdPartition } from '../remote-segment.ts';
import type { ObjectSource, ObjectStore } from '../store/object-store.ts';

export type IndexKind = keyof SegmentIndexFiles;

/** A remote segment that is ready for reads. It holds a little memory and no connection. */
export interface OpenSegment {
  /** The store and the key of the records, for messages. */
  readonly name: string;
  /** Fills `target` with the bytes of the `.log` file from `position` on, decompressed if they are stored in chunks. */
  read(target: Buffer, position: number): Promise<void>;
  /** Returns `undefined` if the segment was stored without this index. Verifies the checksum if there is one. */
  index(kind: IndexKind): Promise<Buffer | undefined>;
  /**
   * Yields an index in pieces of `pieceBytes`; nothing if the segment was stored without it. A wrong checksum rejects
   * in place of the last piece, so no piece may be trusted before the end.
   */
  scanIndex(kind: IndexKind, pieceBytes: number): AsyncIterable<Buffer>;
  /** Fills `target` with the bytes of an index from `position` on. The caller must verify them. */
  readIndex(kind: IndexKind, target: Buffer, position: number): Promise<void>;
}

/** The objects of remote segments, in one layout. Methods reject with `StoreError`. */
export interface SegmentStore {
  readonly objects: ObjectStore;
  /** Uploads all objects of a segment. An error of `log.read` is passed on unchanged. */
  write(segment: RemoteSegment, log: ObjectSource, indexes: SegmentIndexFiles): Promise<void>;
  open(segment: RemoteSegment): Promise<OpenSegment>;
  /**
   * Returns a reason for each of `segments` that lacks an object, or whose records have another size than they were
   * stored with. It lists objects, and reads no records. `isThorough` may add a request for each segment, for its
   * indexes.
   */
  findLost(
    segments: readonly RemoteSegment[],
    isThorough: boolean,
  ): Promise<Map<RemoteSegment['id'], string>>;
  /** Removes the objects of a segment, also after an upload that has not finished. */
  remove(segment: RemoteSegment): Promise<void>;
  /** Removes everything that is stored under the name and id of a partition. */
  removePartition(partition: TopicIdPartition): Promise<void>;
  /**
   * The completely uploaded segments of a partition, from the store alone, in the state COPY_FINISHED. `known` returns
   * a segment whose description need not be downloaded. `onCorrupt` gets a message for each one that is left out.
   * `onPartial` gets the name of each object with records whose upload or removal has not finished.
   */
  list(
    partition: TopicIdPartition,
    known: (id: RemoteSegment['id']) => RemoteSegment | undefined,
    onCorrupt: (message: string) => void,
    onPartial?: (name: string) => void,
  ): Promise<RemoteSegment[]>;
}
