import { max64, type Offset } from '../../common/base/int64.ts';
import { bytesText } from '../../common/base/text/bytes-text.ts';
import { type ClusterClient, failOn } from '../../common/client/cluster/cluster-client.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { FIND_KEY, FileKind, type SearchedFile } from '../../common/protocol/messages/30014-find-key.ts';
import { addKeyHits, type WantedRecords } from '../../common/record/key-search.ts';
import { counted } from '../diagnosis/counted.ts';
import { someOf } from '../diagnosis/some-of.ts';
import type { Suggest } from '../diagnosis/suggest.ts';
import { type Findings, partitionsOf, type Remainder } from './erasure-report.ts';

const REQUEST_MS = 120_000;
/** So many requests in a row may meet a change of the files, and read nothing. */
const IDLE_REQUESTS_MAX = 20;

/** The search of one broker's files. A repeated search reads only the bytes that are new. */
export class BrokerSearch {
  readonly id: number;
  /** The partitions whose active segments the next request closes. */
  closing: readonly number[] = [];
  private readonly client: ClusterClient;
  private readonly topic: string;
  private readonly wanted: WantedRecords;
  /** With the hits of all requests. */
  private files: readonly SearchedFile[] = [];
  private offlineLogDirs = 0;
  /** Why the last search has failed. */
  private problem: string | undefined = 'it has not been asked';

  constructor(client: ClusterClient, id: number, topic: string, wanted: WantedRecords) {
    this.client = client;
    this.id = id;
    this.topic = topic;
    this.wanted = wanted;
  }

  get bytes(): { readonly read: number; readonly total: number } {
    const sum = (field: 'position' | 'sizeInBytes') => this.files.reduce((all, file) => all + file[field], 0);
    return { read: sum('position'), total: sum('sizeInBytes') };
  }

  /** The journal has the records of other topics too. */
  get hasBinaryKeys(): boolean {
    return this.files.some(({ partition, hasBinaryKeys }) => partition >= 0 && hasBinaryKeys);
  }

  /** The files of `kinds` that had records of the key in the last search, unless that has failed. */
  having(...kinds: readonly number[]): SearchedFile[] {
    if (this.problem !== undefined) return [];
    return this.files.filter(({ kind, records }) => records > 0 && kinds.includes(kind));
  }

  /** The offset below which records must be deleted, so that the segments with the key leave this broker. */
  segmentsEndIn(partition: number): Offset {
    const segments = this.having(FileKind.SEGMENT).filter(each => each.partition === partition);
    return segments.reduce<Offset>((end, { endOffset }) => max64(end, endOffset), -1);
  }

  /** `address` is `undefined` if the broker is not running. A failure is in the {@link findings}. */
  async run(address: HostAndPort | undefined, onProgress: () => void): Promise<void> {
    if (address === undefined) {
      this.problem = 'it is not running. It follows its leaders when it returns';
      return;
    }
    try {
      for (let idle = 0; idle < IDLE_REQUESTS_MAX; onProgress()) {
        const { isComplete, hasRead } = await this.ask(address);
        this.problem = undefined;
        if (isComplete) return;
        idle = hasRead ? 0 : idle + 1;
      }
      this.problem = 'its files keep changing';
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.problem = PROBLEMS.get(error.code) ?? error.message;
    }
  }

  findings(nowMs: number, suggest: Suggest, isCompacted: boolean): Partial<Findings> {
    const place = `broker ${this.id}`;
    if (this.problem !== undefined) return { unchecked: [{ place, reason: this.problem }] };
    const remainder = (kind: number, detail: (files: SearchedFile[]) => string): Remainder[] => {
      const files = this.having(kind);
      if (files.length === 0) return [];
      const waits = files.map(({ expiresInMs }) => expiresInMs);
      const untilMs = waits.includes(-1) ? null : nowMs + waits.reduce((a, b) => Math.max(a, b));
      return [{ place, partitions: partitionsOf(files), untilMs, detail: detail(files) }];
    };
    const namesOf = (files: readonly SearchedFile[]): string => someOf(files.map(({ name }) => name));
    const remains = [
      ...remainder(FileKind.SEGMENT, files => {
        const records = counted(
          files.reduce((sum, { records }) => sum + records, 0),
          'record',
        );
        const end = isCompacted ? 'compaction after a tombstone' : 'retention or a deletion';
        return `${records} in its replicas, until ${end}. ${files.find(({ hold }) => hold !== null)?.hold ?? ''}`.trim();
      }),
      ...remainder(
        FileKind.PASSING,
        files => `Files that go by themselves, as a rule within a minute: ${namesOf(files)}.`,
      ),
      ...remainder(
        FileKind.KEPT,
        files =>
          `Stray replicas or set-aside files: ${namesOf(files)}. See ${suggest('odradek log-dir list', [])}`,
      ),
    ];
    const unreadable = this.files.filter(({ unreadableBytes }) => unreadableBytes > 0);
    const bytes = bytesText(unreadable.reduce((sum, { unreadableBytes }) => sum + unreadableBytes, 0));
    const unchecked = [
      ...(unreadable.length > 0 ? [`${bytes} of ${namesOf(unreadable)} are no valid batches`] : []),
      ...(this.offlineLogDirs > 0 ? ['it has an offline log directory'] : []),
    ].map(reason => ({ place, reason }));
    return {
      gone: remains.length + unchecked.length === 0 ? [place] : [],
      remains,
      unchecked,
      tombstones: this.files.some(({ partition, tombstones }) => partition >= 0 && tombstones > 0)
        ? [place]
        : [],
    };
  }

  /** Whether a file that goes by itself could not be read, as when the cleaner is writing it. */
  get isInFlux(): boolean {
    const isUnread = ({ kind, unreadableBytes }: SearchedFile) =>
      kind === FileKind.PASSING && unreadableBytes > 0;
    return this.problem === undefined && this.files.some(isUnread);
  }

  private async ask(address: HostAndPort): Promise<{ isComplete: boolean; hasRead: boolean }> {
    const what = `search the files of broker ${this.id}`;
    const body = {
      topic: this.topic,
      keys: this.wanted.keys.map(bytes => ({ bytes: Buffer.from(bytes) })),
      origins: [...this.wanted.origins],
      read: this.files.filter(({ position }) => position > 0).map(({ id, position }) => ({ id, position })),
      closedPartitions: [...this.closing],
    };
    const answer = await this.client.send(what, address, FIND_KEY, body, { timeoutMs: REQUEST_MS });
    failOn(what, answer);
    const known = new Map(this.files.map(file => [file.id, file]));
    this.closing = [];
    this.offlineLogDirs = answer.offlineLogDirs;
    this.files = answer.files.map(file =>
      file.from > 0 ? { ...file, ...addKeyHits({ ...file }, known.get(file.id)!) } : file,
    );
    return {
      isComplete: answer.isComplete,
      hasRead: answer.files.some(({ from, position }) => position > from),
    };
  }
}

const PROBLEMS: ReadonlyMap<number, string> = new Map([
  [
    Errors.UNSUPPORTED_VERSION,
    'it runs Apache Kafka or an earlier release, which can neither search its files nor compact on request',
  ],
  [
    Errors.TOPIC_AUTHORIZATION_FAILED,
    'the search of its files, and compaction on request, need Delete on the topic',
  ],
]);
