import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { add64, diff64, max64, type Offset } from '../../common/base/int64.ts';
import { durationText } from '../../common/base/text/time-text.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { describeTopics, type TopicState } from '../../common/client/admin/topics.ts';
import { EARLIEST, listOffsets, REPORT_WAIT_MS } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { RecordProducer } from '../../common/client/producer/record-producer.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { FileKind } from '../../common/protocol/messages/30014-find-key.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import { copyText, mirrorOf } from '../diagnosis/copies.ts';
import { counted } from '../diagnosis/counted.ts';
import { findDeadLetters, type LetterRequest } from './dead-letters.ts';
import {
  type ErasureReport,
  type Findings,
  joinFindings,
  partitionsOf,
  type SoonerDeletion,
} from './erasure-report.ts';
import { findServed, type Served } from './served-records.ts';
import { doubtAbout, fixedFormsOf } from './stored-key.ts';
import { StoredRecords } from './stored-records.ts';

const POLL_MS = 1_000;
const UNSEEN = [
  'clusters that mirror this topic',
  'other topics and applications that have copied the records',
  'dead-letter topics that were deleted, and are still in the backup',
  'old versions of objects in a versioned bucket',
  'snapshots of disks, removed brokers and the free blocks of file systems',
];

export interface ErasureRequest extends LetterRequest {
  /** Whether the decoders were given a registry, schemas or the formats of topics. */
  readonly hasSchemas: boolean;
  readonly executes: boolean;
  /** The longest wait for compaction. */
  readonly waitMs: number;
}

/** One run of `odradek topic erase`. */
export class Erasure {
  private readonly request: ErasureRequest;
  private readonly topic: TopicState;
  private readonly config: ReadonlyMap<string, string>;
  private readonly isCompacted: boolean;
  private readonly keys: readonly Buffer[];
  private readonly found: Served;
  private readonly stored: StoredRecords;

  private constructor(
    request: ErasureRequest,
    topic: TopicState,
    config: Map<string, string>,
    found: Served,
  ) {
    this.request = request;
    this.topic = topic;
    this.config = config;
    this.found = found;
    this.isCompacted = config.get('cleanup.policy')?.includes('compact') === true;
    const given = fixedFormsOf(request) ?? [Buffer.from(request.key)];
    const forms = new Set([...given.map(each => each.toString('hex')), ...found.forms.keys()]);
    this.keys = Array.from(forms, digits => Buffer.from(digits, 'hex'));
    this.stored = new StoredRecords(request, topic, { keys: this.keys, origins: [] });
  }

  /** Rejects with `ToolError` and `KafkaError`. */
  static async run(request: ErasureRequest): Promise<ErasureReport> {
    const { client, topic: name } = request;
    const topic = (await describeTopics(client, [name]))[0]!;
    if (
      request.executes &&
      (topic.isInternal || [InternalTopic.REMOTE_LOG_METADATA, SCHEMAS_TOPIC].includes(name))
    )
      throw new ToolError(`The cluster keeps its own state in ${name}, so no key can be erased there.`);
    const entries = (await describeConfigs(client, ConfigType.topic, [name])).get(name) ?? [];
    const config = new Map(entries.map(each => [each.name, each.value?.trim().toLowerCase() ?? '']));
    return await new Erasure(request, topic, config, await searchLeaders(request)).run();
  }

  private async run(): Promise<ErasureReport> {
    const { request, topic, isCompacted, found, stored } = this;
    const { client, executes } = request;
    const written = executes && isCompacted ? await this.writeTombstones() : [];
    await stored.searchBrokers();
    if (executes) await this.closeAndWait(written);
    const served = executes && isCompacted ? await searchLeaders(request) : found;
    const logStarts = await this.logStarts();
    await stored.searchStore();
    const nowMs = client.runtime.clock.wallMs();
    const letters = await findDeadLetters(request, this.keys);
    const findings = joinFindings([
      this.findingsOf(served, nowMs),
      stored.findings(nowMs, isCompacted),
      this.otherForms(stored.hasBinaryKeys || letters.hasBinaryKeys),
      letters.findings,
    ]);
    return {
      topic: topic.name,
      keys: this.keys.map(key => key.toString('hex')),
      isCompacted,
      isGone: findings.remains.length + findings.unchecked.length === 0,
      found: found.partitions,
      written,
      ...findings,
      deletions: isCompacted ? [] : this.deletionsOf(served, logStarts),
      unseen: UNSEEN,
    };
  }

