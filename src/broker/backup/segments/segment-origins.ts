import type { Uuid } from '../../../common/base/uuid.ts';
import { REPLACES_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { clusterIdInKeys } from '../../tiered/layout/deletion-notes.ts';
import type { Origins } from '../../tiered/manager/tier-context.ts';
import { holderOf, OwnerRecords } from '../../tiered/owner/owner-records.ts';
import type { TopicIdPartition } from '../../tiered/remote-segment.ts';
import type { ObjectStore } from '../../tiered/store/object-store.ts';
import { BackupFolder, type BackupState, listBackups } from '../format/backup-folder.ts';
import { entryKey } from '../format/backup-format.ts';

/** The partitions of a lost catalog ask one after the other. They share one reading of the backups for this time. */
const SHARED_MS = 2_000;

export interface SegmentOriginsOptions {
  readonly clock: Clock;
  readonly objects: ObjectStore;
  readonly keyPrefix: string;
  /** The prefix of the keys of all backups. */
  readonly root: string;
  readonly clusterId: string;
  metadata(): MetadataImage;
  pause(): Promise<void>;
}

/** Tells from the backups and the claims in the store which remote segments are this cluster's. It needs no key. */
export class SegmentOrigins {
  private readonly options: SegmentOriginsOptions;
  private readonly records: OwnerRecords;
  private shared: { readonly states: Promise<Map<string, BackupState>>; untilMs: number } | undefined;

  constructor(options: SegmentOriginsOptions) {
    this.options = options;
    this.records = new OwnerRecords(options.objects, options.keyPrefix);
  }

  /** Rejects with `StoreError`. */
  async of(partition: TopicIdPartition): Promise<Origins> {
    const { clusterId, metadata } = this.options;
    const claims = (await this.records.list()).claims.filter(({ holder }) => holder !== holderOf(clusterId));
    let hasRelatives = (await this.records.ruling(claims, () => [partition.topicId])) !== undefined;
    const source = metadata().configs.defaultBroker().get(REPLACES_KEY);
    const ownIds = new Set<Uuid>();
    for (const [name, { entries, corrupt }] of await this.states()) {
      const entry = entries.get(entryKey(partition));
      const isOwn = name.startsWith(`${clusterIdInKeys(clusterId)}.`);
      if (!isOwn) hasRelatives ||= entry !== undefined || corrupt.length > 0;
      // In the leader epochs that a restored log shares with its source, only transaction markers can differ.
      if (isOwn || (name === source && entry?.isTransactional === false))
        for (const id of entry?.segmentIds ?? []) ownIds.add(id);
    }
    return { hasRelatives, ownIds };
  }

  /** The newest state of each backup, by its name. */
  private states(): Promise<Map<string, BackupState>> {
    const { clock } = this.options;
    if (this.shared !== undefined && clock.monotonicMs() < this.shared.untilMs) return this.shared.states;
    const shared = { states: this.read(), untilMs: Infinity };
    shared.states.then(
      () => (shared.untilMs = clock.monotonicMs() + SHARED_MS),
      () => (shared.untilMs = -Infinity),
    );
    this.shared = shared;
    return shared.states;
  }

  private async read(): Promise<Map<string, BackupState>> {
    const { objects, root, pause } = this.options;
    const states = new Map<string, BackupState>();
    for (const name of (await listBackups(objects, root)).keys()) {
      const folder = new BackupFolder(objects, root, name);
      states.set(name, await folder.readState(await folder.listManifests(), pause));
    }
    return states;
  }
}
