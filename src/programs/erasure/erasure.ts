import { listBackups } from '../../broker/backup/format/backup-folder.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { add64, diff64, max64, type Offset } from '../../common/base/int64.ts';
import { bytesText } from '../../common/base/text/bytes-text.ts';
import { durationText } from '../../common/base/text/time-text.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { describeTier } from '../../common/client/admin/tier.ts';
import { describeTopics, type TopicState } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../common/client/cluster/cluster-nodes.ts';
import { EARLIEST, listOffsets, REPORT_WAIT_MS } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { RecordProducer } from '../../common/client/producer/record-producer.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { FileKind } from '../../common/protocol/messages/30014-find-key.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import type { Decoders } from '../decoding/decoders.ts';
import { copyText, mirrorOf } from '../diagnosis/copies.ts';
import { counted } from '../diagnosis/counted.ts';
import { ifGiven } from '../diagnosis/refusals.ts';
import type { Suggest } from '../diagnosis/suggest.ts';
import { backupNameOf } from '../restore/rehearsal/live-backup.ts';
import type { BackupStore } from '../restore/source/restore-source.ts';
import { BrokerSearch } from './broker-search.ts';
import { findDeadLetters } from './dead-letters.ts';
import {
  type ErasureReport,
  type Findings,
  joinFindings,
  partitionsOf,
  type SoonerDeletion,
} from './erasure-report.ts';
import { findServed, type KeyQuery, type Served } from './served-records.ts';
import { doubtAbout, fixedFormsOf } from './stored-key.ts';
import { StoreSearch } from './store-search.ts';

const POLL_MS = 1_000;
const UNSEEN = [
  'clusters that mirror this topic',
  'other topics and applications that have copied the records',
  'old versions of objects in a versioned bucket',
  'snapshots of disks, removed brokers and the free blocks of file systems',
];

export interface ErasureRequest extends KeyQuery {
  readonly client: ClusterClient;
  readonly decoders: Decoders;
  /** Whether the decoders were given a registry, schemas or the formats of topics. */
  readonly hasSchemas: boolean;
  readonly store: BackupStore | undefined;
  /** The operands of the command. */
  readonly operands: readonly string[];
  readonly executes: boolean;
  /** The longest wait for compaction. */
  readonly waitMs: number;
  readonly suggest: Suggest;
  /** Called often. */
  onProgress(text: string): void;
}

