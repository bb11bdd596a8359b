import { parseInt64 } from '../../common/base/int64.ts';
import { matchesAny } from '../../common/base/text/name-patterns.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import { MIRROR_STATE_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import type { CopyEnd, MirrorSelection } from '../../common/protocol/mirror-structs.ts';
import { ConfigResourceType } from './config-resource.ts';
import type { ConfigurationsImage } from './image/configurations-image.ts';
import { type MetadataRecord, metadataRecord } from './records/metadata-record.ts';

/*
 * The stored state of mirrors, in ConfigRecords. Only the controller writes it. Progress is not stored: it is the end
 * of each log.
 *
 * | resource             | key                    | value                                                      |
 * |----------------------|------------------------|------------------------------------------------------------|
 * | MIRROR `name`        | `definition`           | a MirrorDefinition as JSON                                 |
 * |                      | `checkpoint`           | the start of the last complete checkpoint                  |
 * |                      | `partial`              | a PartialCheckpoint as JSON                                |
 * |                      | `settings`             | when the source's settings were last read                  |
 * | MIRROR `name/topic`  | `checkpoint`           | the last checkpoint before the topic's promotion           |
 * |                      | `left-out`             | a LeftOut as JSON, if that checkpoint had one              |
 * |                      | a partition's number   | the other fields of its CopyEnd, between blanks            |
 * | MIRROR `name/:acls`  | the id of an ACL       | empty. The mirror has created that ACL                     |
 * | TOPIC `topic`        | `odradek.mirror.state` | a CopyRecord as JSON. The promotion removes it             |
 */

export interface MirrorDefinition {
  readonly id: Uuid;
  /** `promoting` applies to all copies, and stays when they are promoted. */
  readonly state: 'copying' | 'paused' | 'promoting';
  readonly sourceClusterId: string;
  readonly selection: MirrorSelection;
  /** Counts the changes by operators, so that a late request does not undo a later one. Default: 0. */
  readonly revision?: number;
}

/** The partitions of a copy without which checkpoints go on. */
export interface LeftOut {
  /** The start of the last checkpoint whose marks all partitions of the copy have reached; -1 if there is none. */
  readonly timeMs: number;
  /** Missing if there are too many to name. All partitions count as left out then. */
  readonly partitions?: readonly number[];
}

/** The checkpoints after the last complete one. They have left out partitions or groups. */
export interface PartialCheckpoint {
  /** The start of the last one that has begun to commit offsets. */
  readonly begunMs: number;
  /** The start of the last one that has ended; -1 if there is none. */
  readonly timeMs: number;
  /** The groups that it has left out, and the time of their offsets. `OTHER_GROUPS` may be among the names. */
  readonly groups?: { readonly names: readonly string[]; readonly timeMs: number };
}

/** The state of a topic that is a copy. */
export interface CopyRecord {
  readonly mirror: string;
  /** The zero id if the source has no topic ids. */
  readonly sourceTopicId: Uuid;
  /** See `foreignProducerId`. */
  readonly mask: number;
  /** When the copy was created, in ms since the epoch. Every checkpoint from then on includes it. */
  readonly sinceMs: number;
  /** Set when this topic alone is promoted: the mirror's checkpoint at that time. */
  readonly lastCheckpointMs?: number;
  /** Why partitions have stopped for good, by their numbers. {@link OTHER_PARTITIONS} stands for all the others. */
  readonly stops?: Readonly<Record<string, string>>;
  readonly leftOut?: LeftOut | undefined;
}

export interface Promotion {
  readonly checkpointMs: number;
  readonly ends: readonly CopyEnd[];
  readonly leftOut?: LeftOut | undefined;
}

export interface Mirror extends MirrorDefinition {
  readonly name: string;
  /**
   * All groups, and all partitions that have not stopped, have reached the checkpoint that began at this time. In ms
   * since the epoch; -1 if no checkpoint is complete.
   */
  readonly checkpointMs: number;
  readonly partial: PartialCheckpoint | undefined;
  /** The copies have the settings that the source had at this time, or later; -1 if that is not known. */
  readonly settingsMs: number;
  /** By topic. */
  readonly copies: ReadonlyMap<string, CopyRecord>;
  /** By topic. A topic that is among the {@link copies} too has halted, and is not writable yet. */
  readonly promotions: ReadonlyMap<string, Promotion>;
}

