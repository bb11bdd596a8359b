import { mirrorsOf } from '../../../../broker/metadata/mirrors.ts';
import { randomUuid } from '../../../../common/base/uuid.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { type NewNode, NodeDirectories, newNodesOf } from '../../../restore/directories/new-nodes.ts';
import { restoreCluster } from '../../../restore/restore-cluster.ts';
import { lacksRecords, reportOf } from '../../../restore/restore-report.ts';
import { type BackupStore, readSource, withBackupStore } from '../../../restore/source/restore-source.ts';
import { verifySegments } from '../../../restore/rehearsal/segment-verification.ts';
import { isSystemError } from '../../../../common/runtime/system-error.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type RehearsalArguments, rehearse } from './rehearsal.ts';
import { printReport, printVerification, restoreProgress, verificationProgress } from './restore-output.ts';
import { beginTakeOver, type StoreArguments } from './take-over.ts';
import { untilMsOf } from './until-option.ts';
import { refuseDefaultLogDir } from '../../../../broker/membership/default-log-dir.ts';
import { MetaPropertiesError } from '../../../../broker/log/directories/meta-properties.ts';

export interface RestoreArguments extends StoreArguments, RehearsalArguments {
  readonly node: readonly string[];
  readonly until: string | undefined;
  readonly takeOver: boolean;
  readonly rehearse: boolean;
  readonly skipDamaged: boolean;
}

/** `odradek cluster restore`. Resolves to the exit code. */
export async function restore(context: ToolContext, args: RestoreArguments): Promise<number> {
  if (args.rehearse && (args.takeOver || args.node.length > 0))
    throw new ToolError(
      '--rehearse restores all partitions into a temporary place: leave out --take-over and --node',
    );
  if (args.start && !args.rehearse)
    throw new ToolError('--start belongs to --rehearse. After a restore, start the nodes as usual');
  const untilMs = untilMsOf(args.until);
  const configured = readNodes(context, args.configs, args.override);
  // The paths of the store and the key may differ between machines, so the file of a local broker is preferred.
  const local = configured.filter(({ config }) => args.node.includes(String(config.nodeId)));
  const written = args.rehearse ? [] : args.node.length > 0 ? local : configured;
  try {
    for (const { config } of written) refuseDefaultLogDir(context.runtime.disk, config);
  } catch (error) {
    throw error instanceof MetaPropertiesError ? new ToolError(error.message) : error;
  }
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
    const reading = { isFull: true, random, onProgress: verificationProgress(context) };
    const verification = args.verify ? await verifySegments(source, restored.plans, reading) : undefined;
    const report = reportOf(restored);
    for (const directories of local) await directories.flush();
    await claim?.complete(restored.clusterId, [restored.catalogId]);
    for (const directories of local) directories.finish();
    const nodeIds = local.map(({ node }) => node.nodeId);
    if (args.json)
      printJson(context, {
        ...report,
        verification,
        nodes: nodeIds,
        hasTakenOver: args.takeOver,
        isRetentionPaused: true,
      });
    else {
      printReport(context, report);
      if (verification !== undefined) printVerification(context, verification);
      context.print(`Restored node ${nodeIds.join(', ')}. The new cluster id is ${report.clusterId}.`);
      if (local.length < nodes.length)
        context.print('Restore the other nodes before you start any. They must get the same cluster id.');
      context.print(
        "Retention is paused: no records or group offsets expire until 'odradek cluster resume-retention'.",
      );
      if ([...mirrorsOf(source.image.configs).values()].some(({ state }) => state !== 'promoting'))
        context.print("Mirrors are paused until 'odradek mirror resume'.");
      if (!args.takeOver)
        context.print(
          "The cluster writes nothing to the store, and has no backup, until 'odradek cluster take-over'.",
        );
    }
    return lacksRecords(report) ? INCOMPLETE : 0;
  } catch (error) {
    if (!isSystemError(error)) throw error;
    throw new ToolError(
      `${(error as Error).message}\nThe restore is not complete. Remove the cause, and run this again`,
    );
  } finally {
    for (const directories of local) directories.unlock();
  }
}
