import { listBackups } from '../../../../broker/backup/format/backup-folder.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { InternalTopic, isInternalTopic } from '../../../../broker/metadata/topic-name.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { backupNameOf } from '../../../nodes/restore/rehearsal/live-backup.ts';
import {
  type BackupStore,
  choicesOf,
  withBackupStore,
} from '../../../nodes/restore/source/restore-source.ts';
import { type RestoredTopic, restoreTopic } from '../../../nodes/restore/topic/restore-topic.ts';
import { readSourceWith } from '../../../nodes/restore/topic/topic-history.ts';
import { isWhole, planTopic, topicReportOf } from '../../../nodes/restore/topic/topic-plan.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { printReport, restoreProgress } from '../cluster/restore-output.ts';
import { untilMsOf } from '../cluster/until-option.ts';

export interface TopicRestoreArguments extends AdminArguments {
  readonly topic: string;
  readonly file: string;
  readonly override: readonly string[];
  readonly as: string | undefined;
  readonly from: string | undefined;
  readonly until: string | undefined;
  readonly replicas: number | undefined;
  readonly skipDamaged: boolean;
  readonly json: boolean;
}

/** `odradek topic restore`. Resolves to the exit code. */
export async function restoreOneTopic(context: ToolContext, args: TopicRestoreArguments): Promise<number> {
  const internal = [args.topic, args.as ?? ''].find(
    name => isInternalTopic(name) || name === InternalTopic.REMOTE_LOG_METADATA,
  );
  if (internal !== undefined)
    throw new ToolError(`${internal} belongs to the brokers: only 'odradek cluster restore' brings it back`);
  const untilMs = untilMsOf(args.until);
  return await withBackupStore(context.runtime, readNodes(context, [args.file], args.override), store =>
    withCluster(context, args, client => run(context, client, store, args, untilMs)),
  );
}

async function run(
  context: ToolContext,
  client: ClusterClient,
  store: BackupStore,
  args: TopicRestoreArguments,
  untilMs: number | undefined,
): Promise<number> {
  const { topic, skipDamaged: skipsDamaged } = args;
  const name = args.as ?? topic;
  if ((await listTopics(client)).some(each => each.name === name)) {
    throw new ToolError(
      `the cluster has a topic ${name}, and a restore writes only into a new one. Give another name with --as. If a ` +
        `client has created ${name} again, or a restore of it was interrupted, stop its clients and delete it`,
    );
  }
  const onProgress = restoreProgress(context);
  const source = await withBackupChoice(client, store, args.from, from =>
    readSourceWith(store, { from, untilMs, skipsDamaged }, topic, (done, total) =>
      onProgress({ step: 'history', done, total }),
    ),
  );
  const plan = await planTopic(context.runtime.disk, source, topic, { skipsDamaged, onProgress });
  const { clusterId } = await describeCluster(client);
  const planned = topicReportOf(plan, clusterId);
  if (!skipsDamaged && !isWhole(planned)) {
    if (args.json) printJson(context, planned);
    else printReport(context, planned);
    throw new ToolError(
      `the backup lacks a part of ${topic}, so nothing was restored. --skip-damaged restores all that it has; another time may be whole (--until)`,
    );
  }
  const restored = await restoreTopic(client, plan, {
    name,
    replicationFactor: args.replicas ?? plan.plans[0]!.replicationFactor,
    onProgress: (done, total) => onProgress({ step: 'offsets', done, total }),
  });
  const report = topicReportOf(plan, clusterId);
  if (args.json) {
    const { partitions: written, positions, forRetention } = restored;
    printJson(context, {
      ...report,
      topic: name,
      written,
      positions,
      forRetention: Object.fromEntries(forRetention),
    });
  } else {
    printReport(context, report);
    printRestored(context, name, restored);
  }
  return restored.positions.some(({ problem }) => problem !== undefined) ? 1 : 0;
}

/**
 * Runs `read` with the cluster's own backup, unless one is named. If that fails, the error names the other backups: a
 * cluster begins a new one after a take-over, and after the loss of its catalog.
 */
async function withBackupChoice<Result>(
  client: ClusterClient,
  { segments, root }: BackupStore,
  from: string | undefined,
  read: (from: string | undefined) => Promise<Result>,
): Promise<Result> {
  if (from !== undefined) return await read(from);
  const own = await backupNameOf(client);
  const backups = await listBackups(segments.objects, root);
  if (!backups.delete(own)) return await read(undefined);
  try {
    return await read(own);
  } catch (error) {
    if (!(error instanceof ToolError) || backups.size === 0) throw error;
    throw new ToolError(
      `${error.message}\nThe store has other backups, which may go back further:\n${choicesOf(backups)}`,
    );
  }
}

function printRestored(
  context: ToolContext,
  name: string,
  { partitions, positions, forRetention }: RestoredTopic,
): void {
  printTable(
    context,
    ['partition', 'records', 'offsets'],
    partitions.map(each => [each.partition, each.records, each.keepsOffsets ? 'as before' : 'new, from 0']),
  );
  if (positions.length > 0) {
    printTable(
      context,
      ['group', 'partition', 'old offset', 'new offset', 'committed'],
      positions.map(({ group, partition, oldOffset, offset, isCommitted, problem }) => [
        group,
        partition,
        String(oldOffset),
        offset,
        isCommitted ? 'yes' : problem === undefined ? 'no' : `no: ${problem}`,
      ]),
    );
  }
  context.print(`Restored ${name}.`);
  if (positions.some(({ problem }) => problem !== undefined)) {
    context.print(
      'Some offsets are not committed. Stop the members of those groups, and run for each such line:',
    );
    context.print(`  odradek group reset GROUP --topic ${name}:PARTITION --to NEW_OFFSET --execute`);
  }
  if (forRetention.size === 0) return;
  const options = [...forRetention].map(([key, value]) =>
    value === null ? `--delete-config ${key}` : `-c ${key}=${value.trim()}`,
  );
  context.print(
    'Retention is off, because it might delete old records at once. This gives the topic its retention back:',
  );
  context.print(`  odradek topic alter ${name} ${options.join(' ')}`);
}