  /** A mirror's copy takes its tombstones from its source. */
  private async writeTombstones(): Promise<ErasureReport['written']> {
    const { client, topic } = this.request;
    const timestamp = client.runtime.clock.wallMs();
    const records = [...this.found.forms].flatMap(([digits, { partitions }]) =>
      Array.from(partitions, partition => ({
        partition,
        timestamp,
        key: Buffer.from(digits, 'hex'),
        value: null,
      })),
    );
    if (records.length === 0) return [];
    const mirror = await mirrorOf(client, topic);
    if (mirror !== undefined && this.found.hasLiveValue) throw new ToolError(copyText(topic, mirror));
    if (mirror !== undefined) return [];
    const batches = await new RecordProducer(client, topic).send(records);
    return batches.map(({ partition, firstOffset }) => ({ partition, offset: firstOffset }));
  }

  /** Closes the segments with the key, so that they can be compacted, or deleted at a known cost. */
  private async closeAndWait(written: ErasureReport['written']): Promise<void> {
    const { client, waitMs, onProgress } = this.request;
    const { clock } = client.runtime;
    const having = (...kinds: number[]) =>
      this.stored.brokers.filter(each => each.having(...kinds).length > 0);
    const partitions = partitionsOf([
      ...written,
      ...having(FileKind.SEGMENT).flatMap(each => each.having(FileKind.SEGMENT)),
    ]);
    for (const each of this.stored.brokers) each.closing = partitions;
    const startMs = clock.monotonicMs();
    if (partitions.length > 0) await this.stored.searchBrokers();
    // Without a tombstone, or while it is too young, compaction leaves the records.
    const mayCompact =
      this.isCompacted && (written.length === 0 || Number(this.config.get('min.compaction.lag.ms')) < waitMs);
    const kinds = mayCompact ? [FileKind.SEGMENT, FileKind.PASSING] : [FileKind.PASSING];
    for (; clock.monotonicMs() - startMs < waitMs; await this.stored.searchBrokers()) {
      const waiting = having(...kinds);
      if (waiting.length === 0 && !this.stored.brokers.some(({ isInFlux }) => isInFlux)) return;
      const segments = mayCompact ? waiting.flatMap(each => each.having(FileKind.SEGMENT)) : [];
      const what = segments.length > 0 ? 'compaction' : 'the removal of old files (file.delete.delay.ms)';
      const hold = segments.find(each => each.hold !== null)?.hold ?? '';
      const waited = durationText(clock.monotonicMs() - startMs);
      onProgress(
        `Waiting for ${what} on ${counted(waiting.length, 'broker')}, for ${waited} now. ${hold}`.trim(),
      );
      await client.pause(POLL_MS);
    }
  }

  private async logStarts(): Promise<Map<number, Offset>> {
    const { name: topic, partitions } = this.topic;
    const queries = partitions.map(({ partition }) => ({ topic, partition, timestamp: EARLIEST }));
    const found = await listOffsets(this.request.client, queries, { waitMs: REPORT_WAIT_MS });
    return new Map(
      queries.flatMap(({ partition }) => {
        const answer = found.get(partitionKey(topic, partition))!;
        return answer instanceof KafkaError ? [] : [[partition, answer.offset]];
      }),
    );
  }

