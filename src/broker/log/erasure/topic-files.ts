import { mapLimited } from '../../../common/base/slots.ts';
import { FileKind, type SearchedFile } from '../../../common/protocol/messages/30014-find-key.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { LogManager } from '../directories/log-manager.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { statPath } from '../disk/stat-path.ts';
import { journalIdOf, LOG_SUFFIX, mayBeOfTopic, parseLogDirectoryName } from '../format/log-file-names.ts';
import { isSetAside } from '../recovery/set-aside-tail.ts';
import type { UnifiedLog } from '../unified-log.ts';

/** The listing leaves most threads of Node's pool to appends and reads. */
const OPERATIONS_AT_ONCE = 4;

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

/** A file before its size is read. */
type NamedFile = Pick<TopicFile, 'logDir' | 'name' | 'kind' | 'partition'> & Partial<TopicFile>;

interface TopicFolder {
  readonly logDir: string;
  readonly folder: string;
  /** The times until the kept files of the log directory expire, in ms, by path. */
  readonly expiries: ReadonlyMap<string, number>;
}

/**
 * Lists the files that the online log directories have of a topic: in every folder with its name, whether a log uses it
 * or not, and the journals. Rejects with `DiskError`.
 */
export async function listTopicFiles(logs: LogManager, topic: string): Promise<TopicFiles> {
  const { disk, runtime } = logs.environment;
  const folders: TopicFolder[] = [];
  const journals: NamedFile[] = [];
  for (const logDir of logs.onlineLogDirs) {
    const kept = (await logs.keptAt(logDir)?.describe()) ?? [];
    const expiries = new Map(kept.map(({ path, expiresInMs }) => [path, expiresInMs]));
    for (const { name, isDirectory } of await listDirectory(disk, logDir)) {
      const journalId = journalIdOf(name);
      if (journalId !== undefined)
        journals.push({ logDir, name, kind: FileKind.PASSING, partition: -1, journalId });
      if (isDirectory && mayBeOfTopic(name, topic)) folders.push({ logDir, folder: name, expiries });
    }
  }
  const listings = await mapLimited(folders, OPERATIONS_AT_ONCE, folder =>
    listFolder(logs, folder).catch((error: DiskError) => {
      if (error.code !== 'ENOENT') throw error;
      return undefined;
    }),
  );
  const named = [...listings.flatMap(each => each ?? []), ...journals];
  const files = await mapLimited(named, OPERATIONS_AT_ONCE, async file => {
    const stat = await statPath(runtime.disk, `${file.logDir}/${file.name}`);
    if (stat === undefined) return undefined;
    const id = `${file.name} ${stat.size} ${stat.modifiedMs} ${logs.directoryIdOf(file.logDir)}`;
    return { id, sizeInBytes: stat.size, endOffset: -1, expiresInMs: -1, hold: null, ...file };
  });
  return {
    files: files.filter(file => file !== undefined).filter(({ sizeInBytes }) => sizeInBytes > 0),
    hasChanged: listings.includes(undefined) || files.includes(undefined),
  };
}

/** The files of a folder that may have records. */
async function listFolder(logs: LogManager, { logDir, folder, expiries }: TopicFolder): Promise<NamedFile[]> {
  const { topicPartition, kind: folderKind } = parseLogDirectoryName(folder)!;
  const path = `${logDir}/${folder}`;
  const log = logs.getLog(topicPartition);
  const segments = log?.directory === path ? segmentFactsOf(log) : undefined;
  return (await listDirectory(logs.environment.disk, path))
    .filter(({ name }) => name.includes(LOG_SUFFIX) || isSetAside(name))
    .map(({ name }) => {
      const isKept = folderKind === 'stray' || (folderKind === 'current' && isSetAside(name));
      const isSegment = folderKind === 'current' && name.endsWith(LOG_SUFFIX);
      return {
        logDir,
        name: `${folder}/${name}`,
        kind: isKept ? FileKind.KEPT : isSegment ? FileKind.SEGMENT : FileKind.PASSING,
        partition: topicPartition.partition,
        expiresInMs: expiries.get(path) ?? expiries.get(`${path}/${name}`) ?? -1,
        ...segments?.get(`${path}/${name}`),
      };
    });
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
