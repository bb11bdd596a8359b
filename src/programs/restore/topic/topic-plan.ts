import { sizeOfPieces } from '../../../broker/backup/format/backup-format.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import {
  type GroupPosition,
  groupCorrections,
  type OffsetCorrections,
  shareCorrections,
  type ShareState,
} from '../directories/offset-corrections.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import { ReplicaFiles } from '../directories/replica-files.ts';
import { planRestore, type RestoreOptions } from '../restore-cluster.ts';
import { type RestoreReport, reportOf } from '../restore-report.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { writeRestoredLog } from '../directories/restored-log.ts';
import type { SoundCut } from '../cut/sound-cut.ts';
import { max64, type Offset } from '../../../common/base/int64.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';

/** The state of one topic in a backup. `plans` has its partitions, in order. */
export interface TopicPlan extends SoundCut {
  readonly topic: string;
  readonly source: RestoreSource;
  readonly reader: PieceReader;
  /** The committed offsets of consumer groups in the topic. They may lie beyond the log ends. */
  readonly positions: readonly GroupPosition[];
  readonly shareStates: readonly ShareState[];
  /** The partitions of the coordinators that no leader has backed up. The positions of their groups are unknown. */
  readonly groupsNotCovered: readonly string[];
}

/** The end of a restored partition. Its last remote segment may reach beyond its entry in the backup. */
export function restoredEnd({ baseOffset, endOffset }: PartitionPlan): Offset {
  return max64(baseOffset, endOffset);
}

export function backedUpBytes({ pieces, segments }: PartitionPlan): number {
  return segments.reduce((sum, each) => sum + each.sizeInBytes, sizeOfPieces(pieces));
}

/** Transactions are whole among the partitions of the topic and the offsets of its groups. Throws `ToolError`. */
export async function planTopic(
  disk: Disk,
  source: RestoreSource,
  topic: string,
  options: Pick<RestoreOptions, 'skipsDamaged' | 'onProgress'>,
): Promise<TopicPlan> {
  const { TRANSACTION_STATE, CONSUMER_OFFSETS, SHARE_GROUP_STATE } = InternalTopic;
  const wanted = [topic, TRANSACTION_STATE, CONSUMER_OFFSETS, SHARE_GROUP_STATE];
  const { reader, ...state } = await planRestore(source, options, name => wanted.includes(name));
  const plansOf = (name: string) => state.plans.filter(({ partition }) => partition.topic === name);
  const plans = plansOf(topic);
  const ends = plans.map(restoredEnd);
  const facts = {
    image: source.image,
    oldestMs: state.oldestMs,
    endOf: (name: string, partition: number) => (name === topic ? ends[partition] : undefined),
  };
  const groupsNotCovered: string[] = [];
  const replay = async <Kind extends OffsetCorrections>(
    plan: PartitionPlan,
    corrections: Kind,
  ): Promise<Kind> => {
    if (plan.coverage !== 'covered') groupsNotCovered.push(plan.name);
    const input = { reader, cut: state.cut.partitions.get(plan.name), corrections, timeMs: source.newestMs };
    // Without a directory, the log is only replayed.
    await writeRestoredLog(plan, new ReplicaFiles(disk, plan, []), { ...input, onBytes: () => {} });
    return corrections;
  };
  const positions: GroupPosition[] = [];
  for (const plan of plansOf(CONSUMER_OFFSETS)) {
    for (const each of (await replay(plan, groupCorrections(facts))).positionsIn(topic))
      if (each.partition < ends.length) positions.push(each);
  }
  const shareStates: ShareState[] = [];
  for (const plan of plansOf(SHARE_GROUP_STATE)) {
    for (const each of (await replay(plan, shareCorrections(facts))).statesIn(topic))
      if (each.key.partition < ends.length && each.value.startOffset >= 0) shareStates.push(each);
  }
  return { ...state, plans, topic, source, reader, positions, shareStates, groupsNotCovered };
}

/** The report of a whole restore, for the partitions of the topic. */
export function topicReportOf(plan: TopicPlan, clusterId: string): RestoreReport {
  const sizeInBytes = plan.plans.reduce((sum, each) => sum + backedUpBytes(each), 0);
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