export const OTHER_PARTITIONS = '*';
export const ACLS_PART = ':acls';

const cached = new WeakMap<ConfigurationsImage, ReadonlyMap<string, Mirror>>();

/** The mirrors by name. */
export function mirrorsOf(configs: ConfigurationsImage): ReadonlyMap<string, Mirror> {
  let mirrors = cached.get(configs);
  if (mirrors === undefined) cached.set(configs, (mirrors = readMirrors(configs)));
  return mirrors;
}

function readMirrors(configs: ConfigurationsImage): Map<string, Mirror> {
  const resources = [...configs.ofType(ConfigResourceType.MIRROR)];
  const mirrors = new Map<
    string,
    Mirror & { copies: Map<string, CopyRecord>; promotions: Map<string, Promotion> }
  >();
  for (const { resource, values } of resources) {
    const definition = values.get('definition');
    if (definition === undefined) continue;
    mirrors.set(resource.name, {
      ...(JSON.parse(definition) as MirrorDefinition),
      name: resource.name,
      checkpointMs: Number(values.get('checkpoint') ?? -1),
      partial: parsed<PartialCheckpoint>(values.get('partial')),
      settingsMs: Number(values.get('settings') ?? -1),
      copies: new Map(),
      promotions: new Map(),
    });
  }
  if (mirrors.size === 0) return mirrors;
  for (const { resource, values } of resources) {
    const [name, topic] = resource.name.split('/');
    if (topic === undefined || !values.has('checkpoint')) continue;
    mirrors.get(name!)?.promotions.set(topic, readPromotion(values));
  }
  for (const { resource, values } of configs.ofType(ConfigResourceType.TOPIC)) {
    const copy = copyRecordOf(values.get(MIRROR_STATE_KEY));
    if (copy !== undefined) mirrors.get(copy.mirror)?.copies.set(resource.name, copy);
  }
  return mirrors;
}

function readPromotion(values: ReadonlyMap<string, string>): Promotion {
  const ends: CopyEnd[] = [];
  for (let partition = 0; values.has(String(partition)); partition++) {
    const fields = values.get(String(partition))!.split(' ');
    const [endOffset = -1, stableOffset = -1, sourceEndOffset = -1, completeMs = -1] = fields.map(parseInt64);
    ends.push({ partition, endOffset, stableOffset, sourceEndOffset, completeMs });
  }
  const leftOut = parsed<LeftOut>(values.get('left-out'));
  return { checkpointMs: Number(values.get('checkpoint')), ends, leftOut };
}

function parsed<Value>(text: string | undefined): Value | undefined {
  return text ? (JSON.parse(text) as Value) : undefined;
}

/** Reads a value of `odradek.mirror.state`. */
export function copyRecordOf(text: string | undefined): CopyRecord | undefined {
  return parsed(text);
}

export function selectsGroup({ groups, excludedGroups }: MirrorSelection, id: string): boolean {
  return matchesAny(groups, id) && !matchesAny(excludedGroups, id);
}

/** Whether the copy takes no more records and offsets from its source. */
export function isPromoting(mirror: Mirror, copy: CopyRecord): boolean {
  return mirror.state === 'promoting' || copy.lastCheckpointMs !== undefined;
}

/** The start of the last checkpoint, complete or partial; -1 if there is none. */
export function latestCheckpointOf({ checkpointMs, partial }: Mirror): number {
  return Math.max(checkpointMs, partial?.timeMs ?? -1);
}

/** The start of the last checkpoint that has left out no group; -1 if there is none. */
export function allGroupsCheckpointOf(mirror: Mirror): number {
  return mirror.partial?.groups?.timeMs ?? latestCheckpointOf(mirror);
}

