import { clusterIdInKeys } from '../../tiered/layout/deletion-notes.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { TierConfig } from '../../../common/config/tier/tier-config.ts';
import { backupPrefixOf } from '../../tiered/layout/open-segment-store.ts';
import { type ObjectStore, StoreError } from '../../tiered/store/object-store.ts';
import {
  decodeManifest,
  entryKey,
  isObjectName,
  type Manifest,
  OBJECT_MAX_BYTES,
  type PartitionEntry,
  type Piece,
} from './backup-format.ts';
import { chooseState } from './point-choice.ts';
import {
  type Ceiling,
  decodePoint,
  encodePoint,
  PINS,
  type Pin,
  POINT_MAX_BYTES,
  POINTS,
  type Point,
  type PointContent,
  parsePins,
  parsePoints,
} from './point-format.ts';

const MANIFESTS = 'manifests/';
const OBJECTS = 'objects/';

/** An object in the folder of a backup. */
export interface BackupObject {
  readonly key: string;
  readonly name: string;
  readonly sizeInBytes: number;
  readonly brokerId: number;
  /** Grows with each attempt of that broker to make a backup. */
  readonly round: number;
  /** For a manifest, the time of its round; `undefined` for other objects. */
  readonly capturedMs: number | undefined;
}

/** The manifests of a backup at one time. */
export interface BackupState {
  /** For each broker, its newest manifest that can be read. */
  readonly manifests: readonly (Manifest & { readonly object: BackupObject })[];
  /** For each partition, the entry of its latest leader, by {@link entryKey}. */
  readonly entries: ReadonlyMap<string, PartitionEntry>;
  /** A sentence for each newer manifest that cannot be read. */
  readonly corrupt: readonly string[];
}

/** A state of a backup, and all objects of its folder. */
export interface BackupSurvey extends BackupState {
  readonly objects: readonly BackupObject[];
  /** The ceilings of the pin, if the state is a pinned one. */
  readonly ceilings?: readonly Ceiling[];
}

/**
 * The name of a cluster's backup. The cluster id alone would not do: a cluster that is formatted again with its old id
 * would replace the only copy of its data by an empty backup. `catalogId` is the topic id of `__remote_log_metadata`.
 */
export function backupName(clusterId: string, catalogId: Uuid): string {
  return `${clusterIdInKeys(clusterId)}.${catalogId}`;
}

/** The start of the keys of all backups in a store. */
export function backupRootOf(tier: TierConfig): string {
  return `${backupPrefixOf(tier)}backup/`;
}

/** The names of the backups under `root` that begin with `start`, each with the time of its newest manifest. */
export async function listBackups(
  store: ObjectStore,
  root: string,
  start = '',
): Promise<Map<string, number>> {
  const backups = new Map<string, number>();
  for (const { key } of await store.list(root + start)) {
    const [, name, time] =
      /^([\w-]+\.[\w-]{22})\/manifests\/\d+-\d+-(\d{1,15})$/.exec(key.slice(root.length)) ?? [];
    if (name !== undefined) backups.set(name, Math.max(backups.get(name) ?? 0, Number(time)));
  }
  return backups;
}

/**
 * The objects of one cluster's backup. No object is ever replaced.
 *
 *     <root><name>/manifests/<broker>-<round>-<time>    written last in a round
 *     <root><name>/objects/<broker>-<round>-<serial>    records, or the metadata
 *     <root><name>/points/, <root><name>/pins/          see point-format.ts
 */
export class BackupFolder {
  readonly store: ObjectStore;
  readonly name: string;
  readonly root: string;
  private readonly prefix: string;
  /** The contents of the points that were read, by key. */
  private readonly contents = new Map<string, PointContent>();

  constructor(store: ObjectStore, root: string, name: string) {
    this.store = store;
    this.name = name;
    this.root = root;
    this.prefix = `${root}${name}/`;
  }

  /** Another backup in the same store. */
  sibling(name: string): BackupFolder {
    return new BackupFolder(this.store, this.root, name);
  }

  objectKey(name: string): string {
    return this.prefix + OBJECTS + name;
  }

  manifestKey(name: string): string {
    return this.prefix + MANIFESTS + name;
  }

  /** The store and the key, for messages. */
  placeOf(key: string): string {
    return `${this.store.name}/${key}`;
  }

  /** Newest round first. */
  async listManifests(): Promise<BackupObject[]> {
    return (await this.list(MANIFESTS)).sort((a, b) => b.round - a.round || a.brokerId - b.brokerId);
  }

  /** The objects with records or metadata. */
  listObjects(pause?: () => Promise<void>): Promise<BackupObject[]> {
    return this.list(OBJECTS, pause);
  }

  async listPoints(): Promise<ReturnType<typeof parsePoints>> {
    const keys = new Set((await this.store.list(this.prefix + POINTS)).map(({ key }) => key));
    for (const key of this.contents.keys()) if (!keys.has(key)) this.contents.delete(key);
    return parsePoints([...keys]);
  }

  /** The oldest first. */
  async listPins(): Promise<Pin[]> {
    return parsePins((await this.store.list(this.prefix + PINS)).map(({ key }) => key));
  }

