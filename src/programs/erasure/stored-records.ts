import { listBackups } from '../../broker/backup/format/backup-folder.ts';
import { bytesText } from '../../common/base/text/bytes-text.ts';
import { describeTier } from '../../common/client/admin/tier.ts';
import type { TopicState } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../common/client/cluster/cluster-nodes.ts';
import type { WantedRecords } from '../../common/record/key-search.ts';
import { ifGiven } from '../diagnosis/refusals.ts';
import type { Suggest } from '../diagnosis/suggest.ts';
import { backupNameOf } from '../restore/rehearsal/live-backup.ts';
import type { BackupStore } from '../restore/source/restore-source.ts';
import { BrokerSearch } from './broker-search.ts';
import { type Findings, joinFindings } from './erasure-report.ts';
import { StoreSearch } from './store-search.ts';

/** The cluster and the store that an erasure searches. */
export interface ErasurePlaces {
  readonly client: ClusterClient;
  readonly store: BackupStore | undefined;
  readonly suggest: Suggest;
  /** Called often. */
  onProgress(text: string): void;
}

/** The search for records of one topic in the files of all brokers and in the store, whether they are served or not. */
export class StoredRecords {
  private readonly places: ErasurePlaces;
  private readonly topic: TopicState;
  private readonly wanted: WantedRecords;
  private readonly byBroker = new Map<number, BrokerSearch>();
  private storeSearch: StoreSearch | undefined;
  private ofStore: Partial<Findings> = {};

  constructor(places: ErasurePlaces, topic: TopicState, wanted: WantedRecords) {
    this.places = places;
    this.topic = topic;
    this.wanted = wanted;
  }

  /** In the order of their ids. */
  get brokers(): BrokerSearch[] {
    return [...this.byBroker.values()].sort((a, b) => a.id - b.id);
  }

  /** See {@link StoreSearch.segmentEnds}. */
  get remoteEnds(): StoreSearch['segmentEnds'] | undefined {
    return this.storeSearch?.segmentEnds;
  }

  get hasBinaryKeys(): boolean {
    return [this.storeSearch, ...this.brokers].some(each => each?.hasBinaryKeys);
  }

  /** Call it after {@link searchBrokers} and {@link searchStore}. */
  findings(nowMs: number, isCompacted: boolean): Findings {
    const ofBrokers = this.brokers.map(each => each.findings(nowMs, this.places.suggest, isCompacted));
    return joinFindings([...ofBrokers, this.ofStore]);
  }

  /** Asks every registered broker, since one without a replica may have a stray one. It may be repeated. */
  async searchBrokers(): Promise<void> {
    const { topic, wanted } = this;
    const { client, onProgress } = this.places;
    const [running, cluster] = await Promise.all([
      client.brokers(),
      ifGiven(describeCluster(client, { withFenced: true })),
    ]);
    for (const id of [
      ...running.keys(),
      ...(cluster?.brokers.map(({ id }) => id) ?? []),
      ...topic.partitions.flatMap(({ replicas }) => replicas),
    ])
      this.byBroker.getOrInsertComputed(id, () => new BrokerSearch(client, id, topic.name, wanted));
    const all = this.brokers;
    const total = (field: 'read' | 'total') =>
      bytesText(all.reduce((sum, { bytes }) => sum + bytes[field], 0));
    const report = () =>
      onProgress(`Searched ${total('read')} of ${total('total')} of ${topic.name} on the brokers' disks`);
    await Promise.all(all.map(each => each.run(running.get(each.id), report)));
  }

  async searchStore(): Promise<void> {
    this.ofStore = await this.findInStore();
  }

  private async findInStore(): Promise<Partial<Findings>> {
    const { topic, wanted } = this;
    const { client, store, onProgress } = this.places;
    const tiers =
      (await ifGiven(describeTier(client, topic.name)))?.flatMap(({ state }) => state ?? []) ?? [];
    const own = tiers.filter(({ noTierReason }) => noTierReason === null);
    const unchecked = (reason: string) => ({ unchecked: [{ place: 'the store', reason }] });
    if (store === undefined) {
      if (tiers.length > 0 && own.length === 0) return {};
      return unchecked(
        "name a broker's configuration file after the topic, to search the tier and the backup",
      );
    }
    const other = own.find(each => each.store !== '' && each.store !== store.segments.objects.name);
    if (other !== undefined && !(await isOwnStore(client, store)))
      return unchecked(`the file names ${store.segments.objects.name}, and the brokers use ${other.store}`);
    this.storeSearch = new StoreSearch(store, {
      topic,
      wanted,
      onProgress: bytes => onProgress(`Searched ${bytesText(bytes)} of the store for ${topic.name}`),
    });
    return await this.storeSearch.run();
  }
}

/** A directory may be mounted at another path here. The store is the brokers' if it has their backup. */
async function isOwnStore(client: ClusterClient, { segments, root }: BackupStore): Promise<boolean> {
  return (await listBackups(segments.objects, root, await backupNameOf(client))).size > 0;
}
