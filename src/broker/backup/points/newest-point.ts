import { max64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { entryKey, realEntry } from '../format/backup-format.ts';
import type { BackupHistory } from './backup-history.ts';
import type { PointContent } from '../format/point-format.ts';

/** The entries of a close point differ by at most the interval and this time. */
const CLOSE_MS = 20_000;
/** A manifest that is further in the future comes from a wrong clock, and does not give a point its time. */
const AHEAD_MAX_MS = 120_000;

/** Describes the newest state of a backup as a point. Without the cluster's `image`, the last point's facts go on. */
export function newestPoint(
  history: BackupHistory,
  nowMs: number,
  image?: MetadataImage,
): { readonly timeMs: number; readonly content: PointContent } {
  const { survey, lastContent: last } = history;
  const sequence = (history.points.at(-1)?.sequence ?? 0) + 1;
  const times = survey.manifests.map(({ capturedMs }) => capturedMs).filter(ms => ms <= nowMs + AHEAD_MAX_MS);
  const timeMs = times.length > 0 ? Math.max(...times) : nowMs;
  const content: PointContent = {
    ...{ isComplete: true, isClose: true, uncoveredTopics: [], deletedTopics: [], replaced: [] },
    ...{ historyMs: 0, keepDaily: 0, keepWeekly: 0 },
    ...last,
    ...(image && coverageOf(history, image, timeMs)),
    writtenMs: nowMs,
    reason: '',
    ceilings: [],
    manifests: survey.manifests.map(({ object: { name, brokerId, round } }) => {
      const sinceSequence = last?.manifests.find(each => each.name === name)?.sinceSequence ?? sequence;
      return { name, brokerId, round, sinceSequence };
    }),
  };
  return { timeMs, content };
}

function coverageOf(history: BackupHistory, image: MetadataImage, timeMs: number) {
  const { manifests, entries, objects, corrupt } = history.survey;
  const spreadMaxMs = Math.max(0, ...manifests.map(({ intervalMs }) => intervalMs)) + CLOSE_MS;
  const uncovered = new Set<Uuid>();
  let isClose = true;
  for (const { name, id, partitions } of image.topics.topics()) {
    if (name === InternalTopic.REMOTE_LOG_METADATA) continue;
    for (const partition of partitions.keys()) {
      const entry = realEntry(entries.get(entryKey({ topicId: id, partition })));
      if (entry === undefined) uncovered.add(id);
      else if (Math.abs(timeMs - entry.capturedMs) > spreadMaxMs) isClose = false;
    }
  }
  const deleted = new Map<Uuid, Offset>();
  const known = new Map(history.lastContent?.deletedTopics.map(each => [each.topicId, each.metadataOffset]));
  for (const { topicId } of entries.values()) {
    if (image.topics.topicById(topicId) !== undefined || deleted.has(topicId)) continue;
    // Only an image that is as new as the manifests with the topic proves that it was deleted.
    const offset = manifests
      .filter(each => each.entries.some(entry => entry.topicId === topicId))
      .reduce<Offset>((highest, each) => max64(highest, each.metadataOffset), -1);
    if (known.has(topicId)) deleted.set(topicId, known.get(topicId)!);
    else if (image.highestOffset >= offset) deleted.set(topicId, image.highestOffset);
  }
  const present = new Set(objects.map(({ name }) => name));
  const isStored = [...history.newestNeeds.objects()].every(name => present.has(name));
  return {
    isComplete: manifests.length > 0 && uncovered.size === 0 && corrupt.length === 0 && isStored,
    isClose,
    uncoveredTopics: [...uncovered],
    deletedTopics: [...deleted].map(([topicId, metadataOffset]) => ({ topicId, metadataOffset })),
  };
}
