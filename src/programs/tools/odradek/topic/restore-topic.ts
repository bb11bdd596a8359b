import { listBackups } from '../../../../broker/backup/format/backup-folder.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { InternalTopic, isInternalTopic } from '../../../../broker/metadata/topic-name.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { backupNameOf } from '../../../restore/rehearsal/live-backup.ts';
import {
  type BackupStore,
  choicesOf,
  type SourceChoice,
  withBackupStore,
} from '../../../restore/source/restore-source.ts';
import { createTarget, type RestoredTopic, restoreTopic } from '../../../restore/topic/restore-topic.ts';
import { readSourceWith } from '../../../restore/topic/topic-history.ts';
import { isWhole, planTopic, type TopicPlan, topicReportOf } from '../../../restore/topic/topic-plan.ts';
import { lacksRecords } from '../../../restore/restore-report.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { printReport, restoreProgress } from '../cluster/restore-output.ts';
import { untilMsOf } from '../cluster/until-option.ts';
import { RECENT_MS } from '../../../../broker/backup/upload/upload-plan.ts';
import { restoreMarks } from '../../../../common/client/admin/configs.ts';
import { RETENTION_PAUSED_KEY } from '../../../../common/config/dynamic/dynamic-broker-keys.ts';
import { checksumOf, LOG_FORMAT, parseMark, type RestoreMark } from '../../../restore/topic/restore-mark.ts';
import { RestorePins } from '../../../restore/topic/restore-pins.ts';
import { checkBrokers, RestoreTarget } from '../../../restore/topic/restore-target.ts';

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
    withCluster(context, args, async client => {
      const name = args.as ?? args.topic;
      const pins = new RestorePins(store, name, message => context.complain(message));
      const { clusterId } = await describeCluster(client);
      return await run({
        context,
        client,
        store,
        args,
        name,
        askedMs: untilMs,
        pins,
        clusterId,
        onProgress: restoreProgress(context),
      });
    }),
  );
}

/** One run of the command. */
interface Job {
  readonly context: ToolContext;
  readonly client: ClusterClient;
  readonly store: BackupStore;
  readonly args: TopicRestoreArguments;
  /** The name of the new topic. */
  readonly name: string;
  readonly askedMs: number | undefined;
  readonly pins: RestorePins;
  readonly clusterId: string;
  readonly onProgress: ReturnType<typeof restoreProgress>;
}

async function run(job: Job): Promise<number> {
  const { context, client, name } = job;
  await checkBrokers(client, name);
  const exists = (await listTopics(client)).some(each => each.name === name);
  const { target, plan } = await (exists ? resume(job) : begin(job));
  const onOffsets = (done: number, total: number) => job.onProgress({ step: 'offsets', done, total });
  const restored = await restoreTopic(target, plan, onOffsets).catch(async (error: Error) => {
    throw await withAdvice(
      target,
      error,
      `The topic ${name} is not complete, and clients cannot use it. Remove the cause and run this ` +
        'command again to continue. To restore with other options, delete the topic first',
    );
  });
  await job.pins.release(plan.source.folder.name);
  const report = topicReportOf(plan, job.clusterId);
  if (job.args.json) {
    printJson(context, {
      ...report,
      topic: name,
      written: restored.partitions.map(each => ({ ...each, keepsOffsets: true })),
      positions: restored.positions,
      groupsNotCovered: plan.groupsNotCovered,
      forRetention: restored.isRetentionPaused ? { [RETENTION_PAUSED_KEY]: null } : {},
    });
  } else {
    printReport(context, report);
    printRestored(job, plan, restored);
  }
  if (restored.positions.some(({ problem }) => problem !== undefined)) return 1;
  return !isWhole(report) || lacksRecords(report) || plan.groupsNotCovered.length > 0 ? INCOMPLETE : 0;
}

/** `advice` may be to delete the topic, so it is given only while the topic is known to be incomplete. */
async function withAdvice(
  { client, name, mark }: RestoreTarget,
  error: Error,
  advice: string,
): Promise<ToolError> {
  const ended =
    `The restore of ${name} has ended meanwhile: another run may have completed it, or the topic was deleted. ` +
    "'odradek topic list' shows its state";
  const text = await restoreMarks(client, [name]).then(
    marks => (marks.get(name) === mark ? advice : ended),
    () => `The topic ${name} may be incomplete. Run this command again when the cluster responds`,
  );
  return new ToolError(`${error.message}\n${text}`);
}

