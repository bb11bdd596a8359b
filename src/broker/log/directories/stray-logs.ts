import type { OpenHealing } from '../../../common/base/healing.ts';
import { bytesText } from '../../../common/base/text/bytes-text.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { Scheduler } from '../../../common/runtime/scheduler.ts';
import { listDirectory } from '../disk/list-directory.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import { parseLogDirectoryName } from '../format/log-file-names.ts';
import { isSetAside } from '../recovery/set-aside-tail.ts';
import type { LogEnvironment } from '../state/log-environment.ts';

const CHECK_MS = 5_000;
const NAMED_MAX = 10;
/** The recovery of a quorum keeps the old metadata log under such a name, so that it can be undone. */
const METADATA_PREFIX = '__cluster_metadata-';
/** The files that Odradek and Apache Kafka keep beside the partitions. */
const OWN_FILES = /^\.|(checkpoint|^meta\.properties|^used-log-dirs|^spare-room|^pending-deletions)(\.tmp)?$/;
const KAFKA_INDEX_CACHE = 'remote-log-index-cache';

/**
 * Reports the `-stray` directories of a log directory until an operator has removed them. The broker never deletes
 * them: after an unclean election or a loss of metadata, they may have the only copy of their records. Call the
 * result when there is a new one: it resolves when the log directory has a report, and never rejects.
 */
export function reportStrayLogs(
  { runtime, logger, healing }: LogEnvironment,
  scheduler: Scheduler,
  dir: LogDirectoryState,
): () => Promise<void> {
  const { disk } = runtime;
  const sizeOf = async (folder: string): Promise<number> => {
    let bytes = 0;
    for (const path of (await listDirectory(disk, folder)).map(({ name }) => `${folder}/${name}`))
      if (!scheduler.isStopped) bytes += (await (disk.stat?.(path) ?? disk.statSync(path)))?.size ?? 0;
    return bytes;
  };
  let sizes = new Map<string, number>();
  let state: 'idle' | 'watching' | 'outdated';
  const check = async (): Promise<void> => {
    state = 'watching';
    try {
      await dir.changesDone(dir.path);
      const found = new Map<string, number>();
      for (const { name, isDirectory } of await listDirectory(disk, dir.path)) {
        if (!isDirectory || !name.endsWith('-stray') || name.startsWith(METADATA_PREFIX)) continue;
        found.set(name, sizes.get(name) ?? (await sizeOf(`${dir.path}/${name}`)));
      }
      const isFirst = sizes.size === 0;
      sizes = found;
      if (sizes.size === 0) {
        if (state !== 'watching') return await check();
        state = 'idle';
        return;
      }
      const { message, evidence, advice } = describe(dir.path, sizes);
      if (isFirst) logger.warn(message, { ...evidence, advice });
    } catch (error) {
      logger.debug('stray replicas could not be listed, possibly because one was just removed', { error });
    }
    if (!dir.isOffline) scheduler.after(CHECK_MS, startCheck);
  };
  let checked: Promise<void>;
  const startCheck = (): void => {
    checked = check();
  };
  healing?.addSource(() => (sizes.size === 0 ? [] : [describe(dir.path, sizes)]));
  startCheck();
  return () => {
    if (state === 'idle') startCheck();
    else state = 'outdated';
    return checked;
  };
}

/**
 * Lists the entries of `logDir` that may have records, except those that are about to be deleted as a whole.
 * Rejects with `DiskError`, also if one is removed meanwhile.
 */
export async function remainingDirectories(disk: Disk, logDir: string): Promise<string[]> {
  const remaining: string[] = [];
  for (const { name, isDirectory } of await listDirectory(disk, logDir)) {
    const kind = parseLogDirectoryName(name)?.kind;
    if (name.startsWith(METADATA_PREFIX) || (isDirectory ? name === KAFKA_INDEX_CACHE : OWN_FILES.test(name)))
      continue;
    const path = `${logDir}/${name}`;
    // Usually only root may read it, and then it is not known to be empty.
    if (name === 'lost+found' && (await listDirectory(disk, path).catch(() => undefined))?.length === 0)
      continue;
    if (kind !== 'delete' || (await listDirectory(disk, path)).some(file => isSetAside(file.name)))
      remaining.push(path);
  }
  return remaining.sort();
}

function describe(logDir: string, sizes: ReadonlyMap<string, number>): OpenHealing {
  const size = bytesText([...sizes.values()].reduce((sum, bytes) => sum + bytes, 0));
  const first = [...sizes.keys()].slice(0, NAMED_MAX).map(name => name.replace(/\.\w+-stray$/, ''));
  return {
    act: 'replacement',
    state: 'blocked',
    subject: { type: 'broker', name: '' },
    message: 'stray replicas, which the broker no longer uses, take up disk space',
    evidence: { logDir, directories: sizes.size, size, first },
    advice:
      'If their topics are deleted or have all the records that you need, remove the stray replicas on that broker. ' +
      `It needs no restart: find '${logDir.replaceAll("'", "'\\''")}/' -mindepth 1 -maxdepth 1 -name '*-stray' ` +
      `! -name '${METADATA_PREFIX}*' -exec rm -r {} +`,
  };
}
