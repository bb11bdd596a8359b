import { join, resolve } from 'node:path';
import { backupName } from '../../../backup/backup-folder.ts';
import { durationText, parseTime } from '../../../base/time-text.ts';
import { randomUuid } from '../../../base/uuid.ts';
import { listTopics } from '../../../client/admin/topics.ts';
import { describeCluster } from '../../../client/cluster/cluster-nodes.ts';
import { InternalTopic } from '../../../metadata/topic-name.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { compareWithLive } from '../../../nodes/restore/live-comparison.ts';
import { type NewNode, NodeDirectories, newNodesOf } from '../../../nodes/restore/new-nodes.ts';
import { restoreCluster } from '../../../nodes/restore/restore-cluster.ts';
import { STALE_MS } from '../../../nodes/restore/sound-cut.ts';
import { hasLosses, reportOf } from '../../../nodes/restore/restore-report.ts';
import { type BackupStore, readSource, withBackupStore } from '../../../nodes/restore/restore-source.ts';
import { makeTemporaryDirectory } from '../../../runtime/node/temporary-directory.ts';
import { isSystemError } from '../../../runtime/system-error.ts';
import { printJson } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { withCluster } from '../../frame/with-cluster.ts';
import { printComparison, printReport, restoreProgress } from './restore-output.ts';
import { beginTakeOver, type StoreArguments } from './take-over.ts';

export interface RestoreArguments extends StoreArguments {
  readonly node: readonly string[];
  readonly from: string | undefined;
  readonly until: string | undefined;
  readonly takeOver: boolean;
  readonly rehearse: boolean;
  readonly skipDamaged: boolean;
  readonly json: boolean;
}

/** `odradek cluster restore`. Resolves to the exit code. */
export async function restore(context: ToolContext, args: RestoreArguments): Promise<number> {
  if (args.rehearse && (args.takeOver || args.node.length > 0))
    throw new ToolError(
      '--rehearse restores all partitions into a temporary place: leave out --take-over and --node',
    );
  const untilMs = args.until === undefined ? undefined : parseTime(args.until);
  if (args.until !== undefined && untilMs === undefined)
    throw new ToolError(`--until ${args.until}: it must be a time such as 2026-01-31T08:00:30Z`);
  const configured = readNodes(context, args.configs, args.override);
  // The paths of the store and the key may differ between machines, so the file of a local broker is preferred.
  const local = configured.filter(({ config }) => args.node.includes(String(config.nodeId)));
  return await withBackupStore(
    context.runtime,
    [...local, ...configured],
    store =>
      args.rehearse
        ? rehearse(context, store, args, untilMs)
        : restoreNodes(context, store, newNodesOf(configured), args, untilMs),
    { isWritable: args.takeOver },
  );
}

async function restoreNodes(
  context: ToolContext,
  store: BackupStore,
  nodes: readonly NewNode[],
  args: RestoreArguments,
  untilMs: number | undefined,
): Promise<number> {
  const { disk, random } = context.runtime;
  const unknown = args.node.find(id => !nodes.some(({ nodeId }) => String(nodeId) === id));
  if (unknown !== undefined) throw new ToolError(`--node ${unknown}: none of the files has this node.id`);
  const local = nodes
    .filter(({ nodeId }) => args.node.length === 0 || args.node.includes(String(nodeId)))
    .map(node => new NodeDirectories(disk, node));
  try {
    for (const directories of local) directories.lock();
    const randomId = () => randomUuid(size => random.bytes(size));
    const provisionalId = randomId();
    for (const directories of local) await directories.begin(provisionalId, randomId);
    const source = await readSource(store, { from: args.from, untilMs, skipsDamaged: args.skipDamaged });
    const topicIds = [...source.image.topics.topics()].map(({ id }) => id);
    const claim = args.takeOver
      ? await beginTakeOver(context, store, {
          original: source.folder,
          topicIds,
          brokers: [],
          force: args.force,
        })
      : undefined;
    const options = { nodes, local, takesOver: args.takeOver, skipsDamaged: args.skipDamaged };
    const restored = await restoreCluster(disk, source, { ...options, onProgress: restoreProgress(context) });
    const report = reportOf(restored);
    for (const directories of local) await directories.flush();
    await claim?.complete(restored.clusterId, [restored.catalogId]);
    for (const directories of local) directories.finish();
    const nodeIds = local.map(({ node }) => node.nodeId);
    if (args.json) printJson(context, { ...report, nodes: nodeIds, hasTakenOver: args.takeOver });
    else {
      printReport(context, report);
      context.print(`Restored node ${nodeIds.join(', ')}. The new cluster id is ${report.clusterId}.`);
      if (local.length < nodes.length)
        context.print('Restore the other nodes before you start any. They must get the same cluster id.');
      if (!args.takeOver)
        context.print(
          "The cluster writes nothing to the store, and has no backup, until 'odradek cluster take-over'.",
        );
    }
    return 0;
  } catch (error) {
    if (!isSystemError(error)) throw error;
    throw new ToolError(
      `${(error as Error).message}\nThe restore is not complete. Remove the cause, and run this again`,
    );
  } finally {
    for (const directories of local) directories.unlock();
  }
}

async function rehearse(
  context: ToolContext,
  store: BackupStore,
  args: RestoreArguments,
  untilMs: number | undefined,
): Promise<number> {
  const { disk, clock } = context.runtime;
  const temporary = resolve(context.workingDirectory, context.environment.TMPDIR || '/tmp');
  if (disk.statSync(temporary)?.isDirectory !== true)
    throw new ToolError(
      `${temporary}: there is no such directory. Set TMPDIR to one with room for the backup`,
    );
  return await withCluster(context, args, async client => {
    const catalog = (await listTopics(client)).find(({ name }) => name === InternalTopic.REMOTE_LOG_METADATA);
    const from = args.from ?? backupName((await describeCluster(client)).clusterId, catalog?.id ?? '');
    const startedMs = clock.wallMs();
    const source = await readSource(store, { from, untilMs, skipsDamaged: true });
    const place = makeTemporaryDirectory(join(temporary, 'odradek-rehearsal-'));
    const node = {
      nodeId: 0,
      isBroker: true,
      rack: null,
      host: '',
      addresses: '',
      voterEndpoints: undefined,
    };
    const directories = new NodeDirectories(disk, { ...node, logDirs: [place], metadataLogDir: place });
    try {
      const options = {
        nodes: [directories.node],
        local: [directories],
        takesOver: false,
        skipsDamaged: true,
      };
      const restored = await restoreCluster(disk, source, {
        ...options,
        onProgress: restoreProgress(context),
      });
      const tookMs = clock.wallMs() - startedMs;
      const report = reportOf(restored);
      const live = await compareWithLive(client, restored);
      const ageMs = Math.max(0, startedMs - restored.oldestMs);
      const isOld = untilMs === undefined && ageMs > STALE_MS;
      const isGood = !hasLosses(report) && live.differences.length === 0 && !isOld;
      if (args.json) printJson(context, { ...report, live, ageMs, tookMs, isGood });
      else {
        printReport(context, report);
        printComparison(context, live);
        context.print(
          `The backup was ${durationText(ageMs)} old${isOld ? ', which is too old' : ''}. The restore took ${durationText(tookMs)}.`,
        );
        context.print(isGood ? 'The rehearsal has passed.' : 'The rehearsal has failed.');
      }
      return isGood ? 0 : 1;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      throw new ToolError(
        `${(error as Error).message}\nThe rehearsal needs room for one copy of the backup: set TMPDIR to such a place`,
      );
    } finally {
      await disk.removeTree(place);
    }
  });
}
