import type { IndexKind, OpenSegment } from '../../../src/broker/tiered/layout/segment-store.ts';

/** The reads of indexes of a segment in memory. `send` is awaited for each request. */
export function indexReads(
  contentOf: (kind: IndexKind) => Buffer | undefined,
  send: (bytes: number, kind: IndexKind) => Promise<void>,
): Pick<OpenSegment, 'index' | 'scanIndex' | 'readIndex'> {
  const read = async (kind: IndexKind, start?: number, end?: number): Promise<Buffer | undefined> => {
    const bytes = contentOf(kind)?.subarray(start, end);
    await send(bytes?.length ?? 0, kind);
    return bytes && Buffer.from(bytes);
  };
  return {
    index: read,
    async *scanIndex(kind, pieceBytes) {
      for (let at = 0; at < (contentOf(kind)?.length ?? 0); at += pieceBytes)
        yield (await read(kind, at, at + pieceBytes))!;
    },
    async readIndex(kind, target, position) {
      (await read(kind, position, position + target.length))!.copy(target);
    },
  };
}
