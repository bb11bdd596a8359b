import {
  type BackupState,
  type BackupSurvey,
  BackupFolder,
  backupRootOf,
  isCorruption,
  listBackups,
} from '../../../broker/backup/format/backup-folder.ts';
import { entryKey, type Manifest, OBJECT_MAX_BYTES } from '../../../broker/backup/format/backup-format.ts';
import { type BackupKey, backupKeyOf, WrongKeyError } from '../../../broker/backup/format/backup-key.ts';
import { type KeptState, listKeptStates } from '../../../broker/backup/rounds/lost-records.ts';
import { compare64, type Offset } from '../../../common/base/int64.ts';
import { formatTime } from '../../../common/base/text/time-text.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { tierConfigOf, whyNoTier } from '../../../common/config/tier/tier-config.ts';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { openSegmentStore } from '../../../broker/tiered/layout/open-segment-store.ts';
import type { SegmentStore } from '../../../broker/tiered/layout/segment-store.ts';
import { StoreError } from '../../../broker/tiered/store/object-store.ts';
import type { SupervisedNode } from '../../nodes/supervised-node.ts';
import { deletedSegments, withLaterCopies } from './later-changes.ts';
import { findNewPartitions } from './new-partitions.ts';
import { RESTORE_MARK_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { MetadataDelta } from '../../../broker/metadata/image/metadata-delta.ts';
import { metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';

/** The store that a broker's configuration names. It refuses writes and deletions, unless it was opened for them. */
export interface BackupStore {
  readonly runtime: Runtime;
  readonly segments: SegmentStore;
  readonly root: string;
  readonly node: SupervisedNode;
}

/** One backup, as of one time. */
export interface RestoreSource {
  readonly segments: SegmentStore;
  readonly folder: BackupFolder;
  /** The names of all backups in the store. */
  readonly backups: readonly string[];
  readonly survey: BackupSurvey;
  readonly image: MetadataImage;
  /** The time of the newest manifest. */
  readonly newestMs: number;
  /** Whether an earlier state than the newest is wanted. */
  readonly isEarlier: boolean;
  /** A sentence for each corrupt object that the restore does without. The restore adds to it. */
  readonly corrupt: Set<string>;
  /** The records that only corrupt objects have. The restore adds to it. */
  readonly lost: LostRange[];
  /** For each partition that is too new to have an entry, a time until which it had no records, by `entryKey`. */
  readonly emptyUntil: ReadonlyMap<string, number>;
  /** The ids of the remote segments that the cluster had deleted by then, and that the store still has. */
  readonly deleted: ReadonlySet<Uuid>;
  /** The segments that were deleted after an earlier state. Some may be new copies of lost ones. */
  readonly deletedLater?: ReadonlySet<Uuid>;
  /** The newest entries of the other clusters' backups. They are read only if an entry does not name its segments. */
  readonly relatives?: readonly BackupSurvey['entries'][];
  /** The states that the backup keeps because the cluster has lost their records. */
  readonly keptStates?: readonly KeptState[];
  /** Reads the last metadata that was backed up by `timeMs`, if the store still has any. */
  readonly imageAt?: (timeMs: number) => Promise<MetadataImage | undefined>;
}

export interface LostRange {
  /** `topic-partition`. The id of the topic stands for a name that is not known. */
  readonly partition: string;
  readonly from: Offset;
  /** Exclusive; `undefined` for all later offsets. */
  readonly to: Offset | undefined;
  /** Whether a transaction is known to be open at `from`. Its marker may be among the lost records. */
  readonly isInTransaction?: boolean;
}

export interface SourceChoice {
  /** The start of the backup's name. It is needed if the store has several. */
  readonly from?: string | undefined;
  readonly untilMs?: number | undefined;
  /** Whether older metadata may replace a corrupt copy even if it lacks partitions of the backup. */
  readonly skipsDamaged: boolean;
}

/** Runs `use` with the store of the first broker among `nodes`. Turns a `StoreError` into a {@link ToolError}. */
export async function withBackupStore<Result>(
  runtime: Runtime,
  nodes: readonly SupervisedNode[],
  use: (store: BackupStore) => Promise<Result>,
  { isWritable = false } = {},
): Promise<Result> {
  const node = nodes.find(({ config }) => config.processRoles.has('broker'));
  if (node === undefined) throw new ToolError('none of the configuration files is that of a broker');
  const tier = tierConfigOf(node.config);
  if (tier === undefined) throw new ToolError(`${node.path} names no store: ${whyNoTier(node.config)}`);
  const segments = openSegmentStore(runtime, tier, { isReadOnly: () => !isWritable });
  try {
    return await use({ runtime, segments, root: backupRootOf(tier), node });
  } catch (error) {
    throw error instanceof StoreError ? new ToolError(error.message) : error;
  } finally {
    segments.objects.close();
  }
}

/** Reads the manifests and the metadata of a backup. Throws {@link ToolError}. */
export async function readSource(
  store: BackupStore,
  { from, untilMs, skipsDamaged }: SourceChoice,
): Promise<RestoreSource> {
  const { segments, root, node } = store;
  const key = keyOf(store);
  const backups = await listBackups(segments.objects, root);
  const name = chooseBackup(backups, from, `${segments.objects.name}/${root}`);
  const folder = new BackupFolder(segments.objects, root, name);
  const survey = await folder.survey(undefined, untilMs);
  if (survey.manifests.length === 0) {
    const first = Math.min(...(await folder.listManifests()).map(({ capturedMs }) => capturedMs!));
    throw new ToolError(
      survey.corrupt.join('\n') || `the backup ${name} goes back only to ${formatTime(first)}`,
    );
  }
  const metadata = await readMetadata(folder, survey, key, skipsDamaged);
  const { keyPrefix } = tierConfigOf(node.config)!;
  const deleted = await deletedSegments(folder, keyPrefix, untilMs);
  const everDeleted = untilMs === undefined ? [] : await deletedSegments(folder, keyPrefix, undefined);
  const relatives: BackupSurvey['entries'][] = [];
  if ([...survey.entries.values()].some(({ segmentIds }) => segmentIds === null)) {
    for (const other of backups.keys())
      if (other.split('.')[0] !== name.split('.')[0])
        relatives.push((await folder.sibling(other).survey()).entries);
  }
  return {
    segments,
    folder,
    backups: [...backups.keys()].sort(),
    survey: untilMs === undefined ? survey : withLaterCopies(survey, await folder.survey()),
    ...metadata,
    newestMs: Math.max(...survey.manifests.map(({ capturedMs }) => capturedMs)),
    isEarlier: untilMs !== undefined,
    deleted,
    deletedLater: new Set([...everDeleted].filter(id => !deleted.has(id))),
    relatives,
    keptStates: await listKeptStates(folder),
    imageAt: timeMs => readImageAt(folder, key, timeMs),
  };
}

async function readImageAt(
  folder: BackupFolder,
  key: BackupKey,
  timeMs: number,
): Promise<MetadataImage | undefined> {
  const listed = (await folder.listManifests()).filter(({ capturedMs }) => capturedMs! <= timeMs);
  const { manifests } = await folder.readState(listed);
  for (const { metadataObject } of manifests.toSorted((a, b) => b.capturedMs - a.capturedMs)) {
    const image = await decrypt(folder, metadataObject, key);
    if (!(image instanceof Error)) return image;
  }
  return undefined;
}

export function keyOf({ runtime, node }: BackupStore): BackupKey {
  const key = backupKeyOf(runtime.disk, node.config);
  if (key !== undefined) return key;
  throw new ToolError(`${node.path} has no backup.key.file: give the key with which the backup was written`);
}

/** Reads the metadata of one state of a backup. Throws {@link ToolError}. */
export async function readMetadata(
  folder: BackupFolder,
  state: BackupState,
  key: BackupKey,
  skipsDamaged: boolean,
): Promise<Pick<RestoreSource, 'image' | 'lost' | 'corrupt' | 'emptyUntil'>> {
  const corrupt = new Set(state.corrupt);
  const metadata = await readImage(folder, state, key, corrupt, skipsDamaged);
  const imageOf = ({ metadataObject }: Manifest): Promise<MetadataImage | undefined> =>
    decrypt(folder, metadataObject, key).then(result => (result instanceof Error ? undefined : result));
  const emptyUntil = await findNewPartitions(state, metadata, imageOf);
  return { image: withoutIncompleteTopics(metadata.image), lost: metadata.lost, corrupt, emptyUntil };
}

/**
 * A topic that was being restored is no part of a state. Brokers store its metadata nevertheless: otherwise
 * {@link findNewPartitions} would take its partitions for empty ones between its completion and their first backup.
 */
function withoutIncompleteTopics(image: MetadataImage): MetadataImage {
  const delta = new MetadataDelta(image);
  for (const { name, id } of image.topics.topics())
    if (image.configs.topic(name).has(RESTORE_MARK_KEY))
      delta.replay(metadataRecord('RemoveTopicRecord', { topicId: id }));
  return delta.apply(image.provenance);
}

function chooseBackup(backups: ReadonlyMap<string, number>, from: string | undefined, place: string): string {
  if (backups.size === 0) {
    throw new ToolError(
      `${place} has no backup. The configuration must name the store and the prefix of the original cluster, and ` +
        'that cluster must have had a backup.key',
    );
  }
  const fitting = [...backups.keys()].filter(name => name.startsWith(from ?? ''));
  if (fitting.length === 1) return fitting[0]!;
  const problem =
    fitting.length === 0 ? `no backup whose name begins with ${from}` : 'the backups of several clusters';
  throw new ToolError(
    `${place} has ${problem}. Each name begins with a cluster id. Choose one:\n${choicesOf(backups)}`,
  );
}

/** A line with the option `--from` for each backup, the newest first. */
export function choicesOf(backups: ReadonlyMap<string, number>): string {
  return [...backups]
    .sort(([, a], [, b]) => b - a)
    .map(([name, newestMs]) => `  --from=${name}   last written ${formatTime(newestMs)}`)
    .join('\n');
}

/** Takes the newest metadata that can be read. Each broker has stored its own copy, with its own key. */
async function readImage(
  folder: BackupFolder,
  { manifests }: BackupState,
  key: BackupKey,
  corrupt: Set<string>,
  skipsDamaged: boolean,
): Promise<{ image: MetadataImage; capturedMs: number; lost: LostRange[] }> {
  const newestFirst = manifests.toSorted(
    (a, b) => compare64(b.metadataOffset, a.metadataOffset) || a.object.brokerId - b.object.brokerId,
  );
  const withOtherKey: number[] = [];
  for (const [index, { metadataObject, capturedMs, object }] of newestFirst.entries()) {
    const image = await decrypt(folder, metadataObject, key);
    if (image instanceof Error) {
      if (image instanceof WrongKeyError) withOtherKey.push(object.brokerId);
      corrupt.add(`${folder.placeOf(folder.objectKey(metadataObject))} cannot be read: ${image.message}`);
      continue;
    }
    if (index === 0) return { image, capturedMs, lost: [] };
    const unknown = newestFirst
      .slice(0, index)
      .flatMap(({ entries }) => entries)
      .filter(
        ({ topicId, partition }) => image.topics.topicById(topicId)?.partitions[partition] === undefined,
      );
    const lost = [...new Map(unknown.map(entry => [entryKey(entry), entry])).values()].map(
      ({ topicId, partition, logStartOffset }) => ({
        partition: `${image.topics.topicById(topicId)?.name ?? topicId}-${partition}`,
        from: logStartOffset,
        to: undefined,
      }),
    );
    const lacks = lost.length > 0 ? `, and lacks ${lost.length} newer partitions` : '';
    corrupt.add(`the newest metadata that can be read is from ${formatTime(capturedMs)}${lacks}`);
    if (lost.length === 0 || skipsDamaged) return { image, capturedMs, lost };
    const remedy =
      withOtherKey.length > 0
        ? `Give the backup.key.file of broker ${withOtherKey[0]}`
        : 'Put a good copy of the object there';
    throw new ToolError(
      `${[...corrupt].join('\n')}.\n${remedy} and run this again, or restore without these partitions: --skip-damaged`,
    );
  }
  const problems = [...corrupt].join('\n');
  throw new ToolError(
    withOtherKey.length > 0
      ? `the key is wrong: ${problems}.\nGive the backup.key.file that the original cluster had`
      : `${problems}\nThe backup has no other copy of this metadata. With --until an earlier one may be found`,
  );
}

/** Returns the error if the object is corrupt or missing, or has another key. */
export async function decrypt(
  folder: BackupFolder,
  name: string,
  key: BackupKey,
): Promise<MetadataImage | Error> {
  try {
    return key.decrypt(await folder.store.get(folder.objectKey(name), OBJECT_MAX_BYTES));
  } catch (error) {
    if (error instanceof WrongKeyError || isCorruption(error)) return error;
    throw error;
  }
}
