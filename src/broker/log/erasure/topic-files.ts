import { FileKind, type SearchedFile } from '../../../common/protocol/messages/30014-find-key.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { LogManager } from '../directories/log-manager.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { journalIdOf, LOG_SUFFIX, mayBeOfTopic, parseLogDirectoryName } from '../format/log-file-names.ts';
import { isSetAside } from '../recovery/set-aside-tail.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** A file that may have records of a topic. */
export interface TopicFile
  extends Pick<
    SearchedFile,
    'id' | 'name' | 'kind' | 'partition' | 'sizeInBytes' | 'endOffset' | 'expiresInMs' | 'hold'
  > {
  readonly logDir: string;
  /** Set for a part of the journal. */
  readonly journalId?: string;
}

export interface TopicFiles {
  /** The parts of the journals come last. */
  readonly files: readonly TopicFile[];
  /** Whether a file or a folder was renamed or removed during the listing, so that another may be missing in it. */
  readonly hasChanged: boolean;
}

/**
 * Lists the files that the online log directories have of a topic: in every folder with its name, whether a log uses it
 * or not, and the journals. Rejects with `DiskError`.
 */
export async function listTopicFiles(logs: LogManager, topic: string): Promise<TopicFiles> {
  const { disk, runtime } = logs.environment;
  const files: TopicFile[] = [];
  let hasChanged = false;
  const add = async (
    logDir: string,
    name: string,
    facts: Pick<TopicFile, 'kind' | 'partition'> & Partial<TopicFile>,
  ) => {
    const path = `${logDir}/${name}`;
    const stat = await (runtime.disk.stat?.(path) ?? runtime.disk.statSync(path));
    hasChanged ||= stat === undefined;
    if (stat === undefined) return;
    const id = `${name} ${stat.size} ${stat.modifiedMs} ${logs.directoryIdOf(logDir)}`;
    const unknown = { endOffset: -1, expiresInMs: -1, hold: null };
    const file = { id, logDir, name, sizeInBytes: stat.size, ...unknown, ...facts };
    if (file.sizeInBytes > 0) files.push(file);
  };
  const addFolder = async (logDir: string, folder: string, expiries: ReadonlyMap<string, number>) => {
    const { topicPartition, kind: folderKind } = parseLogDirectoryName(folder)!;
    const path = `${logDir}/${folder}`;
    const log = logs.getLog(topicPartition);
    const segments = log?.directory === path ? segmentFactsOf(log) : undefined;
    for (const { name } of await listDirectory(disk, path)) {
      if (!name.includes(LOG_SUFFIX) && !isSetAside(name)) continue;
      const isKept = folderKind === 'stray' || (folderKind === 'current' && isSetAside(name));
      const isSegment = folderKind === 'current' && name.endsWith(LOG_SUFFIX);
      const kind = isKept ? FileKind.KEPT : isSegment ? FileKind.SEGMENT : FileKind.PASSING;
      const expiresInMs = expiries.get(path) ?? expiries.get(`${path}/${name}`) ?? -1;
      const facts = { kind, partition: topicPartition.partition, expiresInMs };
      await add(logDir, `${folder}/${name}`, { ...facts, ...segments?.get(`${path}/${name}`) });
    }
  };
  for (const logDir of logs.onlineLogDirs) {
    const kept = (await logs.keptAt(logDir)?.describe()) ?? [];
    const expiries = new Map(kept.map(({ path, expiresInMs }) => [path, expiresInMs]));
    for (const { name, isDirectory } of await listDirectory(disk, logDir)) {
      const journalId = journalIdOf(name);
      if (journalId !== undefined)
        await add(logDir, name, { kind: FileKind.PASSING, partition: -1, journalId });
      if (!isDirectory || !mayBeOfTopic(name, topic)) continue;
      await addFolder(logDir, name, expiries).catch((error: DiskError) => {
        if (error.code !== 'ENOENT') throw error;
        hasChanged = true;
      });
    }
  }
  return { files: files.toSorted((a, b) => Number(a.partition < 0) - Number(b.partition < 0)), hasChanged };
}

/** Returns the end offset, expiry and hold of each segment of a log, by the segment's path. */
function segmentFactsOf(log: UnifiedLog): Map<string, Partial<TopicFile>> {
  const { config, segments, life, logEndOffset } = log;
  const nowMs = log.environment.runtime.clock.wallMs();
  const expires = config.cleanupPolicy.has('delete') && config.retentionMs >= 0;
  const { held } = log.holds;
  const facts = new Map<string, Partial<TopicFile>>();
  // A segment is deleted only after all earlier ones.
  let lastMs = 0;
  for (const segment of segments.all) {
    const { indexes, knownWrittenMs, createdMs, writtenBytes, log: file } = segment;
    const isActive = segment === segments.active;
    const stampedMs = indexes.knowsMaxTimestamp ? Number(indexes.maxTimestampSoFar().timestamp) : 0;
    lastMs = Math.max(lastMs, stampedMs, knownWrittenMs, isActive ? createdMs + config.segmentMs : 0);
    const endOffset = segments.endOf(segment, logEndOffset);
    facts.set(file.path, {
      endOffset,
      expiresInMs: expires ? Math.max(0, lastMs + config.retentionMs - nowMs) : -1,
      hold:
        held.find(({ deletion }) => deletion !== 'tombstones' && deletion !== 'localCopies')?.reason ?? null,
      // Appends leave the bytes that were read as they are.
      ...(isActive && { id: `${file.path} ${createdMs} ${life}`, sizeInBytes: writtenBytes }),
    });
  }
  return facts;
}
