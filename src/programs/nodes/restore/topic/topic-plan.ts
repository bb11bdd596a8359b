import { sizeOfPieces } from '../../../../broker/backup/format/backup-format.ts';
import { InternalTopic } from '../../../../broker/metadata/topic-name.ts';
import type { Disk } from '../../../../common/runtime/runtime.ts';
import { type GroupPosition, groupCorrections } from '../directories/offset-corrections.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import { ReplicaFiles } from '../directories/replica-files.ts';
import { planRestore, type RestoreOptions } from '../restore-cluster.ts';
import { type RestoreReport, reportOf } from '../restore-report.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { writeRestoredLog } from '../directories/restored-log.ts';
import type { SoundCut } from '../cut/sound-cut.ts';

/** The state of one topic in a backup. `plans` has its partitions, in order. */
export interface TopicPlan extends SoundCut {
  readonly topic: string;
  readonly source: RestoreSource;
  readonly reader: PieceReader;
  /** The committed offsets of each consumer group in the topic. */
  readonly groups: ReadonlyMap<string, readonly GroupPosition[]>;
}

/** Transactions are whole among the partitions of the topic and the offsets of its groups. Throws `ToolError`. */
export async function planTopic(
  disk: Disk,
  source: RestoreSource,
  topic: string,
  options: Pick<RestoreOptions, 'skipsDamaged' | 'onProgress'>,
): Promise<TopicPlan> {
  const wanted = [topic, InternalTopic.TRANSACTION_STATE, InternalTopic.CONSUMER_OFFSETS];
  const { reader, ...state } = await planRestore(source, options, name => wanted.includes(name));
  const plansOf = (name: string) => state.plans.filter(({ partition }) => partition.topic === name);
  const plans = plansOf(topic);
  const groups = new Map<string, GroupPosition[]>();
  for (const plan of plansOf(InternalTopic.CONSUMER_OFFSETS)) {
    const corrections = groupCorrections({
      image: source.image,
      oldestMs: state.oldestMs,
      endOf: () => undefined,
    });
    const input = { reader, cut: state.cut.partitions.get(plan.name), corrections, timeMs: source.newestMs };
    // Without a directory, the log is only replayed.
    await writeRestoredLog(plan, new ReplicaFiles(disk, plan, []), { ...input, onBytes: () => {} });
    for (const position of corrections.positionsIn(topic)) {
      if (position.partition < plans.length)
        groups.set(position.group, [...(groups.get(position.group) ?? []), position]);
    }
  }
  return { ...state, plans, topic, source, reader, groups };
}

/** The report of a whole restore, for the partitions of the topic. */
export function topicReportOf(plan: TopicPlan, clusterId: string): RestoreReport {
  const sizeInBytes = plan.plans
    .map(({ pieces, segments }) =>
      segments.reduce((sum, each) => sum + each.sizeInBytes, sizeOfPieces(pieces)),
    )
    .reduce((sum, size) => sum + size, 0);
  return reportOf({ ...plan, clusterId, samples: new Map(), sizeInBytes });
}

/** Whether each partition gets a state that it really had. For a stale partition that is an older state. */
export function isWhole(
  report: Pick<RestoreReport, 'lost' | 'doubtfulTransactions' | 'overCompacted'>,
): boolean {
  const { lost, doubtfulTransactions, overCompacted } = report;
  return (
    lost.every(({ reason }) => reason === 'stale') && doubtfulTransactions.length + overCompacted.length === 0
  );
}