  /** Resolves with `undefined` if the point is corrupt or missing. */
  async readPoint({ key }: Point | Pin): Promise<PointContent | undefined> {
    try {
      const content = this.contents.get(key) ?? decodePoint(await this.store.get(key, POINT_MAX_BYTES));
      this.contents.set(key, content);
      return content;
    } catch (error) {
      if (!isCorruption(error)) throw error;
      return undefined;
    }
  }

  /** `name` begins with the folder of points or of pins. Resolves with the key. */
  async putPoint(name: string, content: PointContent): Promise<string> {
    await this.store.put(this.prefix + name, encodePoint(content));
    return this.prefix + name;
  }

  /** Returns the batches of a piece. Rejects with `StoreError`, also if their checksum is wrong. */
  async readPiece({ object, position, sizeInBytes, crc }: Piece): Promise<Buffer> {
    const key = this.objectKey(object);
    const bytes = Buffer.allocUnsafeSlow(sizeInBytes);
    await this.store.readRange(key, position, bytes);
    if (crc32c(bytes) !== crc) throw new StoreError('corrupt', `${this.placeOf(key)} is corrupt`);
    return bytes;
  }

  /** Removes the whole backup. The manifests go first, so that no restore takes what is left for a backup. */
  async removeAll({ objects }: BackupSurvey): Promise<void> {
    const manifests = objects.filter(({ capturedMs }) => capturedMs !== undefined);
    if (manifests.length > 0) await this.store.remove(manifests.map(({ key }) => key).reverse());
    await this.store.removeAll(this.prefix);
  }

  /**
   * Reads the newest state of the backup, or the newest whole one up to `untilMs`. A broker gives a `pause` for its event
   * loop. Rejects with `StoreError`, and with `ToolError` if the backup does not go back that far.
   */
  async survey(pause = async (): Promise<void> => {}, untilMs = Infinity): Promise<BackupSurvey> {
    // In this order, the list of objects has all that the listed manifests need.
    const listed = await this.listManifests();
    const objects = listed.concat(await this.listObjects(pause));
    if (untilMs === Infinity) return { ...(await this.readState(listed, pause)), objects };
    const { points } = await this.listPoints();
    const facts = { backup: this.name, manifests: listed, points, pins: await this.listPins() };
    const {
      manifests,
      missing,
      ceilings = [],
    } = await chooseState({ ...facts, read: each => this.readPoint(each) }, untilMs);
    const state = await this.readState(manifests, pause, ceilings);
    const corrupt = missing.map(name => `${this.placeOf(this.manifestKey(name))} is missing`);
    return { ...state, objects, ceilings, corrupt: [...corrupt, ...state.corrupt] };
  }

  /** Reads the first manifest of each broker among `listed` that is not corrupt. */
  async readState(
    listed: readonly BackupObject[],
    pause = async (): Promise<void> => {},
    ceilings: readonly Ceiling[] = [],
  ): Promise<BackupState> {
    const byBroker = new Map<number, BackupState['manifests'][number]>();
    const corrupt: string[] = [];
    for (const object of listed) {
      if (byBroker.has(object.brokerId)) continue;
      try {
        const manifest = await decodeManifest(await this.store.get(object.key, OBJECT_MAX_BYTES), pause);
        byBroker.set(object.brokerId, { ...manifest, object });
      } catch (error) {
        if (!isCorruption(error)) throw error;
        corrupt.push(`${this.placeOf(object.key)} cannot be read: ${error.message}`);
      }
    }
    const manifests = [...byBroker.values()];
    const entries = new Map<string, PartitionEntry>();
    const highest = new Map(ceilings.map(each => [entryKey(each), each.leaderEpoch]));
    for (const entry of manifests.flatMap(each => each.entries)) {
      if (entry.leaderEpoch > (highest.get(entryKey(entry)) ?? Infinity)) continue;
      if (isNewer(entry, entries.get(entryKey(entry)))) entries.set(entryKey(entry), entry);
    }
    return { manifests, entries, corrupt };
  }

  private async list(part: string, pause?: () => Promise<void>): Promise<BackupObject[]> {
    const prefix = this.prefix + part;
    const objects: BackupObject[] = [];
    for (const { key, sizeInBytes } of await this.store.list(prefix)) {
      const name = key.slice(prefix.length);
      if (!isObjectName(name)) continue;
      const [brokerId, round, last] = name.split('-').map(Number) as [number, number, number];
      objects.push({
        key,
        name,
        sizeInBytes,
        brokerId,
        round,
        capturedMs: part === MANIFESTS ? last : undefined,
      });
      await pause?.();
    }
    return objects;
  }
}

/** Whether `entry` replaces `other` as the backup of their partition. */
export function isNewer(entry: PartitionEntry, other: PartitionEntry | undefined): boolean {
  if (other === undefined) return true;
  return (entry.leaderEpoch - other.leaderEpoch || entry.capturedMs - other.capturedMs) > 0;
}

/** Whether an object is missing or has wrong bytes. Other errors say nothing about the object. */
export function isCorruption(error: unknown): error is Error {
  if (error instanceof StoreError) return error.failure === 'not-found' || error.failure === 'corrupt';
  return error instanceof MalformedError;
}