/** Chooses and pins the restore point, and creates the topic. */
async function begin(job: Job) {
  const { context, client, store, args, name, askedMs, pins } = job;
  const { topic, skipDamaged: skipsDamaged } = args;
  const { clock, random } = context.runtime;
  const found = await withBackupChoice(client, store, args.from, from =>
    sourceOf(job, { from, untilMs: askedMs, skipsDamaged }),
  );
  const [backup, id] = [found.folder.name, random.bytes(4).toString('hex')];
  const isPast = askedMs !== undefined && askedMs < clock.wallMs();
  const pinnedMs = await pins.pin(backup, id, isPast ? askedMs : found.newestMs);
  // The last state of a backup that has ended stays the same, and includes the segments that were tiered afterwards.
  const hasEnded = !found.isEarlier && clock.wallMs() - found.newestMs > RECENT_MS;
  const point = { backup, untilMs: hasEnded ? undefined : pinnedMs, skipsDamaged };
  try {
    const plan = await planAt(job, point);
    const mark: RestoreMark = {
      topic,
      ...point,
      askedMs,
      format: LOG_FORMAT,
      checksum: checksumOf(plan),
      id,
    };
    const target = new RestoreTarget(client, name, JSON.stringify(mark));
    await createTarget(target, plan, args.replicas);
    return { target, plan };
  } catch (error) {
    await pins.release(backup, id);
    throw error;
  }
}

/** Takes the restore point from the mark of an incomplete topic. */
async function resume(job: Job) {
  const { context, client, args, name, askedMs } = job;
  const text = (await restoreMarks(client, [name])).get(name);
  if (text === undefined) {
    throw new ToolError(
      `the cluster has a topic ${name}, and a restore writes only into a new one. Give another name with --as. If a ` +
        `client has created ${name} again, stop its clients and delete it`,
    );
  }
  const mark = parseMark(text);
  const anew = `To start again, run 'odradek topic delete ${name}' first`;
  if (
    mark?.topic !== args.topic ||
    !mark.backup.startsWith(args.from ?? '') ||
    (askedMs ?? mark.askedMs) !== mark.askedMs ||
    mark.skipsDamaged !== args.skipDamaged
  ) {
    throw new ToolError(
      `the restore of ${name} was begun with another topic, --from, --until or --skip-damaged. To continue it, repeat ` +
        `its command. ${anew}`,
    );
  }
  if (mark.format !== LOG_FORMAT)
    throw new ToolError(
      `the restore of ${name} was begun by another version of Odradek, and only that one can continue it. ${anew}`,
    );
  context.complain(`Continuing the interrupted restore of ${name}.`);
  const target = new RestoreTarget(client, name, text);
  try {
    const plan = await planAt(job, mark);
    if (checksumOf(plan) !== mark.checksum) throw new ToolError('the restore point has changed or expired');
    return { target, plan };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    throw await withAdvice(target, error, `The restore of ${name} cannot continue. ${anew}`);
  }
}

function sourceOf({ store, args, onProgress }: Job, choice: SourceChoice) {
  return readSourceWith(store, choice, args.topic, (done, total) =>
    onProgress({ step: 'history', done, total }),
  );
}

async function planAt(
  job: Job,
  { backup, untilMs, skipsDamaged }: Pick<RestoreMark, 'backup' | 'untilMs' | 'skipsDamaged'>,
): Promise<TopicPlan> {
  const { context, args, onProgress } = job;
  const source = await sourceOf(job, { from: backup, untilMs, skipsDamaged });
  const plan = await planTopic(context.runtime.disk, source, args.topic, { skipsDamaged, onProgress });
  const report = topicReportOf(plan, job.clusterId);
  if (skipsDamaged || isWhole(report)) return plan;
  if (args.json) printJson(context, report);
  else printReport(context, report);
  throw new ToolError(
    `the backup lacks a part of ${args.topic}, so nothing was restored. --skip-damaged restores all that it has; another time may be whole (--until)`,
  );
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
  { context, name }: Job,
  { plans, groupsNotCovered }: TopicPlan,
  { partitions, positions, isRetentionPaused }: RestoredTopic,
): void {
  printTable(
    context,
    ['partition', 'start offset', 'end offset', 'records written'],
    partitions.map(({ partition, records, resumedAt, endOffset }) => [
      partition,
      String(plans[partition]!.logStartOffset),
      String(endOffset),
      resumedAt > 0 ? `${records}, continued at offset ${resumedAt}` : String(records),
    ]),
  );
  if (positions.length > 0) {
    printTable(
      context,
      ['group', 'partition', 'offset', 'committed'],
      positions.map(({ group, partition, offset, isCommitted, problem }) => [
        group,
        partition,
        String(offset),
        isCommitted ? 'yes' : problem === undefined ? 'no' : `no: ${problem}`,
      ]),
    );
  }
  context.print(`Restored ${name}.`);
  if (positions.some(({ problem }) => problem !== undefined)) {
    context.print(
      'Some offsets are not committed. Stop the members of those groups, and run for each such line:',
    );
    context.print(`  odradek group reset GROUP --topic ${name}:PARTITION --to OFFSET --execute`);
  }
  if (groupsNotCovered.length > 0)
    context.print(
      `Some groups may lack their offsets, because the backup does not have ${groupsNotCovered.join(', ')}.`,
    );
  if (!isRetentionPaused) return;
  context.print('Retention is paused, because it would soon delete restored records. To resume it, run:');
  context.print(`  odradek topic alter ${name} --delete-config ${RETENTION_PAUSED_KEY}`);
}
