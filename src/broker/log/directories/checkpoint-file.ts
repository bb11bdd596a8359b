import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import { type TopicPartition, topicPartitionKey } from '../topic-partition.ts';

/** A checkpoint file does not have Kafka's format. */
export class CorruptCheckpointError extends Error {
  constructor(path: string, reason: string) {
    super(`${path}: ${reason}`);
    this.name = 'CorruptCheckpointError';
  }
}

/**
 * The text format of all of Kafka's checkpoint files: the version (0), the number of entries, and the entries, each on
 * a line of its own. The file is always replaced as a whole.
 */
export const CheckpointFile = {
  /** Returns the entries; `undefined` if the file does not exist. Throws {@link CorruptCheckpointError}. */
  read(disk: Disk, path: string): string[] | undefined {
    if (disk.statSync(path) === undefined) return undefined;
    return CheckpointFile.parse(disk.readFileSync(path), path);
  },

  /** Returns the entries in `content`. Throws {@link CorruptCheckpointError}. */
  parse(content: Buffer, path: string): string[] {
    // Kafka creates the file empty, before it writes the first entries.
    if (content.length === 0) return [];
    const lines = content.toString('utf8').split('\n');
    if (lines[0]?.trim() !== '0') throw new CorruptCheckpointError(path, 'the version is not 0');
    const count = lines[1]?.trim() ?? '';
    if (!/^\d{1,9}$/.test(count)) throw new CorruptCheckpointError(path, 'there is no number of entries');
    const entries = lines.slice(2).filter(line => line.trim() !== '');
    if (entries.length !== Number(count)) {
      throw new CorruptCheckpointError(path, `${count} entries announced, ${entries.length} found`);
    }
    return entries;
  },

  format(entries: readonly string[]): Buffer {
    return Buffer.from(`0\n${entries.length}\n${entries.map(entry => `${entry}\n`).join('')}`);
  },
};

export interface PartitionOffset {
  readonly topicPartition: TopicPartition;
  readonly offset: Offset;
}

/** No topic can have this name. */
const CHECKSUM_TOPIC = '#crc32c';

function checksumEntry(entries: readonly string[]): string {
  const bytes = Buffer.from(entries.map(entry => `${entry}\n`).join(''));
  return `${CHECKSUM_TOPIC} 0 ${crc32c(bytes, 0, bytes.length)}`;
}

/**
 * A checkpoint file with one offset for each partition. An entry is `topic partition offset`. The last one is
 * `#crc32c 0 <checksum of the other entries>`. Apache Kafka and earlier releases take it for a partition that they do
 * not have, and drop it when they write the file.
 */
export class OffsetCheckpointFile {
  readonly path: string;
  /** Whether the file had a checksum when it was read. If not, another program has written it, or it is empty. */
  hadChecksum = false;
  private readonly disk: Disk;
  private readonly file: ReplacedFile;
  private written: string | undefined;
  private keys = new Set<string>();
  private readonly kept = new Map<string, PartitionOffset>();

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
    this.file = new ReplacedFile(disk, path);
  }

  /**
   * Returns the offsets by {@link topicPartitionKey}; none if the file does not exist. Throws
   * {@link CorruptCheckpointError}.
   */
  read(): Map<string, Offset> {
    return new Map(this.readEntries());
  }

  /** As {@link read}, for a file that can have several entries for a partition. */
  readEntries(): [key: string, offset: Offset][] {
    const entries: [string, Offset][] = [];
    const lines = CheckpointFile.read(this.disk, this.path) ?? [];
    this.hadChecksum = lines.at(-1)?.startsWith(`${CHECKSUM_TOPIC} `) === true;
    if (this.hadChecksum && lines.pop() !== checksumEntry(lines))
      throw new CorruptCheckpointError(this.path, 'its checksum is wrong');
    for (const line of lines) {
      const [topic, partition, text, ...rest] = line.trim().split(/\s+/);
      const offset = text === undefined ? undefined : parseInt64(text);
      if (
        topic === undefined ||
        !/^\d{1,10}$/.test(partition ?? '') ||
        offset === undefined ||
        rest.length > 0
      ) {
        throw new CorruptCheckpointError(this.path, `'${line}' is not an entry`);
      }
      entries.push([topicPartitionKey({ topic, partition: Number(partition) }), offset]);
    }
    this.keys = new Set(entries.map(([key]) => key));
    return entries;
  }

  /** Adds this entry to every later write. For a partition whose log is not loaded. */
  keep(entry: PartitionOffset): void {
    this.kept.set(`${topicPartitionKey(entry.topicPartition)} ${entry.offset}`, entry);
  }

  /** Whether the file had any entry when it was last read or written. */
  get isWritten(): boolean {
    return this.keys.size > 0;
  }

  /** Whether the file had an entry for the partition when it was last read or written. */
  names(topicPartition: TopicPartition): boolean {
    return this.keys.has(topicPartitionKey(topicPartition));
  }

  /**
   * Replaces the file with the offsets that `offsetsNow` returns once the previous write is done; skips the write if
   * they are the same. Resolves when the file is on disk and `onWritten` was called. See {@link ReplacedFile.replace}.
   */
  write(offsetsNow: () => Iterable<PartitionOffset>, onWritten: () => void = () => {}): Promise<void> {
    return this.file.replace(() => {
      const { content, text, keys } = formatOffsets([...offsetsNow(), ...this.kept.values()]);
      if (text === this.written) {
        onWritten();
        return undefined;
      }
      // Until the write is confirmed, a crash can leave either the old or the new file.
      this.written = undefined;
      this.keys = new Set([...this.keys, ...keys]);
      const onReplaced = (): void => {
        this.written = text;
        this.keys = keys;
        onWritten();
      };
      return { content, onReplaced };
    });
  }
}

function formatOffsets(offsets: Iterable<PartitionOffset>) {
  const entries: string[] = [];
  const keys = new Set<string>();
  for (const { topicPartition, offset } of offsets) {
    keys.add(topicPartitionKey(topicPartition));
    entries.push(`${topicPartition.topic} ${topicPartition.partition} ${offset}`);
  }
  if (entries.length > 0) entries.push(checksumEntry(entries));
  const content = CheckpointFile.format(entries);
  return { content, text: content.toString('latin1'), keys };
}