  /** Only readable records show how an encoded key is stored, so the advice names the bytes for later runs. */
  private otherForms(hasBinaryKeys: boolean): Partial<Findings> {
    const { request, found } = this;
    const doubt = doubtAbout(request, { hasSchemas: request.hasSchemas, hasBinaryKeys });
    if (doubt === undefined) return {};
    const commands = Array.from(found.forms.keys(), key =>
      request.suggest('odradek topic erase', request.operands, { key, 'key-format': 'hex' }),
    );
    const advice =
      commands.length > 0
        ? `Confirm each form that was found: ${commands.join(' ; ')}`
        : 'Say how the key is stored, with --key-format text, hex, int16, int32, int64, float, double or uuid';
    return { unchecked: [{ place: 'other stored forms of the key', reason: `${doubt}. ${advice}` }] };
  }

  private findingsOf({ partitions, problems }: Served, nowMs: number): Partial<Findings> {
    const place = 'what consumers can read';
    const unchecked = problems.map(reason => ({ place, reason }));
    if (partitions.length === 0) return { unchecked, gone: problems.length === 0 ? [place] : [] };
    const records = counted(
      partitions.reduce((sum, each) => sum + each.records, 0),
      'record',
    );
    const end = this.isCompacted ? 'compaction after a tombstone' : 'retention or a deletion';
    const untilMs = this.untilMsOf(partitions, nowMs);
    return {
      unchecked,
      remains: [
        { place, partitions: partitionsOf(partitions), untilMs, detail: `${records}, until ${end}.` },
      ],
    };
  }

  /** When the records stop being served without further action. */
  private untilMsOf(served: Served['partitions'], nowMs: number): number | null {
    const numberOf = (key: string): number => Number(this.config.get(key));
    if (this.isCompacted) {
      const lagMs = numberOf('min.compaction.lag.ms');
      return this.request.executes && lagMs > 0 ? nowMs + lagMs : null;
    }
    if (!(numberOf('retention.ms') >= 0)) return null;
    const segments = this.stored.brokers.flatMap(each => each.having(FileKind.SEGMENT));
    const times = served.map(({ partition, lastOffset, lastTimestamp }) => {
      const known = segments.filter(each => each.partition === partition && each.lastOffset >= lastOffset);
      if (known.length > 0) return nowMs + Math.max(...known.map(({ expiresInMs }) => expiresInMs));
      // A segment expires with its newest record.
      return lastTimestamp + numberOf('segment.ms') + numberOf('retention.ms');
    });
    return times.reduce((a, b) => Math.max(a, b), nowMs);
  }

  private deletionsOf(served: Served, logStarts: ReadonlyMap<number, Offset>): SoonerDeletion[] {
    return [...logStarts].flatMap(([partition, start]) => {
      const { records = 0, lastOffset = -1 } =
        served.partitions.find(each => each.partition === partition) ?? {};
      const servedEnd = add64(lastOffset, 1);
      const ends = this.stored.brokers.map(each => each.segmentsEndIn(partition));
      const storedEnd = ends.reduce(max64, this.stored.remoteEnds?.get(partition) ?? -1);
      const deletion = (before: Offset, ends: SoonerDeletion['ends']): SoonerDeletion => {
        const options = { before: `${partition}:${before}`, execute: true } as const;
        const command = this.request.suggest('odradek topic empty', [this.topic.name], options);
        return { partition, before, otherOffsets: diff64(before, start) - records, ends, command };
      };
      return [
        ...(servedEnd > start && servedEnd !== storedEnd ? [deletion(servedEnd, 'served')] : []),
        ...(storedEnd > start && storedEnd >= servedEnd ? [deletion(storedEnd, 'stored')] : []),
      ];
    });
  }
}

function searchLeaders(request: ErasureRequest): Promise<Served> {
  const { client, decoders, topic, key, keyFormat, onProgress } = request;
  return findServed(client, decoders, { topic, key, keyFormat }, ({ readOffsets, totalOffsets }) =>
    onProgress(`Searched ${readOffsets} of ${counted(totalOffsets, 'offset')} of ${topic}`),
  );
}
