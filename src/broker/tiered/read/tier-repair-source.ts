import { add64, type Offset } from '../../../common/base/int64.ts';
import { AbsentError, type SourceRead, type RepairSource } from '../../healing/repair/repair-source.ts';
import type { Lineage } from '../lineage.ts';
import { CHUNK_BYTES } from './range-cache.ts';
import type { RemoteReader } from './remote-reader.ts';
import { SegmentCursor } from './segment-cursor.ts';

/** The remote segments of a replica as a source for its repair. A leader copies only committed records. */
export function tierRepairSource(reader: RemoteReader, lineage: Lineage | undefined): RepairSource {
  return {
    name: 'the tier',
    async read(offset: Offset): Promise<SourceRead> {
      if (lineage === undefined) throw new Error('its list of segments is not loaded yet');
      const segment = lineage.chain[lineage.slotFrom(offset)];
      if (segment === undefined || segment.startOffset > offset)
        throw new AbsentError(offset, segment?.startOffset);
      const cursor = await SegmentCursor.before(reader, segment, offset);
      for (;;) {
        const read = await cursor.next(CHUNK_BYTES);
        if (read === undefined) throw new AbsentError(offset, add64(segment.endOffset, 1));
        const wanted = read.batches.filter(batch => batch.lastOffset >= offset);
        const bytes = Buffer.concat(wanted.map(batch => batch.bytes));
        read.memory.release();
        if (bytes.length > 0) return { records: bytes };
      }
    },
  };
}
