import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { ReplacedFile } from './replaced-file.ts';
import { type TopicPartition, topicPartitionKey } from '../format/topic-partition.ts';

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

/**
 * No topic can have these names. Earlier releases write `#crc32c`. If they found it, they would take the file for their
 * own, and report the first segments as lost.
 */
const CHECKSUM_ENTRY = /^#(?:checksum|crc32c) \d+ (.*)/s;

/** Lines are gathered in a string of about this length before they are encoded. */
const CHUNK_LENGTH = 16 * 1024;

/** The indexes of partitions by their topic. */
type Partitions = Map<string, Set<number>>;

function addTo(partitions: Partitions, { topic, partition }: TopicPartition): void {
  if (partitions.get(topic)?.add(partition) === undefined) partitions.set(topic, new Set([partition]));
}

/** Gives a checkpoint one entry. */
export type AddOffset = (topicPartition: TopicPartition, offset: Offset) => void;

/**
 * A checkpoint file with one offset for each partition. An entry is `topic partition offset`. The last one is
 * `#checksum <hash of the path> <CRC-32C of the other entries>`. Apache Kafka and earlier releases take it for a
 * partition that they do not have. Kafka's cleaner fails if two log directories name the same one.
 */
export class OffsetCheckpointFile {
  readonly path: string;
  private readonly disk: Disk;
  private readonly isOptional: boolean;
  private readonly file: ReplacedFile;
  private written: Buffer | undefined;
  /** The partitions that the file may name after a crash. */
  private named: Partitions = new Map();
  private readonly kept = new Map<string, PartitionOffset>();

  /** An optional file is not created without entries. */
  constructor(disk: Disk, path: string, { isOptional = false } = {}) {
    this.isOptional = isOptional;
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
    const checksum = CHECKSUM_ENTRY.exec(lines.at(-1) ?? '')?.[1];
    if (checksum !== undefined) lines.pop();
    if (checksum !== undefined && checksum !== `${crc32c(Buffer.from([...lines, ''].join('\n')))}`)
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
      const topicPartition = { topic, partition: Number(partition) };
      entries.push([topicPartitionKey(topicPartition), offset]);
      addTo(this.named, topicPartition);
    }
    return entries;
  }

  /** Adds this entry to every later write. For a partition whose log is not loaded. */
  keep(entry: PartitionOffset): void {
    this.kept.set(`${topicPartitionKey(entry.topicPartition)} ${entry.offset}`, entry);
  }

  /** Whether the file has an entry for the partition, or a write that is under way gives it one. */
  names({ topic, partition }: TopicPartition): boolean {
    return this.named.get(topic)?.has(partition) === true;
  }

  /**
   * Replaces the file with the offsets that `collect` adds once the previous write is done; skips the write if they are
   * the same. Resolves when the file is on disk and `onWritten` was called. See {@link ReplacedFile.replace}.
   */
  write(collect: (add: AddOffset) => Promise<void>, onWritten: () => void = () => {}): Promise<void> {
    return this.file.replace(async () => {
      const named: Partitions = new Map();
      const chunks: Buffer[] = [];
      let [text, count] = ['', 0];
      const add: AddOffset = (topicPartition, offset) => {
        addTo(named, topicPartition);
        // Until the write is confirmed, a crash can leave either the old or the new file.
        addTo(this.named, topicPartition);
        count++;
        text += `${topicPartition.topic} ${topicPartition.partition} ${offset}\n`;
        if (text.length < CHUNK_LENGTH) return;
        chunks.push(Buffer.from(text));
        text = '';
      };
      await collect(add);
      for (const { topicPartition, offset } of this.kept.values()) add(topicPartition, offset);
      const content = withChecksum(Buffer.concat([...chunks, Buffer.from(text)]), count, this.path);
      if (this.written?.equals(content) || (this.isOptional && this.named.size === 0)) {
        onWritten();
        return undefined;
      }
      this.written = undefined;
      const onReplaced = (): void => {
        this.written = content;
        this.named = named;
        onWritten();
      };
      return { content, onReplaced };
    });
  }
}

function withChecksum(lines: Buffer, count: number, path: string): Buffer {
  if (count === 0) return CheckpointFile.format([]);
  const entry = `#checksum ${crc32c(Buffer.from(path)) >>> 1} ${crc32c(lines)}\n`;
  return Buffer.concat([Buffer.from(`0\n${count + 1}\n`), lines, Buffer.from(entry)]);
}