/** One run of `odradek topic erase`. */
export class Erasure {
  private readonly request: ErasureRequest;
  private readonly topic: TopicState;
  private readonly config: ReadonlyMap<string, string>;
  private readonly isCompacted: boolean;
  private readonly keys: readonly Buffer[];
  private readonly found: Served;
  private readonly brokers = new Map<number, BrokerSearch>();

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
    const { request, topic, isCompacted, found } = this;
    const { client, decoders, executes, suggest, onProgress } = request;
    const written = executes && isCompacted ? await this.writeTombstones() : [];
    await this.searchBrokers();
    if (executes) await this.closeAndWait(written);
    const served = executes && isCompacted ? await searchLeaders(request) : found;
    const logStarts = await this.logStarts();
    const { findings: ofStore, search } = await this.searchStore();
    const nowMs = client.runtime.clock.wallMs();
    const findings = joinFindings([
      this.findingsOf(served, nowMs),
      ...[...this.brokers.values()]
        .sort((a, b) => a.id - b.id)
        .map(each => each.findings(nowMs, suggest, isCompacted)),
      ofStore,
      this.otherForms(search),
      await findDeadLetters(client, decoders, request, {
        suggest,
        onProgress: name => onProgress(`Searching ${name}`),
      }),
    ]);
    return {
      topic: topic.name,
      keys: this.keys.map(key => key.toString('hex')),
      isCompacted,
      isGone: findings.remains.length + findings.unchecked.length === 0,
      found: found.partitions,
      written,
      ...findings,
      deletions: isCompacted ? [] : this.deletionsOf(served, logStarts, search?.segmentEnds),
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

  /** Asks every registered broker, since one without a replica may have a stray one. */
  private async searchBrokers(): Promise<void> {
    const { client, onProgress } = this.request;
    const running = await client.brokers();
    const registered =
      (await ifGiven(describeCluster(client, { withFenced: true })))?.brokers.map(({ id }) => id) ?? [];
    for (const id of [
      ...running.keys(),
      ...registered,
      ...this.topic.partitions.flatMap(({ replicas }) => replicas),
    ])
      this.brokers.getOrInsertComputed(id, () => new BrokerSearch(client, id, this.topic.name, this.keys));
    const all = [...this.brokers.values()];
    const total = (field: 'read' | 'total') =>
      bytesText(all.reduce((sum, { bytes }) => sum + bytes[field], 0));
    const report = () => onProgress(`Searched ${total('read')} of ${total('total')} on the brokers' disks`);
    await Promise.all(all.map(each => each.run(running.get(each.id), report)));
  }

  /** Closes the segments with the key, so that they can be compacted, or deleted at a known cost. */
  private async closeAndWait(written: ErasureReport['written']): Promise<void> {
    const { client, waitMs, onProgress } = this.request;
    const { clock } = client.runtime;
    const having = (...kinds: number[]) =>
      [...this.brokers.values()].filter(each => each.having(...kinds).length > 0);
    const partitions = partitionsOf([
      ...written,
      ...having(FileKind.SEGMENT).flatMap(each => each.having(FileKind.SEGMENT)),
    ]);
    for (const each of this.brokers.values()) each.closing = partitions;
    const startMs = clock.monotonicMs();
    if (partitions.length > 0) await this.searchBrokers();
    // Without a tombstone, or while it is too young, compaction leaves the records.
    const mayCompact =
      this.isCompacted && (written.length === 0 || Number(this.config.get('min.compaction.lag.ms')) < waitMs);
    const kinds = mayCompact ? [FileKind.SEGMENT, FileKind.PASSING] : [FileKind.PASSING];
    for (; clock.monotonicMs() - startMs < waitMs; await this.searchBrokers()) {
      const waiting = having(...kinds);
      if (waiting.length === 0 && ![...this.brokers.values()].some(({ isInFlux }) => isInFlux)) return;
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

  private async searchStore(): Promise<{ findings: Partial<Findings>; search?: StoreSearch }> {
    const { client, store, topic: name, onProgress } = this.request;
    const tiers = (await ifGiven(describeTier(client, name)))?.flatMap(({ state }) => state ?? []) ?? [];
    const own = tiers.filter(({ noTierReason }) => noTierReason === null);
    const unchecked = (reason: string) => ({ findings: { unchecked: [{ place: 'the store', reason }] } });
    if (store === undefined) {
      if (tiers.length > 0 && own.length === 0) return { findings: {} };
      return unchecked(
        "name a broker's configuration file after the topic, to search the tier and the backup",
      );
    }
    const other = own.find(each => each.store !== '' && each.store !== store.segments.objects.name);
    if (other !== undefined && !(await isOwnStore(client, store)))
      return unchecked(`the file names ${store.segments.objects.name}, and the brokers use ${other.store}`);
    const search = new StoreSearch(store, {
      topic: this.topic,
      keys: this.keys,
      onProgress: bytes => onProgress(`Searched ${bytesText(bytes)} of the store`),
    });
    return { findings: await search.run(), search };
  }

  /** Only readable records show how an encoded key is stored, so the advice names the bytes for later runs. */
  private otherForms(store: StoreSearch | undefined): Partial<Findings> {
    const { request, found } = this;
    const hasBinaryKeys = [store, ...this.brokers.values()].some(each => each?.hasBinaryKeys);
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
    const segments = [...this.brokers.values()].flatMap(each => each.having(FileKind.SEGMENT));
    const times = served.map(({ partition, lastOffset, lastTimestamp }) => {
      const known = segments.filter(each => each.partition === partition && each.lastOffset >= lastOffset);
      if (known.length > 0) return nowMs + Math.max(...known.map(({ expiresInMs }) => expiresInMs));
      // A segment expires with its newest record.
      return lastTimestamp + numberOf('segment.ms') + numberOf('retention.ms');
    });
    return times.reduce((a, b) => Math.max(a, b), nowMs);
  }

  private deletionsOf(
    served: Served,
    logStarts: ReadonlyMap<number, Offset>,
    remoteEnds: ReadonlyMap<number, Offset> | undefined,
  ): SoonerDeletion[] {
    return [...logStarts].flatMap(([partition, start]) => {
      const { records = 0, lastOffset = -1 } =
        served.partitions.find(each => each.partition === partition) ?? {};
      const servedEnd = add64(lastOffset, 1);
      const ends = Array.from(this.brokers.values(), each => each.segmentsEndIn(partition));
      const storedEnd = ends.reduce(max64, remoteEnds?.get(partition) ?? -1);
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

/** A directory may be mounted at another path here. The store is the brokers' if it has their backup. */
async function isOwnStore(client: ClusterClient, { segments, root }: BackupStore): Promise<boolean> {
  return (await listBackups(segments.objects, root, await backupNameOf(client))).size > 0;
}