/** The start of the last checkpoint that included `partition`, or the whole copy; -1 if there is none. */
export function checkpointOf(mirror: Mirror, copy: CopyRecord, partition?: number): number {
  const { leftOut, lastCheckpointMs = latestCheckpointOf(mirror) } = copy;
  const isIncluded = partition !== undefined && leftOut?.partitions?.includes(partition) === false;
  const timeMs = isIncluded ? lastCheckpointMs : Math.min(lastCheckpointMs, leftOut?.timeMs ?? Infinity);
  return timeMs >= copy.sinceMs ? timeMs : -1;
}

/** All groups have their offsets of this time in the copy, or later ones; -1 if that holds for no time. */
export function groupsAsOf(mirror: Mirror, copy: CopyRecord): number {
  return checkpointOf(mirror, { lastCheckpointMs: allGroupsCheckpointOf(mirror), ...copy });
}

/** Whether `b` differs from `a` only in checkpoints that are less than `limitMs` later, and end no first copy. */
export function hasOnlyNewCheckpoints(
  a: ConfigurationsImage,
  b: ConfigurationsImage,
  limitMs: number,
): boolean {
  if (a === b) return true;
  if (a.resources.size !== b.resources.size) return false;
  for (const [key, later] of b.resources) {
    const earlier = a.resources.get(key);
    if (earlier === later) continue;
    const { type, name } = later.resource;
    const mirror = type === ConfigResourceType.MIRROR ? mirrorsOf(a).get(name) : undefined;
    if (mirror === undefined || earlier!.values.get('definition') !== later.values.get('definition'))
      return false;
    if (Number(later.values.get('checkpoint')) - mirror.checkpointMs >= limitMs) return false;
    if ([...mirror.copies.values()].some(copy => checkpointOf(mirror, copy) < 0)) return false;
  }
  return true;
}

/** Why a partition has stopped for good, if it has. */
export function stopOf({ stops }: CopyRecord, partition: number): string | undefined {
  return stops?.[partition] ?? stops?.[OTHER_PARTITIONS];
}

/** The reason for refusing a change to a topic with this value of `odradek.mirror.state`. */
export function readOnlyText(state: string): string {
  const { mirror } = copyRecordOf(state)!;
  return `the topic is a read-only copy of the mirror '${mirror}'. Make the change at the source, or run 'odradek mirror promote ${mirror}'`;
}

export function mirrorRecord(resourceName: string, name: string, value: string | null): MetadataRecord {
  return metadataRecord('ConfigRecord', {
    resourceType: ConfigResourceType.MIRROR,
    resourceName,
    name,
    value,
  });
}

export function definitionRecord(
  name: string,
  { id, state, sourceClusterId, selection, revision }: MirrorDefinition,
): MetadataRecord {
  return mirrorRecord(
    name,
    'definition',
    JSON.stringify({ id, state, sourceClusterId, selection, revision }),
  );
}

/** `undefined` makes the topic an ordinary one. */
export function copyRecord(topic: string, copy: CopyRecord | undefined): MetadataRecord {
  return metadataRecord('ConfigRecord', {
    resourceType: ConfigResourceType.TOPIC,
    resourceName: topic,
    name: MIRROR_STATE_KEY,
    value: copy === undefined ? null : JSON.stringify(copy),
  });
}

/** The checkpoint comes last, because it makes the promotion count. */
export function promotionRecords(
  mirror: string,
  topic: string,
  { checkpointMs, ends, leftOut }: Promotion,
): MetadataRecord[] {
  const resource = `${mirror}/${topic}`;
  const records = ends.map(({ partition, endOffset, stableOffset, sourceEndOffset, completeMs }) =>
    mirrorRecord(
      resource,
      String(partition),
      `${endOffset} ${stableOffset} ${sourceEndOffset} ${completeMs}`,
    ),
  );
  if (leftOut !== undefined) records.push(mirrorRecord(resource, 'left-out', JSON.stringify(leftOut)));
  return [...records, mirrorRecord(resource, 'checkpoint', String(checkpointMs))];
}
